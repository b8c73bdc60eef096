/** The server's side of RESP2 and RESP3. Bytes are Latin-1 strings. */

import { type Reply, unsupported } from "../../../../evidence/commands/reply.ts";

export type Protocol = 2 | 3;

export function encodeReply(reply: Reply, protocol: Protocol): string {
  if (typeof reply === "string") return `$${reply.length}\r\n${reply}\r\n`;
  if (typeof reply !== "object") return `:${reply}\r\n`;
  const isResp3 = protocol === 3;
  if (reply === null) return isResp3 ? "_\r\n" : "$-1\r\n";
  if (Array.isArray(reply)) return `*${reply.length}\r\n${encodeAll(reply, protocol)}`;
  switch (reply.kind) {
    case "status":
    case "error":
      return `${reply.kind === "status" ? "+" : "-"}${reply.text.replace(/[\r\n]/g, " ")}\r\n`;
    case "verbatim":
      return isResp3 ? `=${reply.text.length + 4}\r\ntxt:${reply.text}\r\n` : encodeReply(reply.text, 2);
    case "double":
      return isResp3 ? `,${reply.text}\r\n` : encodeReply(reply.text, 2);
    case "pairs": {
      const pairs = reply.items.flatMap((item, at, all) =>
        at % 2 === 0 ? [[item, all[at + 1] ?? null]] : [],
      );
      return encodeReply(isResp3 ? pairs : reply.items, protocol);
    }
    case "null-array":
      return isResp3 ? "_\r\n" : "*-1\r\n";
    case "sequence":
      return encodeAll(reply.items, protocol);
    case "map":
    case "set":
    case "push": {
      const { kind, items } = reply;
      if (!isResp3) return encodeReply(items, 2);
      const head = kind === "map" ? `%${items.length / 2}` : `${kind === "set" ? "~" : ">"}${items.length}`;
      return `${head}\r\n${encodeAll(items, 3)}`;
    }
  }
}

function encodeAll(replies: readonly Reply[], protocol: Protocol): string {
  let bytes = "";
  for (const reply of replies) bytes += encodeReply(reply, protocol);
  return bytes;
}

/** Splits a client's byte stream into commands. */
export class CommandReader {
  #bytes = "";
  #at = 0;

  /** @returns the commands that this chunk completes. @throws NotSimulated for anything but arrays of bulk strings. */
  read(chunk: string): string[][] {
    this.#bytes += chunk;
    this.#at = 0;
    const commands: string[][] = [];
    let consumed = 0;
    for (let command = this.#command(); command !== undefined; command = this.#command()) {
      if (command.length > 0) commands.push(command);
      consumed = this.#at;
    }
    this.#bytes = this.#bytes.slice(consumed);
    return commands;
  }

  #command(): string[] | undefined {
    const count = this.#length("*");
    if (count === undefined) return undefined;
    const args: string[] = [];
    while (args.length < count) {
      const length = this.#length("$");
      if (length === undefined || this.#at + length + 2 > this.#bytes.length) return undefined;
      args.push(this.#bytes.slice(this.#at, this.#at + length));
      this.#at += length + 2;
    }
    return args;
  }

  #length(marker: string): number | undefined {
    const end = this.#bytes.indexOf("\n", this.#at);
    if (end < 0) return undefined;
    const length = Number(this.#bytes.slice(this.#at + 1, end - 1));
    if (this.#bytes[this.#at] !== marker || !Number.isInteger(length) || length < 0) {
      const line = this.#bytes.slice(this.#at, end).trim().slice(0, 40);
      throw unsupported(`the inline or malformed request ${JSON.stringify(line)}`);
    }
    this.#at = end + 1;
    return length;
  }
}
