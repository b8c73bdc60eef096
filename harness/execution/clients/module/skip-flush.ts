/** Replaces a flush with a command that changes no key. The server itself answers OK, so the replies stay in order. */
import { respCommand } from "../../infra/resp/resp-reader.ts";
import { isFlush } from "./sent-commands.ts";
import { commandsOf, LAB_URL } from "./upstash.ts";

const IN_RESP = /\*1\r\n\$\d\r\nflush(db|all)\r\n|\*2\r\n\$\d\r\nflush(db|all)\r\n\$\d\r\na?sync\r\n/gi;
const INLINE = /(?<=^|\n)(?<!\$\d+\r\n)flush(db|all)( a?sync)?\r?\n/gi;
const IN_JSON = /\[\s*"flush(db|all)"\s*(,\s*"a?sync"\s*)?\]/gi;

/**
 * @param count the number of flushes that end in these bytes.
 * @returns `undefined` if they cannot be replaced, for example because one began in earlier bytes.
 */
export function withoutFlushes(bytes: Buffer, count: number): Buffer | undefined {
  const text = bytes.toString("latin1");
  const pattern = [IN_RESP, INLINE].find((one) => text.match(one)?.length === count);
  return (
    pattern &&
    Buffer.from(
      text.replace(pattern, () => respCommand(["UNWATCH"])),
      "latin1",
    )
  );
}

/** Upstash's requests state their length, so they must change before they reach a socket. */
export function skipFetchedFlushes(ignored: readonly string[], onSkipped: (peer: string) => void): void {
  const { fetch } = globalThis;
  globalThis.fetch = (address, request): Promise<Response> => {
    const body = request?.body;
    if (typeof body !== "string" || address instanceof Request) return fetch(address, request);
    const commands = commandsOf("/pipeline", body) ?? commandsOf("/", body) ?? [];
    if (!commands.some(isFlush)) return fetch(address, request);
    const { host, origin } = new URL(address);
    if (origin === LAB_URL || ignored.includes(host)) return fetch(address, request);
    onSkipped(host);
    return fetch(address, { ...request, body: body.replace(IN_JSON, '["echo","OK"]') });
  };
}
