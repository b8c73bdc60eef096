/** The lists in docs/reference/coordinator.md must match the source. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const EVENTS = "src/diagnostics/events.ts";

const read = (path: string) => readFileSync(join(import.meta.dirname, "..", "..", path), "utf8");

/** The names in the first column of the table under a heading. */
function namesUnder(heading: string): string[] {
  const [, rest = ""] = read("docs/reference/coordinator.md").split(`# ${heading}\n`);
  const [, table = ""] = /\|---\|\n([^]*?)\n\n/.exec(rest) ?? [];
  const cells = table.split("\n").map((row) => row.split("|")[1]);
  return (cells.join().match(/(?<=`)[\w.-]+(?=`)/g) ?? []).toSorted();
}

/** The text of a top-level declaration, up to the next empty line. */
function declaration(path: string, name: string): string {
  return new RegExp(`^export \\w+ ${name} [^]*?\\n\\n`, "m").exec(read(path))?.[0] ?? "";
}

test("it lists each option of createNodes", () => {
  const type = declaration("src/redis/address/endpoint.ts", "NodeOptions");
  const options = type.match(/(?<=^ {2}readonly )\w+/gm) ?? [];

  expect(options).toContain("tls");
  expect(namesUnder("Options of `createNodes`")).toEqual(options.toSorted());
});

test("it lists each kind of event", () => {
  const types = [
    ...["AcquireEvent", "HoldEvent", "OrphanEvent", "FindingEvent"].map((name) => declaration(EVENTS, name)),
    declaration("src/ports/node.ts", "NodeEvent"),
  ];
  const kinds = types.join().match(/(?<=readonly kind: ")[\w-]+/g) ?? [];

  expect(read(EVENTS)).toContain(
    "RedlockEvent = AcquireEvent | HoldEvent | OrphanEvent | NodeEvent | FindingEvent;",
  );
  expect(namesUnder("Events")).toEqual(kinds.toSorted());
});

test("it lists the metrics that are recorded, and no other", () => {
  const source = read("src/opentelemetry.ts");
  const made = [
    ...source.matchAll(/(?:milliseconds|count|gaugeOf|create\w+)\("(?:redlock[.])?([a-z_.]+)"/g),
  ].map(([, name = ""]) => `redlock.${name}`);

  expect(made.length).toBeGreaterThan(10);
  expect(namesUnder("Metrics")).toEqual(made.toSorted());
});
