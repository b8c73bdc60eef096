import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const root = join(import.meta.dirname, "..", "..");

test("docs/internals/coordinator.md names existing code and tests for each of its ten rules", () => {
  const guide = readFileSync(join(root, "docs", "internals", "coordinator.md"), "utf8");
  const rules = guide.split("\n## ").filter((section) => /^\d/.test(section));
  const paths = guide.match(/(src|tests)\/[\w./-]+[.]ts/g) ?? [];

  expect(rules).toHaveLength(10);
  for (const rule of rules) expect(rule).toMatch(/- Code: .*src\/.*\n- Tests: .*[.]test[.]ts/);
  expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

test("ARCHITECTURE.md lists every file of the gate for an auditor, and no missing file", () => {
  const guide = readFileSync(join(root, "ARCHITECTURE.md"), "utf8");
  const section = guide.split(/\n#+ /).find((one) => one.startsWith("What an auditor must read"));
  const paths = guide.match(/\bsrc\/[\w./-]+[.]ts/g) ?? [];
  const files = readdirSync(join(root, "src", "core", "guard")).filter(
    (name) => !/[.](test|fixture)[.]/.test(name),
  );

  expect(files.filter((name) => section?.includes(`src/core/guard/${name}`) !== true)).toEqual([]);
  expect(paths.filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

test("the auditor's list has at most 2,500 lines", () => {
  const guide = readFileSync(join(root, "ARCHITECTURE.md"), "utf8");
  const section = guide.split(/\n#+ /).find((one) => one.startsWith("What an auditor must read"));
  const texts = section
    ?.match(/\bsrc\/[\w./-]+[.]ts/g)
    ?.map((path) => readFileSync(join(root, path), "utf8"));

  expect(texts?.join("").match(/\n/g)?.length).toBeLessThanOrEqual(2500);
});
