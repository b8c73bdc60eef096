/** The README opens with a lock, a command and a finding. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { redlockLab } from "../cli/redlock-lab.fixture.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";

const { folder: cwd, write } = useLockFolder();
const read = (path: string) => readFileSync(packageFile(path), "utf8");

test("the README's first example prints the finding that the README shows", async () => {
  const section = read("README.md").split("## See it find a bug")[1]!;
  const [lock, command, finding] = [...section.matchAll(/^```\w+\n([^]*?)^```$/gm)].map(([, code]) => code!);
  mkdirSync(join(cwd, "examples/first-lock"), { recursive: true });
  write("examples/first-lock/lock.mjs", lock!);

  const { exitCode, out } = await redlockLab(command!.trim().split(" ").slice(3), { cwd });

  expect(lock).toBe(read("examples/first-lock/lock.mjs"));
  expect(exitCode).toBe(1);
  expect(out).toContain(finding);
});
