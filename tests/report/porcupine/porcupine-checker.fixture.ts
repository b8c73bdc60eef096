/** The real Porcupine: builds the program of this folder, and asks it about exported histories. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { History } from "../../../harness/model/history/history.ts";
import { porcupineText } from "../../../harness/report/export/porcupine.ts";
import { optionalProgram } from "../../servers/other-servers.ts";

const BUILD_LIMIT_MS = 240_000;
const CHECK_LIMIT_MS = 60_000;

export interface PorcupineChecker extends Disposable {
  /** `legal` or `illegal` for each history, `unknown` where Porcupine gave up. */
  readonly check: (histories: readonly History[]) => readonly string[];
}

export function buildPorcupineChecker(): PorcupineChecker {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-porcupine-"));
  const program = join(folder, "judge");
  const hostBuild = ["GOOS=", "GOARCH=", "GOFLAGS=", "GOROOT=", "GOTOOLCHAIN=local", "CGO_ENABLED=0"];
  const build = ["build", "-C", import.meta.dirname, "-buildvcs=false", "-o", program];
  run("env", [...hostBuild, optionalProgram("go"), ...build], BUILD_LIMIT_MS);
  return {
    check: (histories) => {
      const files = histories.map((history, index) => {
        const file = join(folder, `${index}.jsonl`);
        writeFileSync(file, porcupineText(history));
        return file;
      });
      return run(program, files, CHECK_LIMIT_MS).split("\n").slice(0, -1);
    },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  };
}

function run(program: string, argv: readonly string[], timeout: number): string {
  const { status, stdout, stderr, error } = spawnSync(program, argv, { encoding: "utf8", timeout });
  if (error !== undefined) throw error;
  if (status !== 0) throw new Error(`${program} ended with ${status}: ${stderr}`);
  return stdout;
}
