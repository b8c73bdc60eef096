/**
 * Runs the compiled CLI in the test's own process. A new process has to load the lab, which takes longer
 * than most commands. Use `redlockLab` instead for signals, standard input, real servers, a user's module (Node.js
 * would cache it) and concurrent tests (they would share the working folder).
 */
import { createRequire } from "node:module";
import type * as Main from "../../harness/cli/main.ts";
import type * as ProcessContext from "../../harness/cli/process-context.ts";
import { bundledFile } from "../../harness/execution/infra/paths.ts";
import type { Output } from "../../harness/report/terminal/output.ts";
import type { Ended } from "./redlock-lab.fixture.ts";

/** Unlike `import`, this goes past Vitest, which would compile each module again. */
const load = (path: string): unknown => createRequire(import.meta.url)(bundledFile(path));
const { main } = load("harness/cli/main.ts") as typeof Main;
const context = (load("harness/cli/process-context.ts") as typeof ProcessContext).processContext();

export async function inProcess(
  args: readonly string[],
  { cwd, env }: { readonly cwd: string; readonly env?: Readonly<Record<string, string>> },
): Promise<Ended> {
  const printed = { out: "", err: "" };
  const output = (name: "out" | "err"): Output => ({
    write: (text) => void (printed[name] += text),
    isTerminal: false,
    columns: undefined,
  });
  const before = process.cwd();
  process.chdir(cwd);
  try {
    const exitCode = await main(args, {
      ...context,
      out: output("out"),
      err: output("err"),
      env: { ...process.env, NO_COLOR: "1", DEBUG: "", ...env },
      onInterrupt: () => () => undefined,
    });
    return { exitCode, ...printed };
  } finally {
    process.chdir(before);
  }
}
