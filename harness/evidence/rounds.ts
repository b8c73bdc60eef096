/**
 * The commands of a user's lock, as its author thinks of them. A Redlock client sends one SET to three nodes: the
 * history has three events, and this file makes them one round, with the call that sent it and the keys that it changed.
 */
import type { Answered, EventOf, NodeName, WorkerId } from "../model/history/event.ts";
import { eventsAmong, eventsOf } from "../model/history/events-of.ts";
import { type History, oncePerHistory } from "../model/history/history.ts";
import { isScript } from "./commands/command-table.ts";
import { type Call, callsOf } from "./leases/calls.ts";
import { outagesFor } from "./outages.ts";

export type CommandRun = EventOf<"command-run">;
export type KeyWrite = EventOf<"key-set" | "key-raised" | "key-deleted" | "key-changed">;

export interface Round {
  readonly worker: WorkerId;
  /** Such as `SET NX`, or `the script`. */
  readonly name: string;
  /** The calls that may have sent it: none for a background task. `undefined` if that is unknown. */
  readonly calls: readonly Call[] | undefined;
  /** The call that sent it. Set only if `calls` has exactly one entry. */
  readonly call: Call | undefined;
  readonly commands: [CommandRun, ...CommandRun[]];
  readonly writes: KeyWrite[];
}

/** In the order in which their first commands ran. Empty if the history records no commands. */
export const roundsOf = oncePerHistory((history): readonly Round[] => {
  const rounds: Round[] = [];
  const latest = new Map<string, Round>();
  const byId = new Map(callsOf(history).map((call) => [call.id, call]));
  const writes = Map.groupBy(
    eventsAmong(history, ["key-set", "key-raised", "key-deleted", "key-changed"]),
    ({ node, by }) => `${node} ${by?.step}`,
  );
  for (const command of eventsOf(history, "command-run")) {
    const { worker, node, step = -1 } = command;
    const calls = command.calls?.flatMap((id) => byId.get(id) ?? []) ?? openCalls(history, command);
    const name = command.within === undefined ? nameOf(command) : `${nameOf(command)} in MULTI`;
    const key = [worker, name, command.resource, calls?.map(({ id }) => id)].join();
    let round = latest.get(key);
    if (round !== undefined && belongsTo(round, command, history)) round.commands.push(command);
    else {
      round = {
        worker,
        name,
        calls,
        call: calls?.length === 1 ? calls[0] : undefined,
        commands: [command],
        writes: [],
      };
      latest.set(key, round);
      rounds.push(round);
    }
    // All commands of a transaction have the same step. So there, a write belongs only to the command whose name it
    // records.
    const ofStep = writes.get(`${node} ${step}`) ?? [];
    const isOutsideTransaction = command.within === undefined && command.command !== "EXEC";
    round.writes.push(
      ...ofStep.filter(
        ({ by }) => isOutsideTransaction || isScript(command.command) || by?.command === command.command,
      ),
    );
  }
  return rounds;
});

const roundsByWrite = oncePerHistory(
  (history) =>
    new Map(roundsOf(history).flatMap((round) => round.writes.map(({ seq }) => [seq, round] as const))),
);

/** The round that caused a key event. */
export const roundOf = (history: History, write: { readonly seq: number } | undefined): Round | undefined =>
  write && roundsByWrite(history).get(write.seq);

/** The command of that round on the key's own node. */
export const commandOf = (history: History, write: KeyWrite): CommandRun | undefined =>
  roundOf(history, write)?.commands.find(({ node }) => node === write.node);

const roundsByCall = oncePerHistory((history) => {
  const pairs = roundsOf(history).flatMap((round) =>
    [...new Set(round.calls?.map(({ id }) => id))].map((id) => ({ id, round })),
  );
  return Map.groupBy(pairs, ({ id }) => id);
});

/** The rounds that were sent during the call, or may have been its own if other calls were open too. */
export const roundsIn = (history: History, call: Call): readonly Round[] =>
  roundsByCall(history)
    .get(call.id)
    ?.map(({ round }) => round) ?? [];

/** The same for the attempt that succeeded. If the lab retried an acquire, its earlier attempts had failed. */
export function roundsOfSuccess(history: History, call: Call): readonly Round[] {
  const ending = history.events[call.returned?.moment.seq ?? -1];
  const fromMs = ending?.kind === "acquire-granted" ? (ending.attemptedAtMs ?? -Infinity) : -Infinity;
  const marginMs = history.header.nodeStampUncertaintyMs;
  return roundsIn(history, call).filter(({ commands }) => sentAtMs(commands[0]) >= fromMs - marginMs);
}

export const sentAtMs = ({ sentAtMs: sentMs, atMs }: CommandRun): number => sentMs ?? atMs;

export const isRead = ({ commands }: Round): boolean => commands[0].isRead === true;

/**
 * The nodes that said no with an ordinary reply. That is usually nil or 0, but Redisson's script answers nil when it has
 * set the key. If such a reply came with a write, the nodes that wrote nothing are the ones that said no.
 */
export function refusersOf({ commands, writes }: Round): readonly NodeName[] {
  const hasWritten = (command: CommandRun): boolean => writes.some(({ node }) => node === command.node);
  const isEmpty = ({ reply }: CommandRun): boolean => reply === "nil" || reply === "0";
  const isInverted = commands.some((command) => isEmpty(command) && hasWritten(command));
  return commands
    .filter((command) => (isInverted ? !hasWritten(command) && command.reply !== "error" : isEmpty(command)))
    .map(({ node }) => node);
}

/** `SET NX`, or `the script`. */
export function nameOf({ command, condition }: Answered): string {
  if (isScript(command)) return "the script";
  return condition === undefined ? command : `${command} ${condition}`;
}

function belongsTo({ commands }: Round, command: CommandRun, { header }: History): boolean {
  return (
    commands.every(({ node }) => node !== command.node) &&
    Math.abs(sentAtMs(command) - sentAtMs(commands[0])) <= header.nodeTimeoutMs &&
    command.atMs - commands[0].atMs <= header.nodeTimeoutMs
  );
}

/**
 * The calls that may have sent a command on a real node, or `undefined` if that is unknown. MONITOR shows when the
 * command ran, not when it was sent. Normally the sender is a call that was open at that time. But if a fault delayed
 * the command, the sender may be a call that has ended since.
 */
function openCalls(history: History, { worker, node, atMs }: CommandRun): readonly Call[] | undefined {
  const { nodeStampUncertaintyMs: marginMs, nodeTimeoutMs } = history.header;
  const delays = outagesFor(history, worker, node).filter(
    ({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs + nodeTimeoutMs,
  );
  const openSince = (fromMs: number): readonly Call[] =>
    callsOf(history).filter(
      (call) =>
        call.worker === worker &&
        call.invoked.atMs - marginMs <= atMs &&
        fromMs <= (call.returned?.moment.atMs ?? Infinity) + marginMs,
    );
  const open = openSince(atMs);
  const possible = openSince(Math.min(atMs, ...delays.map(({ fromMs }) => fromMs)));
  return possible.length === open.length ? open : undefined;
}
