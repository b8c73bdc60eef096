/** Mutants of the rules about extension, renewal and sweeps. */
import {
  type Lease,
  type DetachedResult,
  type Effect,
  Round,
  type Rules,
  undo,
} from "../../../../src/internal.ts";
import { intercept, type LabCommand, type LabProcedure, perform } from "../strategies/lab-effect.ts";
import type { Strategy } from "../strategies/strategy.ts";

type ExtendCommand = Extract<LabCommand, { readonly kind: "extend" }>;

const ANY_EXTEND: Strategy = {
  name: "mutant:any-extend",
  summary: "An extension counts when any node has granted it.",
  extend: ({ shipped, rules }) => shipped({ ...rules, quorum: 1 }),
};

/** Extensions are sent as another command. */
function extendingBy(other: (command: ExtendCommand) => LabCommand): Pick<Strategy, "extend"> {
  return {
    extend: ({ shipped, rules }) =>
      intercept(shipped(rules), (effect) =>
        effect.kind === "send" && effect.command.kind === "extend"
          ? perform({ ...effect, command: other(effect.command) })
          : undefined,
      ),
  };
}

const EXTEND_WITHOUT_COMPARE: Strategy = {
  name: "mutant:extend-without-compare",
  summary: "An extension overwrites the key without an owner check.",
  ...extendingBy((command) => ({ ...command, kind: "overwrite" })),
};

const SHORTENING_EXTEND: Strategy = {
  name: "mutant:shortening-extend",
  summary: "An extension sets the expiry even if that shortens it.",
  ...extendingBy((command) => ({ ...command, kind: "extend-to" })),
};

const ENDLESS_EXTEND: Strategy = {
  name: "mutant:endless-extend",
  summary: "Renewal ignores the maximum hold time.",
  renewsForEver: true,
};

const UNDO_LOST_RENEWAL: Strategy = {
  name: "mutant:undo-lost-renewal",
  summary: "An extension round without a quorum is undone like an acquire's.",
  extend: ({ shipped, rules, lease, ttlMs }) => {
    let asked: Round | undefined;
    return intercept(shipped(rules), (effect) => {
      if (effect.kind === "send" && effect.record instanceof Round) asked = effect.record;
      // Only a lost round requests a backoff.
      if (effect.kind !== "draw-fraction" || asked === undefined) return undefined;
      return undoFirst(effect, { lease, ttlMs, acquired: asked }, rules);
    });
  },
};

function* undoFirst(
  effect: Effect,
  lost: { readonly lease: Lease; readonly ttlMs: number; readonly acquired: Round },
  rules: Rules,
) {
  const { lease, ttlMs, acquired } = lost;
  const ended = { resource: lease.resource, value: lease.value, ttlMs, acquired };
  yield* perform({ kind: "detach", procedure: undo(ended, rules) });
  return yield* perform(effect);
}

const SWEEP_WON_ROUND: Strategy = {
  name: "mutant:sweep-won-round",
  summary: "After a won attempt, nodes that had not answered are swept of its value later.",
  acquire: function* ({ shipped, rules }) {
    const outcome = yield* shipped(rules);
    if (outcome.kind === "granted") {
      const { lease, round } = outcome;
      yield* perform({ kind: "detach", procedure: sweep(lease, round) });
    }
    return outcome;
  },
};

const SWEEP_AFTER_MS = 505;

/** Silent nodes are determined at sweep time, when slow votes have arrived. */
function* sweep(lease: Lease, round: Round): LabProcedure<DetachedResult> {
  const { resource, value } = lease;
  const untilMs = round.startedAtMs + SWEEP_AFTER_MS;
  yield { kind: "sleep", untilMs };
  const silent = Array.from({ length: round.nodeCount }, (_, index) => index).filter(
    (index) => round.replyOf(index)?.kind !== "granted",
  );
  const command = { kind: "delete", resource, value } as const;
  const record = new Round(new Array<string>(round.nodeCount).fill(""), untilMs);
  for (const nodeIndex of silent) yield { kind: "send", nodeIndex, command, untilMs: Infinity, record };
  return { orphanCount: 0 };
}

const RE_SEED_BY_PLAIN_SET: Strategy = {
  name: "mutant:re-seed-by-plain-set",
  summary: "Nodes that lack the key after an extension get it by a plain SET, without an owner check.",
  extend: ({ shipped, rules }) =>
    intercept(shipped(rules), (effect) => {
      if (effect.kind !== "detach") return undefined;
      const procedure = intercept(effect.procedure, (inner) => {
        if (inner.kind !== "send" || inner.command.kind !== "acquire") return undefined;
        const { resource, value, ttlMs } = inner.command;
        return perform({ ...inner, command: { kind: "overwrite", resource, value, ttlMs } });
      });
      return perform({ kind: "detach", procedure });
    }),
};

export const EXTENSION_MUTANTS: readonly Strategy[] = [
  ANY_EXTEND,
  EXTEND_WITHOUT_COMPARE,
  SHORTENING_EXTEND,
  ENDLESS_EXTEND,
  UNDO_LOST_RENEWAL,
  SWEEP_WON_ROUND,
  RE_SEED_BY_PLAIN_SET,
];
