/** Runs scripts/lab.js with stand-ins for the CLI and the set-up. */
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { packageFile } from "../../harness/execution/infra/paths.ts";

const EVALUATE = "evaluate --from --profile examples/profile.json --quiet";
const NO_SERVERS = "echo 'brew install redis' >&2; exit 70";

function runLab(setUp: string, args: readonly string[] = [], failing = "nothing") {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-script-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of ["bin", "scripts"]) mkdirSync(join(folder, name));
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  for (const file of ["scripts/lab.js", "scripts/try-set-up.js"])
    copyFileSync(packageFile(file), join(folder, file));
  const script = join(folder, "scripts", "lab.js");
  writeFileSync(join(folder, "scripts", "set-up.sh"), setUp);
  writeFileSync(
    join(folder, "bin", "redlock-lab.js"),
    `console.log("$", process.argv.slice(2).join(" ")); if (process.argv.includes("${failing}")) process.exit(1);`,
  );
  const { status, stdout, stderr } = spawnSync(process.execPath, [script, ...args], { encoding: "utf8" });
  return { status, stdout, stderr, commands: stdout.match(/(?<=^\$ ).*/gm) ?? [] };
}

test("without arguments, also simulates the public class", () => {
  expect(runLab("", []).commands).toContain("run --backend simulated --quiet --strategy coordinator");
});

test("runs the simulation, real servers and the evaluation", () => {
  expect(runLab("", ["S14"])).toMatchObject({
    status: 0,
    commands: ["run --backend simulated --quiet S14", "run --backend local --quiet S14", EVALUATE],
  });
});

test("without servers, it still evaluates and ends with what was not run and the remedy", () => {
  expect(runLab(NO_SERVERS, ["--strategy", "naive"])).toMatchObject({
    status: 0,
    commands: ["run --backend simulated --quiet --strategy naive", EVALUATE],
    stdout: expect.stringMatching(/not run on real servers.*\nbrew install redis\n$/),
  });
});

test.each(["--backend local", "--backend=local"])("without servers, %s exits 70", (args) => {
  expect(runLab(NO_SERVERS, args.split(" "))).toMatchObject({
    status: 70,
    commands: [],
    stderr: expect.stringContaining("brew install redis"),
  });
});

test.each(["simulated", "local", "evaluate"])("a failure of the %s step is the exit code", (step) => {
  expect(runLab("", [], step).status).toBe(1);
});

test("an interrupted set-up is not mistaken for missing servers", () => {
  expect(runLab("exit 130").status).toBe(130);
});
