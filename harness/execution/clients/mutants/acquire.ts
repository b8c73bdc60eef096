/** Mutants that break a rule of acquisition. */
import {
  type AcquireOutcome,
  Lease,
  type DetachedResult,
  type Effect,
  majorityOf,
  type Procedure,
  type Resumption,
  Round,
} from "../../../../src/internal.ts";
import {
  intercept,
  type Instead,
  type LabProcedure,
  perform,
  replyFor,
  skip,
} from "../strategies/lab-effect.ts";
import type { Strategy, StrategyMemory } from "../strategies/strategy.ts";

// Mutants of the rules about votes and rounds.

type Send = Extract<Effect, { readonly kind: "send" }>;

const VISIBLE_QUORUM: Strategy = {
  name: "mutant:visible-quorum",
  summary: "The quorum is a majority of the connected nodes, not of the configured ones.",
  acquire: ({ shipped, rules, visibleCount }) => shipped({ ...rules, quorum: majorityOf(visibleCount) }),
};

const NO_PER_NODE_TIMEOUT: Strategy = {
  name: "mutant:no-per-node-timeout",
  summary: "There is no node timeout.",
  acquire: ({ shipped, rules }) =>
    intercept(shipped(rules), (effect) =>
      effect.kind === "receive" ? perform({ ...effect, untilMs: Infinity }) : undefined,
    ),
};

const VOTE_DEADLOCK: Strategy = {
  name: "mutant:vote-deadlock-on-even-n",
  summary: "A round ends only with a quorum of yes or a quorum of no: an even split never does.",
  acquire: ({ shipped, rules }) =>
    intercept(shipped(rules), (effect) => {
      const { record } = effect.kind === "receive" ? effect : {};
      return record instanceof Round ? untilSomeQuorum(record, rules.quorum) : undefined;
    }),
};

/** Bounded by the nodes: after the last reply it waits for nothing that will ever come. */
function* untilSomeQuorum(round: Round, quorum: number): LabProcedure<Resumption> {
  let resumption: Resumption;
  do {
    resumption = yield { kind: "receive", record: round, untilMs: Infinity };
  } while (round.grantedCount < quorum && round.nodeCount - round.silentCount - round.grantedCount < quorum);
  return resumption;
}

const COUNT_LATE_REPLIES: Strategy = {
  name: "mutant:count-late-replies",
  summary: "A reply counts for the round that is open when it comes, whatever it answers.",
  acquire: ({ shipped, rules, memory }) => countingLate(shipped(rules), memory),
  extend: ({ shipped, rules, memory }) => countingLate(shipped(rules), memory),
};

function countingLate<Outcome>(procedure: Procedure<Outcome>, memory: StrategyMemory): LabProcedure<Outcome> {
  return intercept(procedure, (effect) => {
    if (effect.kind !== "send" || !(effect.record instanceof Round)) return undefined;
    memory.latestRound = effect.record;
    return perform({ kind: "detach", procedure: countWhenItComes(effect, memory) });
  });
}

/** Replies do not say what they answer, so a reply of any age is taken for one to the latest round. */
function* countWhenItComes(send: Send, memory: StrategyMemory): LabProcedure<DetachedResult> {
  const reply = yield* replyFor({ ...send, untilMs: Infinity }, send.command);
  const record = memory.latestRound ?? send.record;
  if (reply !== undefined) yield { kind: "settle", record, nodeIndex: send.nodeIndex, reply };
  return { orphanCount: 0 };
}

const RESEND_ON_RECONNECT: Strategy = {
  name: "mutant:resend-on-reconnect",
  summary: "A command that was not answered before its connection broke is sent again on the next one.",
  acquire: ({ shipped, rules }) => resending(shipped(rules)),
};

function resending(procedure: Procedure<AcquireOutcome>): LabProcedure<AcquireOutcome> {
  return intercept(procedure, (effect) => {
    // S52 pauses the client to end its round. With more time after the pause, the resend would come before the undo.
    if (effect.kind === "receive") return perform({ ...effect, grace: undefined });
    if (effect.kind !== "send") return undefined;
    return perform({ kind: "detach", procedure: sendUntilAnswered(effect) });
  });
}

/** The pauses between a client's tries to send again grow by this, as those between its connections do. */
const RESEND_STEP_MS = 40;
const RESENDS_MAX = 20;

function* sendUntilAnswered(send: Send): LabProcedure<DetachedResult> {
  let reply = yield* replyFor({ ...send, untilMs: Infinity }, send.command);
  for (let count = 1; count <= RESENDS_MAX && reply?.kind === "unknown"; count += 1) {
    const time = yield { kind: "now" };
    if (time.kind === "time") yield { kind: "sleep", untilMs: time.nowMs + count * RESEND_STEP_MS };
    reply = yield* replyFor({ ...send, untilMs: Infinity }, send.command);
  }
  if (reply !== undefined) yield { kind: "settle", record: send.record, nodeIndex: send.nodeIndex, reply };
  return { orphanCount: 0 };
}

export const ROUND_MUTANTS: readonly Strategy[] = [
  VISIBLE_QUORUM,
  NO_PER_NODE_TIMEOUT,
  VOTE_DEADLOCK,
  COUNT_LATE_REPLIES,
  RESEND_ON_RECONNECT,
];

// Mutants of the rule that every attempt uses a fresh value.

/** All attempts of one acquire have the first one's value, and a node that has it already counts as a yes. */
function withOneValue(
  procedure: Procedure<AcquireOutcome>,
  { refreshes, undoes }: { readonly refreshes: boolean; readonly undoes: boolean },
): LabProcedure<AcquireOutcome> {
  let first: Resumption | undefined;
  return intercept(procedure, (effect) => {
    if (effect.kind === "draw-value") {
      return (function* (): LabProcedure<Resumption> {
        first ??= yield effect;
        return first;
      })();
    }
    if (effect.kind === "detach" && !undoes) return skip();
    if (effect.kind !== "send" || effect.command.kind !== "acquire") return undefined;
    return perform({ ...effect, command: { ...effect.command, kind: "acquire-again", refreshes } });
  });
}

export const VALUE_MUTANTS: readonly Strategy[] = [
  {
    name: "mutant:reused-token",
    summary: "All attempts of one acquire use one value, and a node that has it already counts as a yes.",
    acquire: ({ shipped, rules }) => withOneValue(shipped(rules), { refreshes: true, undoes: true }),
  },
  {
    name: "mutant:idempotent-without-refresh",
    summary: "As reused-token, but without undo between attempts, and an existing key keeps its old TTL.",
    acquire: ({ shipped, rules }) => withOneValue(shipped(rules), { refreshes: false, undoes: false }),
  },
  {
    name: "mutant:swap-while-believing",
    summary: "A holder keeps its lease during a hand-off, until the swap completes.",
    release: function* ({ shipped, rules, held }) {
      const { resource, value, deadlineMs } = held.lease;
      const outcome = yield* shipped(rules, { ...held, lease: new Lease({ resource, value, deadlineMs }) });
      if (outcome.kind !== "unconfirmed") held.lease.end("released");
      return outcome;
    },
  },
];

// Mutants of the restart guard.

const byUptime: Instead = (effect) => {
  if (effect.kind !== "send") return undefined;
  const { command } = effect;
  if (command.kind !== "acquire" && command.kind !== "extend") return undefined;
  return perform({ ...effect, command: { kind: "guarded-by-uptime", command } });
};

const UPTIME_QUARANTINE: Strategy = {
  name: "mutant:uptime-quarantine",
  summary: "The restart quarantine is based on the server's uptime, in whole seconds.",
  acquire: ({ shipped, rules }) => intercept(shipped(rules), byUptime),
  extend: ({ shipped, rules }) => intercept(shipped(rules), byUptime),
};

export const GUARD_MUTANTS: readonly Strategy[] = [UPTIME_QUARANTINE];
