import { describe, expect, test } from "vitest";
import { wireText } from "./wire.ts";

/** As the server reads what is written as Latin 1. */
const sent = (...command: Parameters<typeof wireText>) =>
  Buffer.from(wireText(...command), "latin1").toString("utf8");

describe("wireText", () => {
  test("is an array of bulk strings, counted in bytes", () => {
    expect(sent({ name: "SET", args: ["é🔒", "v"] })).toBe("*3\r\n$3\r\nSET\r\n$6\r\né🔒\r\n$1\r\nv\r\n");
  });

  test("consecutive commands and scripts are not confused with each other", () => {
    const evals = ["return 1", "return 2", "return 1"].map((script) =>
      sent({ name: "EVAL", args: [script, "0"] }),
    );
    expect(evals).toEqual(
      ["return 1", "return 2", "return 1"].map(
        (script) => `*3\r\n$4\r\nEVAL\r\n$8\r\n${script}\r\n$1\r\n0\r\n`,
      ),
    );
  });
});
