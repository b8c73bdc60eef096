/** Follows docs/tutorial.md in a project that has only the tarball: saves its code, applies its diffs, runs its commands, and compares what it quotes with their output. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { installLab } from "./packed-project.fixture.ts";

const repository = join(import.meta.dirname, "..", "..");
const tutorial = readFileSync(join(repository, "docs", "tutorial.md"), "utf8");

/** The npm settings and the CI of this test run must not reach the reader's project. */
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^npm_|^GITHUB_|^INIT_CWD$|^NODE_PATH$/i.test(name)),
  ),
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
  npm_config_update_notifier: "false",
  npm_config_yes: "false",
};

/** Runs a command line, checks its exit code against its `# exits N` comment (default 0), and returns its output. */
function run(line: string, cwd: string): string {
  const { status, stdout, stderr } = spawnSync(line, {
    cwd,
    env,
    shell: true,
    encoding: "utf8",
    timeout: 300_000,
  });
  expect(status, `${line}\n${stdout}${stderr}`).toBe(Number(/# exits (\d+)/.exec(line)?.[1] ?? 0));
  return stdout;
}

function applyDiff(source: string, lines: readonly string[]): string {
  const without = (sign: string) =>
    lines.flatMap((line) => (line.startsWith(sign) ? [] : [`${line.slice(1)}\n`])).join("");
  expect(source.split(without("+")), `one match of:\n${without("+")}`).toHaveLength(2);
  return source.replace(without("+"), () => without("-"));
}

test("the tutorial leads from an empty folder to a failing and then a passing pipeline", async () => {
  const { folder, dispose } = await installLab();
  onTestFinished(dispose);
  const lock = join(folder, "lock.mjs");
  const outputs: string[] = [];

  for (const [, language, text = "", prose = ""] of tutorial.matchAll(
    /^```(\w+)\n(.*?)\n```$(.*?)(?=^```|^## |$(?!\n))/gms,
  )) {
    const lines = text.split("\n");
    if (language === "js") writeFileSync(lock, `${text}\n`);
    if (language === "diff") writeFileSync(lock, applyDiff(readFileSync(lock, "utf8"), lines));
    if (language === "sh") outputs.push(...lines.map((line) => run(line, folder)));
    if (language === "text") expect(outputs.at(-1)?.split("\n")).toEqual(expect.arrayContaining(lines));
    // The prose after a run or its output may quote only what that run printed.
    if (language === "text" || (language === "sh" && text.startsWith("npx"))) {
      const printed = `${language === "sh" ? text : ""} ${outputs.at(-1)}`.replaceAll(/\s+/g, " ");
      for (const [, quoted] of prose.matchAll(/`([^`]+)`/g)) expect(printed).toContain(quoted);
    }
  }

  const [failing, passing, , onServers] = outputs.slice(-4);
  expect(failing).toContain("unchecked-delete");
  expect(passing).toContain("30 schedules");
  expect(passing).not.toMatch(/was\s+damaged/);
  expect(passing?.replaceAll(/\s+/g, " ")).toContain("Limit of every lease: check your tokens");
  expect(outputs[1]?.split("\n").slice(-20).join("\n")).toMatch(/Cause: W1's DEL.*Fix: Delete in a Lua/s);
  expect(onServers).toMatch(/real\s+Redis/);
}, 900_000);
