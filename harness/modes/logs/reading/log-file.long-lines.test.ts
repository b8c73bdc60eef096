import { expect, test } from "vitest";
import { LINE_CHARACTERS_MAX } from "./frames.ts";
import { LogFile } from "./log-file.ts";

const PIECE = "x".repeat(LINE_CHARACTERS_MAX / 16);

function logOf(start: string, piece: string): LogFile {
  const log = new LogFile("app.log", {});
  log.write(start);
  for (let count = 0; count < 16; count++) log.write(piece);
  return log;
}

test("a line is refused at the first character above the limit", { tags: "extended" }, () => {
  const log = logOf("started\n", PIECE);

  expect(() => log.write("x")).toThrow(/app.log: line 2 .* 16 million/);
});

test("a longer export on one line is read to its last record", () => {
  const log = logOf("[", `{"message":"${PIECE}"},`);
  log.write('{"lock":"enter","resource":"orders","time":1700000000000,"host":"a"}]');
  log.end();

  expect(log.marks).toHaveLength(1);
});
