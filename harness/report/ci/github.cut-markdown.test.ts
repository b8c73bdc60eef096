import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { cutMarkdown } from "./github.ts";

const bytesOf = (text: string) => Buffer.byteLength(text);
const fold = (title: string) => `<details>\n<summary>${title}</summary>\n\ntext\n\n</details>\n`;

describe("cutMarkdown", () => {
  test("keeps text that fits", () => {
    expect(cutMarkdown("# Title\n", 100)).toBe("# Title\n");
  });

  test("cuts longer text at a line and adds a note", () => {
    const cut = cutMarkdown(`| a |\n${"x".repeat(100)}\n`, 80);
    expect(cut).toMatch(/^[|] a [|]\n\n\nThe rest is in summary[.]md of the results[.]\n$/);
  });

  test("leaves no details element open", () => {
    const cut = cutMarkdown(fold("one") + fold("two").repeat(50), 150);
    expect(cut.split("<details>").length).toBe(cut.split("</details>").length);
    expect(cut).toContain("one");
  });

  test.prop([fc.string({ unit: "grapheme", maxLength: 400 }), fc.integer({ min: -10, max: 400 })])(
    "never exceeds the limit",
    (text, bytesMax) => {
      const cut = cutMarkdown(text, bytesMax);
      expect(bytesOf(cut)).toBeLessThanOrEqual(Math.max(0, bytesMax));
    },
  );
});
