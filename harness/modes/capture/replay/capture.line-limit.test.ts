import { expect, test } from "vitest";
import { Capture } from "./capture.ts";

test("a line may have 20 MB, and a much longer one is refused before its end", () => {
  const capture = new Capture("capture.txt", { lockKeys: [], sha1: String });
  const value = "x".repeat(20 * 2 ** 20);
  capture.write(`OK\n1700000000.000000 [0 127.0.0.1:5000] "set" "page" "${value}`);

  expect(() => capture.write(value)).toThrow("line 2 is longer than 32 MB");
});
