/** Runs the CLI with an adapter, from the repository's root. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import type { History } from "../../../harness/model/history/history.ts";
import { parseHistory } from "../../../harness/model/history/jsonl.ts";
import type { RunResult } from "../../../harness/verdict/run-result.ts";
import { type Ended, redlockLab } from "../../cli/redlock-lab.fixture.ts";

export const SCENARIO = packageFile("tests/execution/adapters/scenario.fixture.mjs");
export const LIMIT_MS = 240_000;

export function lab(...args: readonly string[]): Promise<Ended> {
  return redlockLab(args, { cwd: packageFile("."), limitMs: LIMIT_MS });
}

export function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-adapter-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

interface Recorded extends Ended {
  readonly folder: string;
  readonly history: History;
  readonly verdicts: Readonly<Record<string, string>>;
}

/** Runs a command that records one run, and reads that run. */
export async function record(command: string, ...args: readonly string[]): Promise<Recorded> {
  const out = temporaryFolder();
  const ended = await lab(...args, "--backend", "local", "--exec", command, "--out", out);
  const file = readdirSync(out, { recursive: true, encoding: "utf8" }).find((name) =>
    name.endsWith("history.jsonl"),
  );
  if (file === undefined) throw new Error(`No run was recorded: ${ended.out}${ended.err}`);
  const folder = dirname(join(out, file));
  const { checkers } = JSON.parse(readFileSync(join(folder, "result.json"), "utf8")) as RunResult;
  const parsed = parseHistory(readFileSync(join(out, file), "utf8"));
  if (!("history" in parsed)) throw new Error(JSON.stringify(parsed));
  return {
    ...ended,
    folder,
    history: parsed.history,
    verdicts: Object.fromEntries(checkers.map(({ checker, verdict }) => [checker, verdict.kind])),
  };
}
