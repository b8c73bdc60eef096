/** The CLI context of the real process. */
import { isatty, type WriteStream } from "node:tty";
import { styleText } from "node:util";
import { createBackend } from "../execution/create-backend.ts";
import { writeErrorText } from "../report/results/file-errors.ts";
import { packageVersion } from "../execution/infra/paths.ts";
import { EXIT_CODES, mostSevere } from "../report/exit-code.ts";
import type { CommandContext } from "../modes/context.ts";
import type { Output } from "../report/terminal/output.ts";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

export function processContext(): CommandContext {
  return {
    version: packageVersion(),
    out: standardOutput(),
    err: standardError(),
    env: process.env,
    nowMs: () => Date.now(),
    onInterrupt,
    exitNow: (code) => process.exit(code),
    lab: {
      loadScenarios: async () => (await import("../../scenarios/index.ts")).SCENARIOS,
      runLab: async (request) => (await import("../runner/run-lab.ts")).runLab(request),
      createBackend,
      runDoctor: async (options) => (await import("../modes/doctor/doctor.ts")).runDoctor(options),
    },
  };
}

function onInterrupt(listener: () => void): () => void {
  for (const signal of SIGNALS) process.on(signal, listener);
  return () => {
    for (const signal of SIGNALS) process.off(signal, listener);
  };
}

/** An output error does not stop the runs, whose files go elsewhere. It only changes the final exit code. */
export function standardOutput(): Output {
  return outputTo(process.stdout, (reason) => {
    process.stderr.write(`redlock-lab: Standard output cannot be written: ${reason}.\n`);
  });
}

function standardError(): Output {
  return outputTo(process.stderr, () => {
    // Only the exit code can report this.
  });
}

function outputTo(stream: NodeJS.WriteStream & { fd: 1 | 2 }, onLost: (reason: string) => void): Output {
  let isGone = false;
  stream.on("error", (error: NodeJS.ErrnoException) => {
    const wasGone = isGone;
    isGone = true;
    // A closed pipe (`| head`) is not an error.
    if (wasGone || error.code === "EPIPE") return;
    endWith(EXIT_CODES.infrastructure);
    onLost(writeErrorText(error));
  });
  return {
    write: (text) => {
      if (!isGone) stream.write(text);
    },
    isTerminal: isatty(stream.fd),
    columns: columnsOf(stream),
    styled: (styles, text) => styleText(styles, text, { validateStream: false }),
  };
}

/** The error may arrive after the command has set its exit code. The more severe code wins. */
function endWith(exitCode: number): void {
  process.once("exit", (code) => {
    process.exitCode = mostSevere([code, exitCode]);
  });
}

function columnsOf(stream: WriteStream): number | undefined {
  return stream.isTTY && stream.columns > 0 ? stream.columns : undefined;
}
