import fc from "fast-check";
import { expect, test } from "vitest";
import { respCommand } from "../../infra/resp/resp-reader.ts";
import { isFlush } from "./sent-commands.ts";
import { withoutFlushes } from "./skip-flush.ts";

const encode = (commands: readonly (readonly string[])[]) => Buffer.from(commands.map(respCommand).join(""));

test("replaces each flush of a pipeline, and no other byte", () => {
  const command = fc.oneof(
    fc.constantFrom<string[]>(["flushdb"], ["FLUSHALL", "ASYNC"], ["get", "flushdb"]),
    fc.string({ unit: "grapheme" }).map((value) => ["set", "key", value]),
  );
  fc.assert(
    fc.property(fc.array(command), (rest) => {
      const commands = [...rest, ["flushall"]];
      expect(withoutFlushes(encode(commands), commands.filter(isFlush).length)).toEqual(
        encode(commands.map((words) => (isFlush(words) ? ["UNWATCH"] : words))),
      );
    }),
  );
});

test("gives up on a flush that began in earlier bytes", () => {
  expect(withoutFlushes(encode([["flushdb"]]).subarray(4), 1)).toBeUndefined();
});
