import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { decimalNumber, wholeNumber } from "./option-values.ts";

describe("wholeNumber", () => {
  const parse = wholeNumber({ min: 1, max: 9 });

  test.each(["0", "10", "-1", "1.5", "", " 3", "3 ", "1e0", "0x3", "NaN", "Infinity", "3ms", "३"])(
    "refuses %j with the range",
    (text) => {
      expect(() => parse(text)).toThrow(/whole number.* 1 to 9\b/);
    },
  );

  test.prop([fc.integer({ min: 1, max: 9 })])("accepts every number in its range", (value) => {
    expect(parse(String(value))).toBe(value);
  });
});

describe("decimalNumber", () => {
  test("accepts decimals only within its range", () => {
    const parse = decimalNumber({ min: 0, max: 0.5 });

    expect(parse("0.015")).toBe(0.015);
    expect(() => parse("0.51")).toThrow(/a number.* 0 to 0\.5\b/);
    expect(() => parse(".")).toThrow("Give a number");
  });
});
