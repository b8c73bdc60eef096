/**
 * The supervisor process. When its pipe from the lab closes, for any reason, it kills the lab's processes, runs the
 * cleanup tasks, removes temporary folders and exits.
 */
import { rmSync } from "node:fs";
import { basename, isAbsolute } from "node:path";
import { onJsonLine } from "../json-lines.ts";
import { FOLDER_PREFIX } from "../paths.ts";
import { endProcesses, runCleanups } from "./cleanup.ts";
import { applyMessage, asSupervisorMessage, NOTHING_SUPERVISED } from "./supervised.ts";

const REMOVE_RETRIES = 20;
const REMOVE_RETRY_MS = 50;

let supervised = NOTHING_SUPERVISED;
let isLeaving = false;

function removeFolder(path: string): void {
  // Whatever went wrong in the lab: nothing but its own folders is removed.
  if (!isAbsolute(path) || !basename(path).startsWith(FOLDER_PREFIX)) return;
  try {
    rmSync(path, { recursive: true, force: true, maxRetries: REMOVE_RETRIES, retryDelay: REMOVE_RETRY_MS });
  } catch {
    // Continue with the other folders.
  }
}

async function leave(): Promise<void> {
  if (isLeaving) return;
  isLeaving = true;
  await endProcesses(supervised);
  await runCleanups([...supervised.cleanups.values()]);
  for (const path of supervised.folders) removeFolder(path);
  process.exit(0);
}

// Ignore signals meant for the lab; only the closed pipe matters.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR2"] as const) {
  process.on(signal, () => undefined);
}
onJsonLine(process.stdin, (line) => {
  const message = asSupervisorMessage(line);
  if (message !== undefined) supervised = applyMessage(supervised, message);
});
process.stdin.on("close", () => void leave());
process.stdin.on("error", () => void leave());
// The lab reads one line and closes its end.
process.stdout.on("error", () => undefined);
process.stdout.write("ready\n");
