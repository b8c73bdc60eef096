/**
 * Pins what a CI system takes from each mode: the exit code, the names and results in junit.xml, and the titles of
 * GitHub's annotations. CI systems track a test by its name, so a change here breaks its history.
 */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { inProcess } from "../cli/in-process.fixture.ts";

const COMMANDS = [
  "run S01 S14",
  "run S14 --variant plain --fail-on limit",
  "run S20 --max-p99-ms 0 --max-recovery-ms 1m",
  "run S01 S35 --strategy mutant:plain-del --nodes 3",
  "replay released/S14-plain-1",
  "explore --schedules 20",
  "explore --schedules 200 --allow clock-jump",
  "explore --exhaustive --faults 0 --messages 0",
  "check released/S14-plain-1 released/S01-fenced-1",
  "check released/3ac8e8d/chaos",
  "check late.txt",
  "check healthy.txt idle.txt --fail-on bug",
  "check late.txt released/S14-guarded-1",
  "check lost",
];

const line = (atS: number, port: number, command: string) =>
  `${(1_800_000_000 + atS).toFixed(6)} [0 10.0.0.${port - 4000}:${port}] "${command.split(" ").join('" "')}"\n`;
const hold = (fromS: number, toS: number, port: number) => [
  line(fromS, port, `SET lock owner-${port}-${fromS}-4f9a61c2e7 NX PX 1000`),
  line(toS, port, "DEL lock"),
];
const CAPTURES = {
  "healthy.txt": [0, 1, 2, 3].flatMap((at) => hold(at, at + 0.1, 4001 + (at % 2))),
  "late.txt": [...hold(0, 0.1, 4001), ...hold(1, 2.5, 4001), ...hold(2.1, 2.8, 4002)].sort(),
  "idle.txt": [line(0, 4001, "PING")],
};

function namesIn(xml: string) {
  return [...xml.matchAll(/<(testsuite|testcase|failure|error|skipped)\b([^>]*)>/g)].map(
    ([, tag, attributes]) =>
      [
        tag,
        ...[...attributes!.matchAll(/\b(?:name|classname|type)="([^"]*)"/g)].map(([, value]) => value),
      ].join(" | "),
  );
}

test("each mode keeps its exit code, its JUnit names and its annotations", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-junit-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  cpSync(join(import.meta.dirname, "../cli/released"), join(cwd, "released"), { recursive: true });
  for (const [name, lines] of Object.entries(CAPTURES)) writeFileSync(join(cwd, name), lines.join(""));
  await inProcess(["run", "S01", "--out", "lost"], { cwd });
  rmSync(join(cwd, "lost/S01-plain-1/history.jsonl"));
  const lines: string[] = [];
  for (const command of COMMANDS) {
    const env = { GITHUB_ACTIONS: "true", GITHUB_STEP_SUMMARY: "" };
    rmSync(join(cwd, "junit.xml"), { force: true });
    const { exitCode, out } = await inProcess([...command.split(" "), "--junit", "junit.xml"], { cwd, env });
    const annotations = out.match(/^::\w+ .*?(?=::)/gm) ?? [];
    lines.push(
      `# ${command}: ${exitCode}`,
      ...namesIn(readFileSync(join(cwd, "junit.xml"), "utf8")),
      ...annotations,
    );
  }

  await expect(`${lines.join("\n")}\n`).toMatchFileSnapshot("junit.txt");
});
