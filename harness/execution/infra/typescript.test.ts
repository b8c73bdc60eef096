import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { compilerOptionsOf } from "./typescript.ts";

const compilerOptions = { emitDecoratorMetadata: true };

test.each([
  ["reference", { compilerOptions, references: [{ path: "./spec.json" }] }],
  ["reference beside a good one", { files: [], references: [{ path: "./spec" }, { path: "./app.json" }] }],
  ["base", { compilerOptions, extends: "@acme/tsconfig" }],
  ["base beside a good one", { extends: ["./gone.json", "./app"] }],
])("a tsconfig with a missing %s keeps its options", (_name, config) => {
  const folder = mkdtempSync(join(tmpdir(), "tsconfig-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "tsconfig.json"), `// A comment\n${JSON.stringify(config)}`);
  writeFileSync(join(folder, "app.json"), JSON.stringify({ compilerOptions }));

  expect(compilerOptionsOf(join(folder, "src/lock.ts"))).toMatchObject(compilerOptions);
});
