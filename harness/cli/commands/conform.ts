/** `redlock-lab conform`: checks an adapter against docs/reference/protocol.md. */
import { checkConformance } from "../../runner/conformance.ts";
import { labCommand, shellWord } from "../../runner/replay-command.ts";
import type { CliContext } from "../../modes/context.ts";

/** @param words a program and its arguments, or one shell command line as for `--exec`. */
export async function conformCommand(
  words: readonly string[],
  limitMs: number,
  { out }: CliContext,
): Promise<void> {
  const command = (words.length === 1 ? words : words.map(shellWord)).join(" ");
  await checkConformance(command, {
    limitMs,
    onStep: (outcome, step) => out.write(`${outcome.padEnd(9)}${step}\n`),
  });
  const next = labCommand("run", "S01", "S14", "--backend", "local", "--exec", command);
  out.write(`\nThe adapter conforms. Test its lock under faults:\n${next}\n`);
}
