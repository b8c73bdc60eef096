/** The first Ctrl-C stops the runs. The second exits at once and leaves cleanup to the supervisor. */
import { InterruptedError } from "../model/errors.ts";
import { EXIT_CODES } from "../report/exit-code.ts";
import { liveLine } from "../report/terminal/output.ts";
import type { CommandContext } from "./context.ts";

export interface Interruption {
  readonly signal: AbortSignal;
  /** Restores the default signal handling. */
  readonly stopListening: () => void;
}

/** Reports on standard error, because a reader of standard output (`| tee`) receives the signal too. */
export function listenForInterruption({
  err,
  onInterrupt,
  exitNow,
}: Pick<CommandContext, "err" | "onInterrupt" | "exitNow">): Interruption {
  const controller = new AbortController();
  const stopListening = onInterrupt(() => {
    if (controller.signal.aborted) {
      exitNow(EXIT_CODES.interrupted);
      return;
    }
    liveLine(err, "");
    err.write("Stopping and cleaning up. Press Ctrl-C again to exit immediately.\n");
    controller.abort();
  });
  return { signal: controller.signal, stopListening };
}

/** Rejects with `InterruptedError` instead of waiting for work that cannot be cancelled, such as an image pull. */
export async function unlessInterrupted<Value>(signal: AbortSignal, work: Promise<Value>): Promise<Value> {
  let stop = (): void => undefined;
  const interrupted = new Promise<never>((_resolve, reject) => {
    stop = () => reject(new InterruptedError("Interrupted before the first run."));
  });
  signal.addEventListener("abort", stop, { once: true });
  try {
    return await Promise.race([work, interrupted]);
  } finally {
    signal.removeEventListener("abort", stop);
  }
}
