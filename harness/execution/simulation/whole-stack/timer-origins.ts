/**
 * Finds the package in whose timer an unhandled rejection began. A user cannot catch such a rejection, and needs other
 * advice. A stack trace for every timer would be slow, so only a run that has ended in this way is repeated with them.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { callerFiles } from "./call-sites.ts";

const origin = new AsyncLocalStorage<string | undefined>();
/** The simulator's own frames stand between a timer and the code that has asked for it. */
const OWN_FOLDER = new URL(".", import.meta.url).href;
let isTracing = false;
let hasRejected = false;

export function withTimerOrigins<Result>(run: () => Result): Result {
  hasRejected = false;
  const result = run();
  // eslint-disable-next-line @typescript-eslint/no-unnecessary-condition -- The run sets it.
  if (!hasRejected) return result;
  isTracing = true;
  try {
    return run();
  } finally {
    isTracing = false;
    origin.disable();
  }
}

/** Call when a timer starts. */
export function traced(callback: () => void): () => void {
  if (!isTracing) return callback;
  const file = callerFiles().find((one) => !one.startsWith(OWN_FOLDER) && !one.startsWith("node:")) ?? "";
  const name = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file.replaceAll("\\", "/"))?.[1];
  return () => origin.run(name === "redlock-lab" ? undefined : name, callback);
}

/** Call while an unhandled rejection is reported. */
export function packageOfRejection(): string | undefined {
  hasRejected = true;
  return origin.getStore();
}
