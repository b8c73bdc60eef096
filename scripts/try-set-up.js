// Runs scripts/set-up.sh for `npm start` and `npm run lab`. Both go on without real servers if they cannot be installed.
import { spawnSync } from "node:child_process";
import { constants } from "node:os";
import { join } from "node:path";

export const EXIT_INFRASTRUCTURE = 70;
export const ROOT = join(import.meta.dirname, "..");

/** @param {import("node:child_process").SpawnSyncReturns<unknown>} result */
export function exitIfFailed({ status, signal, error }) {
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 128 + constants.signals[signal]);
}

/**
 * @param {"inherit" | "ignore"} progress what to do with the set-up's standard output.
 * @returns {string | undefined} the reason and the remedy, if the servers cannot be installed.
 */
export function trySetUp(progress) {
  if (process.platform === "win32") return "They need Linux or macOS: run this command in WSL.";
  const result = spawnSync("bash", ["scripts/set-up.sh"], {
    cwd: ROOT,
    stdio: ["ignore", progress, "pipe"],
    encoding: "utf8",
  });
  if (result.error !== undefined) return "The set-up needs Bash: install it, then run this command again.";
  if (result.status === EXIT_INFRASTRUCTURE) return result.stderr.trim();
  process.stderr.write(result.stderr);
  exitIfFailed(result);
  return undefined;
}
