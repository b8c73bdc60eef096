/**
 * Joins guarded extensions into one script call. A process that holds thousands of locks would otherwise send the
 * guard's script, and have the server check the guard, once for every lock.
 */
import { GUARDED_EXTEND_SCRIPT, SCRIPT_FOREIGN, SCRIPT_GRANTED, SCRIPT_MISSING } from "./scripts.ts";
import {
  GUARDED_EXTEND_EACH_SCRIPT,
  KEEPING_EXTEND_EACH_SCRIPT,
  KEEPING_EXTEND_SCRIPT,
} from "./setup-scripts.ts";
import type { WireCommand } from "./wire.ts";

/** The positions in the arguments of a guarded extension of one key. The script and the key count come first. */
const [GUARD_KEYS, RESOURCE, VALUE, TTL, GUARD, QUARANTINE] = [2, 4, 5, 6, 7, 8];
const ANSWERS: Readonly<Record<string, number>> = { y: SCRIPT_GRANTED, m: SCRIPT_MISSING, f: SCRIPT_FOREIGN };

/**
 * The failure of each extension whose shared call the server has rejected, perhaps for one key only. The node sends
 * each again, so that the facts which make it a vote are read behind it again.
 */
export const UNMERGED: Error = new Error("the extension must be sent alone");

/** Whether it is a guarded extension of one key. */
export function isMergeableExtension({ args }: WireCommand): boolean {
  return (args[0] === GUARDED_EXTEND_SCRIPT || args[0] === KEEPING_EXTEND_SCRIPT) && args[1] === "3";
}

/** Whether two such extensions can share a call. */
export function haveSameGuard({ args }: WireCommand, other: WireCommand): boolean {
  if (args[0] !== other.args[0]) return false;
  return args[GUARD] === other.args[GUARD] && args[QUARANTINE] === other.args[QUARANTINE];
}

/** The shared call. Its first two values are unused, so that the guard's stand where the script expects them. */
export function extendEach(extensions: readonly WireCommand[]): WireCommand {
  const first = extensions[0]?.args ?? [];
  const keys = first.slice(GUARD_KEYS, RESOURCE);
  const values = ["", "", ...first.slice(GUARD)];
  for (const { args } of extensions) {
    keys.push(args[RESOURCE] ?? "");
    values.push(args[VALUE] ?? "", args[TTL] ?? "");
  }
  const script = first[0] === KEEPING_EXTEND_SCRIPT ? KEEPING_EXTEND_EACH_SCRIPT : GUARDED_EXTEND_EACH_SCRIPT;
  return { name: "EVAL", args: [script, String(keys.length), ...keys, ...values] };
}

/** The answer that one of them would have got alone. A refusal for the guard applies to all. */
export function answerAt(answer: unknown, index: number): unknown {
  return typeof answer === "string" ? ANSWERS[answer.charAt(index)] : answer;
}
