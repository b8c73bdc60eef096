/** A service writes its log itself, so the lab masks that file when the service has ended. */
import { createReadStream, createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { maskedLines } from "./masked-lines.ts";

/** A longer line is masked in pieces, so that memory stays bounded. */
const LINE_CHARS_MAX = 16_000_000;

/** A log without a secret keeps its bytes, which need not be UTF-8. */
export async function maskLog(file: string): Promise<void> {
  const copy = `${file}.masked`;
  const found = { hasSecret: false };
  async function* maskedPieces(): AsyncGenerator<string> {
    for await (const piece of wholeRecords(createReadStream(file, "utf8"))) {
      const hidden = maskedLines(piece);
      found.hasSecret ||= hidden !== piece;
      yield hidden;
    }
  }
  await pipeline(maskedPieces, createWriteStream(copy));
  await (found.hasSecret ? rename(copy, file) : rm(copy));
}

async function* wholeRecords(chunks: AsyncIterable<string>): AsyncGenerator<string> {
  let rest = "";
  for await (const chunk of chunks) {
    const end = rest.length > LINE_CHARS_MAX ? chunk.length : startOfLastRecord(chunk);
    if (end > 0) {
      yield rest + chunk.slice(0, end);
      rest = "";
    }
    rest += chunk.slice(end);
  }
  yield rest;
}

/** An indented line may be a field of the record before it. @returns 0 if no record starts after a newline. */
function startOfLastRecord(chunk: string): number {
  return ([...chunk.matchAll(/\n[^ ]/g)].at(-1)?.index ?? -1) + 1;
}
