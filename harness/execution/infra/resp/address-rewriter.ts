/**
 * Replaces the ports of the lab's servers in a stream of Redis replies.
 *
 * Suppose that a Sentinel tells W1 that the primary is at 127.0.0.1:20001. If W1 connected there, it would bypass its
 * link, so no fault would reach it and its commands would have no sender. So W1 must read the port of its own link.
 *
 * Addresses come in many replies: those of SENTINEL, CLUSTER, ROLE and INFO, a MOVED error, and published messages. This
 * file does not match replies to commands. It replaces a number if that is the port of a server and stands where a
 * port stands: after the host, or after the word `port`. A service never learns those ports, so its data lacks them.
 */

/** For each port of a server, the port that the client must use instead. */
export type PortMap = ReadonlyMap<number, number>;

/** `127.0.0.1:20001`, `127.0.0.1 20001` in `+switch-master`, and `port=20001` or `master_port:20001` in INFO. */
const PORT_IN_TEXT = /(?<=127\.0\.0\.1[: ,]|port[=:])\d+/g;
/** In a list, the item before a port. */
const BEFORE_PORT = /^(127\.0\.0\.1|port|master-port)$/;
const BULK_TYPES = "$=!";
const LINE_TYPES = "+-:";
const END = "\r\n";
/** A longer string is a service's data, and is passed on as it arrives. */
const TEXT_BYTES_MAX = 65_536;

export class AddressRewriter {
  readonly #ports: PortMap;
  /** The start of an item that is not complete yet. Latin-1 keeps each byte as it is. */
  #rest = "";
  /** The bytes of a long string that are still to come. */
  #passingCount = 0;
  #isPortNext = false;

  constructor(ports: PortMap) {
    this.#ports = ports;
  }

  /** @returns the bytes for the client. An incomplete item is kept until the next chunk. */
  rewrite(chunk: Buffer): Buffer {
    const input = this.#rest + chunk.toString("latin1");
    let output = "";
    let at = 0;
    while (at < input.length) {
      const item = this.#passingCount > 0 ? this.#pass(input, at) : this.#readItem(input, at);
      if (item === undefined) break;
      output += item.text;
      at = item.next;
    }
    this.#rest = input.slice(at);
    return Buffer.from(output, "latin1");
  }

  #pass(input: string, at: number): Item {
    const text = input.slice(at, at + this.#passingCount);
    this.#passingCount -= text.length;
    return { text, next: at + text.length };
  }

  /** The header of a list is an item of its own, so nesting needs no state. */
  #readItem(input: string, at: number): Item | undefined {
    const lineEnd = input.indexOf(END, at);
    if (lineEnd === -1) return undefined;
    const [type, line, next] = [input.charAt(at), input.slice(at + 1, lineEnd), lineEnd + END.length];
    if (LINE_TYPES.includes(type)) return { text: type + this.#replace(line) + END, next };
    const length = BULK_TYPES.includes(type) ? Number(line) : -1;
    if (length < 0 || length > TEXT_BYTES_MAX) {
      this.#isPortNext = false;
      if (length > 0) this.#passingCount = length + END.length;
      return { text: input.slice(at, next), next };
    }
    if (input.length < next + length + END.length) return undefined;
    const text = this.#replace(input.slice(next, next + length));
    return { text: `${type}${text.length}${END}${text}${END}`, next: next + length + END.length };
  }

  #replace(text: string): string {
    const mapped = (port: string): string => String(this.#ports.get(Number(port)) ?? port);
    const isPort = this.#isPortNext && /^\d+$/.test(text);
    this.#isPortNext = BEFORE_PORT.test(text);
    return isPort ? mapped(text) : text.replace(PORT_IN_TEXT, mapped);
  }
}

interface Item {
  readonly text: string;
  /** Where the next item starts in the input. */
  readonly next: number;
}
