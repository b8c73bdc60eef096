/** What scripts/build-bundles.js must keep true. It reads the build. */
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { bundledFile, compiledFile } from "../../harness/execution/infra/paths.ts";

const FOLDER = dirname(bundledFile("harness/index.ts"));
const load = createRequire(import.meta.url) as (path: string) => Record<string, unknown>;

const matches = (chunk: string, pattern: RegExp): string[] =>
  [...readFileSync(join(FOLDER, chunk), "utf8").matchAll(pattern)].map(([, found = ""]) => found);

/** esbuild names each source file in a comment. */
const sourcesIn = (chunk: string): string[] => [
  ...new Set(matches(chunk, /^\/\/ ((?:src|harness|scenarios|node_modules)\/\S+)$/gm)),
];

/** The source files that Node.js loads before it runs the entry point. */
function loadedBy(entry: string): string[] {
  const chunks = new Set([entry]);
  for (const chunk of chunks)
    for (const imported of matches(chunk, /^(?:import|\} from) "\.\/(.+)";$/gm)) chunks.add(imported);
  return [...chunks].flatMap(sourcesIn);
}

test("no module is in two chunks, so its classes and its state exist once", () => {
  const sources = readdirSync(FOLDER).flatMap(sourcesIn);

  expect(sources).toContain("harness/execution/systems/registry.ts");
  expect(sources.filter((source, index) => sources.indexOf(source) !== index)).toEqual([]);
});

test("the package exports the same error classes as the unbundled modules", () => {
  const errors = load(compiledFile("harness/model/errors.ts"));
  const exported = Object.entries(load("redlock-lab")).filter(([name]) => name.endsWith("Error"));

  expect(exported.map(([name]) => name)).toContain("UsageError");
  for (const [name, errorClass] of exported) expect(errorClass, name).toBe(errors[name]);
});

test.each([
  { entry: "main.js", needed: "harness/report/failure.ts" },
  { entry: "worker-main.js", needed: "harness/execution/clients/worker-protocol.ts" },
])("$entry starts without the scenarios, the checkers or a large package", ({ entry, needed }) => {
  const sources = loadedBy(entry);

  expect(sources).toContain(needed);
  expect(sources.filter((path) => /^(scenarios|node_modules|harness\/verdict)\//.test(path))).toEqual([]);
});
