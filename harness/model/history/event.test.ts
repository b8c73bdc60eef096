import { expect, test } from "vitest";
import { failureOf } from "./event.ts";

const END = { kind: "run-ended", seq: 0, atMs: 0 } as const;

test.each([
  ["W1 crashed with an unhandled rejection (Error: no)", "rejection"],
  ["W1 crashed with an uncaught exception (Error: no)", "exception"],
  ["W1 leaked a socket for 15000 ms after closing its lock", "leak"],
])("the message %j decides only if the failure is not recorded", (error, failure) => {
  expect(failureOf({ ...END, error })).toBe(failure);
  expect(failureOf({ ...END, error, failure: "other" })).toBe("other");
});
