import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { addSecretsOfVariables } from "../../model/secrets/given-secrets.ts";
import { maskLog } from "./masked-log.ts";

test("a stored log loses an inherited password that consists of plain words", async () => {
  const folder = mkdtempSync(join(tmpdir(), "masked-log-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "W1.log");
  writeFileSync(file, "bad settings: correct-horse-battery\n");
  addSecretsOfVariables({ DB_PASSWORD: "correct-horse-battery" });
  await maskLog(file);

  expect(readFileSync(file, "utf8")).toMatch(/^bad settings: \*\*\*\d+\*\*\*\n$/);
});
