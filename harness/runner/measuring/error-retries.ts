/** Finds an acquire that retries an error without a pause, and so floods a server that is already in trouble. */
import { type CommandRun, sentAtMs } from "../../evidence/rounds.ts";
import { type LockToMeasure, measuringPlan } from "./plans.ts";
import type { PlannedFault } from "../../model/faults/fault.ts";
import { SECOND_MS } from "../../model/time-units.ts";
import { WARM_UP_TTL_MS } from "../../execution/clients/module/warm-up-lease.ts";
import { at } from "../../model/plan/builders.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import { played, type Experiment } from "../experiment.ts";

const ERRORS_MS = 500;
/** A few quick retries do no harm. */
const BURST_COUNT = 20;
/** A simulated reply travels for at most this long. A command that is sent later has waited for a timer. */
const REPLY_MAX_MS = 4;

/**
 * @returns the commands that one server got in a second. It is `undefined` if the lock pauses, and on real servers,
 * which do not show when a command was sent.
 */
export function* timingErrorRetries(lock: LockToMeasure): Experiment<number | undefined> {
  if (!lock.backend.isDeterministic) return undefined;
  const healthy = measuringPlan(lock, [
    { ttlMs: lock.ttlMs ?? WARM_UP_TTL_MS, startWhen: at(1), waitMs: ERRORS_MS },
  ]);
  const faults = healthy.nodes.map(
    (node): PlannedFault => ({
      id: `errors-${node}`,
      when: at(0),
      fault: { kind: "errors", node, reply: "READONLY", forMs: ERRORS_MS },
    }),
  );
  const run = yield* played({ ...healthy, faults });
  const commands = eventsOf(run, "command-run").filter(
    ({ node, atMs }) => node === healthy.nodes[0] && atMs < ERRORS_MS,
  );
  const burst = bursts(commands).find(
    (one) => one.filter(({ reply }) => reply === "error").length >= BURST_COUNT,
  );
  return burst && commandsPerSecond(burst);
}

/** Splits the commands wherever the client paused. */
function bursts(commands: readonly CommandRun[]): readonly (readonly CommandRun[])[] {
  const all: CommandRun[][] = [];
  let previousMs = -Infinity;
  for (const command of commands) {
    if (sentAtMs(command) - previousMs > REPLY_MAX_MS) all.push([]);
    all.at(-1)?.push(command);
    previousMs = command.atMs;
  }
  return all;
}

function commandsPerSecond(burst: readonly CommandRun[]): number {
  const lengthMs = Math.max(1, (burst.at(-1)?.atMs ?? 0) - (burst[0]?.atMs ?? 0));
  return Math.round(Number(((burst.length / lengthMs) * SECOND_MS).toPrecision(2)));
}
