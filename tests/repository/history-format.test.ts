/** docs/reference/formats.md names what a user writes into a history, and the schema explains what only the lab writes. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { CHECKER_NAMES } from "../../harness/model/checker-name.ts";
import { EVENT_SCHEMA, HEADER_SCHEMA } from "../../harness/model/history/event-schema.ts";
import { parseHistory } from "../../harness/model/history/jsonl.ts";

const text = readFileSync(new URL("../../docs/reference/formats.md", import.meta.url), "utf8");
const isNamed = (name: string): boolean => text.includes(`\`${name}\``);
const schema = readFileSync(new URL("../../harness/model/history/event-schema.ts", import.meta.url), "utf8");
/** Whether a comment in the schema stands above the field, or names it. */
const isCommented = (name: string): boolean =>
  new RegExp(`\\*/\\n *(const )?${name}\\b|\`${name}\``).test(schema);

describe("docs/reference/formats.md", () => {
  test("names each kind of event, each checker, and each required field of the header", () => {
    const kinds = EVENT_SCHEMA.options.map(({ shape }) => shape.kind.value);
    const required = Object.entries(HEADER_SCHEMA.shape).flatMap(([name, { type }]) =>
      type === "optional" ? [] : name,
    );

    expect([...kinds, ...CHECKER_NAMES, ...required].filter((name) => !isNamed(name))).toEqual([]);
  });

  test("names each field that has no comment in the schema", () => {
    const names = [HEADER_SCHEMA, ...EVENT_SCHEMA.options].flatMap(({ shape }) => Object.keys(shape));

    expect(names.filter((name) => !isNamed(name) && !isCommented(name))).toEqual([]);
  });

  test("its example is a history", () => {
    const lines = text.split("\n").filter((line) => line.startsWith("    {"));

    expect(parseHistory(lines.map((line) => line.trim()).join("\n"))).toMatchObject({
      kind: "parsed",
      history: { events: { length: lines.length - 1 } },
    });
  });
});
