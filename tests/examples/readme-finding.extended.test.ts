/** The README opens with a lock, a command and a finding. */
import { mkdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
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
  const folder = /^Results: (.*)/m.exec(out)![1]!;
  const { found } = JSON.parse(readFileSync(join(cwd, folder, "explore.json"), "utf8"));

  expect(lock).toBe(read("examples/first-lock/lock.mjs"));
  expect(exitCode).toBe(1);
  expect(out).toContain(finding);
  expect(found).toMatchObject({ cause: { place: { file: "examples/first-lock/lock.mjs", line: 9 } } });
});

test.each([
  ["explore", "--schedules", "30"],
  ["run", "S25", "--fail-on", "bug"],
])(
  "in GitHub Actions, %s annotates the line, with its path from the root of the repository",
  async (...command) => {
    write("annotated.mjs", read("examples/first-lock/lock.mjs"));
    const env = { GITHUB_ACTIONS: "true", GITHUB_WORKSPACE: dirname(cwd) };

    const { out } = await redlockLab([...command, "--strategy", "./annotated.mjs"], { cwd, env });

    expect(out).toContain(`::error file=${basename(cwd)}/annotated.mjs,line=9,`);
  },
);

test("a search that a crashing lock ends early says so", async () => {
  write(
    "crashing.mjs",
    read("examples/first-lock/lock.mjs").replace(
      "await work();",
      'void Promise.reject(new Error("no"));\nawait work();',
    ),
  );

  const { out } = await redlockLab(["explore", "--strategy", "./crashing.mjs", "--schedules", "50"], { cwd });

  expect(out).toMatch(/The search ran \d+ of 50 schedules, because the lock crashed/);
});
