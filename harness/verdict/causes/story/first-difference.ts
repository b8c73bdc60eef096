/**
 * Compares the commands that one node ran for a call with those of a healthy call. It knows no lock: a script is
 * unfolded into its own commands, and the two lists are read side by side until they differ.
 */
import { nameOf } from "../../../evidence/rounds.ts";
import { isScript } from "../../../evidence/commands/command-table.ts";
import type { Answered } from "../../../model/history/event.ts";
import type { Sent } from "./call-record.ts";

/** A command, or the end of a script, which follows the script's own commands. */
export interface CommandStep<Outer extends Answered = Answered> {
  readonly answered: Answered;
  /** The command that the client sent: this one, or its script. */
  readonly outer: Outer;
}

export interface Difference {
  /** The same command with two replies. */
  readonly replies: { readonly healthy: CommandStep; readonly actual: CommandStep<Sent> } | undefined;
  /** Where the commands part. A side is `undefined` if it had ended. `after` is the last common step. */
  readonly fork:
    | {
        readonly after: CommandStep<Sent> | undefined;
        readonly healthy: CommandStep | undefined;
        readonly actual: CommandStep<Sent> | undefined;
      }
    | undefined;
}

export const isInScript = ({ answered, outer }: CommandStep): boolean => answered !== outer;

/** @param hasRetries whether the call may have made several attempts. Only its last attempt is then compared. */
export function firstDifference(
  healthyCall: readonly Answered[],
  call: readonly Sent[],
  hasRetries: boolean,
): Difference {
  const healthy = stepsOf(withoutReloads(healthyCall));
  const commands = withoutReloads(call);
  const actual = stepsOf(hasRetries ? lastAttemptOf(commands, healthy) : commands);
  const count = commonCount(healthy, actual);
  const pairs = actual.slice(0, count).flatMap((step, at) => {
    const other = healthy[at];
    return other === undefined ? [] : { healthy: other, actual: step };
  });
  const differing = pairs.filter((pair) => classOf(pair.healthy.answered) !== classOf(pair.actual.answered));
  const clear = differing.filter((pair) => !mayBeCounter(pair.healthy.answered, pair.actual.answered));
  if (count === healthy.length && count === actual.length) return { replies: clear[0], fork: undefined };
  // A script that the node refused ran no command of its own.
  const [next, refused] = [healthy[count]?.outer, actual[count]];
  if (next !== undefined && refused?.answered.reply === "error" && nameOf(next) === nameOf(refused.answered))
    return { replies: { healthy: { answered: next, outer: next }, actual: refused }, fork: undefined };
  // The lock chose its way by a reply, and most likely by the nearest one that differed.
  const fork = { after: actual[count - 1], healthy: healthy[count], actual: actual[count] };
  return { replies: clear.at(-1) ?? differing.at(-1), fork };
}

/** Loading a script again after NOSCRIPT is ordinary, if the script then runs. */
function withoutReloads<Command extends Answered>(commands: readonly Command[]): readonly Command[] {
  const lastRun = commands.findLastIndex(({ command, error }) => isScript(command) && error !== "NOSCRIPT");
  return commands.filter(
    ({ command, error }, at) => at >= lastRun || (error !== "NOSCRIPT" && command !== "SCRIPT"),
  );
}

/** A command that blocked is recorded again when it is served. */
function stepsOf<Outer extends Answered>(commands: readonly Outer[]): readonly CommandStep<Outer>[] {
  const isServed = ({ reply, command }: Outer, at: number): boolean =>
    reply === undefined && commands[at + 1]?.command === command && commands[at + 1]?.reply !== undefined;
  return commands
    .filter((command, at) => !isServed(command, at))
    .flatMap((outer) => [...(outer.ran ?? []), outer].map((answered) => ({ answered, outer })));
}

/**
 * A history does not mark the attempts of a lock's own retry loop. An attempt begins with the first command of the
 * healthy call. That command may also occur later in an attempt, so the best match among the last few is taken.
 */
function lastAttemptOf(commands: readonly Sent[], healthy: readonly CommandStep[]): readonly Sent[] {
  const first = healthy[0]?.outer;
  const isStart = (command: Answered): boolean => first !== undefined && nameOf(command) === nameOf(first);
  const ownCount = healthy.filter((step) => !isInScript(step) && isStart(step.outer)).length;
  const starts = commands.flatMap((command, at) => (isStart(command) ? at : [])).slice(-ownCount - 1);
  const attempts = starts.map((at) => commands.slice(at));
  const matchOf = (attempt: readonly Sent[]): number => commonCount(healthy, stepsOf(attempt));
  return attempts.toSorted((left, right) => matchOf(left) - matchOf(right)).at(-1) ?? commands;
}

function commonCount(healthy: readonly CommandStep[], actual: readonly CommandStep[]): number {
  const at = healthy.findIndex((step, index) => {
    const other = actual[index];
    return (
      other === undefined ||
      nameOf(step.answered) !== nameOf(other.answered) ||
      isInScript(step) !== isInScript(other)
    );
  });
  return at < 0 ? healthy.length : at;
}

/** Two TTLs are alike. A negative number is a code, such as PTTL's -2. */
function classOf({ reply, number = 2, error }: Answered): string {
  return `${reply} ${error} ${reply === "number" && number < 0 ? number : ""}`;
}

/** A token counter answers 1 at first and more later, and a script may pass that on. A TTL in seconds may also be 1. */
function mayBeCounter(healthy: Answered, actual: Answered): boolean {
  const isCount = ({ reply, number = 2 }: Answered): boolean =>
    reply === "1" || (reply === "number" && number > 0);
  const isBeside =
    actual.key !== undefined || isScript(actual.command) || /TTL$|PUBLISH$/.test(actual.command);
  return isBeside && isCount(healthy) && isCount(actual);
}
