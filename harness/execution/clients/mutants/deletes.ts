/** Mutants of undo and release. */
import {
  type DeleteCommand,
  type DetachedResult,
  type Effect,
  FOREIGN,
  GRANTED,
  type NodeReply,
  type Procedure,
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
import type { Strategy } from "../strategies/strategy.ts";

type Send = Extract<Effect, { readonly kind: "send" }> & { readonly command: DeleteCommand };

const NO_UNDO: Strategy = {
  name: "mutant:no-undo",
  summary: "A lost attempt is not undone.",
  acquire: ({ shipped, rules }) =>
    intercept(shipped(rules), (effect) => (effect.kind === "detach" ? skip() : undefined)),
};

const UNDO_ONLY_YES_VOTES: Strategy = {
  name: "mutant:undo-only-yes-votes",
  summary: "A lost attempt is undone only on nodes that had granted it: silence is taken for a refusal.",
  acquire: ({ shipped, rules }) => {
    let attempted: Round | undefined;
    return intercept(shipped(rules), (effect) => {
      if (effect.kind === "send" && effect.record instanceof Round) attempted = effect.record;
      if (effect.kind !== "detach") return undefined;
      const granted = grantedNodes(attempted);
      const procedure = intercept(effect.procedure, (inner) =>
        inner.kind === "send" && !granted.has(inner.nodeIndex) ? skip() : undefined,
      );
      return perform({ kind: "detach", procedure });
    });
  },
};

/** The nodes that have granted by now. */
function grantedNodes(round: Round | undefined): ReadonlySet<number> {
  const granted = new Set<number>();
  for (let index = 0; index < (round?.nodeCount ?? 0); index += 1) {
    if (round?.replyOf(index)?.kind === "granted") granted.add(index);
  }
  return granted;
}

/** Deletes are sent another way, wherever the procedure sends them. */
function deletingBy(deleteBy: (send: Send) => LabProcedure<void>): Pick<Strategy, "acquire" | "release"> {
  const instead: Instead = (effect) => {
    if (effect.kind === "send" && effect.command.kind === "delete")
      return done(deleteBy({ ...effect, command: effect.command }));
    if (effect.kind === "detach") {
      return perform({ kind: "detach", procedure: interceptDetached(effect.procedure, instead) });
    }
    return undefined;
  };
  return {
    acquire: ({ shipped, rules }) => intercept(shipped(rules), instead),
    release: ({ shipped, rules }) => intercept(shipped(rules), instead),
  };
}

function interceptDetached(
  procedure: Procedure<DetachedResult>,
  instead: Instead,
): LabProcedure<DetachedResult> {
  return intercept(procedure, instead);
}

function* done(procedure: LabProcedure<void>) {
  yield* procedure;
  return { kind: "done" } as const;
}

const PLAIN_DEL: Strategy = {
  name: "mutant:plain-del",
  summary: "Keys are deleted by DEL, without an owner check.",
  ...deletingBy(function* (send) {
    yield { ...send, command: { kind: "remove", resource: send.command.resource } };
  }),
};

/** Between GET and DEL, as long as a client may be held up there. */
const GET_TO_DEL_MS = 200;

const GET_THEN_DEL: Strategy = {
  name: "mutant:get-then-del",
  summary: "The value is compared by GET and deleted by DEL, with time in between.",
  ...deletingBy(function* (send) {
    yield { kind: "detach", procedure: getThenDelete(send) };
  }),
};

function* getThenDelete(send: Send): LabProcedure<DetachedResult> {
  const { resource, value } = send.command;
  const compared = yield* replyFor(send, { kind: "compare", resource, value });
  let reply: NodeReply = compared ?? FOREIGN;
  if (compared?.kind === "granted") {
    const time = yield { kind: "now" };
    if (time.kind === "time") yield { kind: "sleep", untilMs: time.nowMs + GET_TO_DEL_MS };
    reply = (yield* replyFor(send, { kind: "remove", resource })) ?? FOREIGN;
  }
  yield { kind: "settle", record: send.record, nodeIndex: send.nodeIndex, reply };
  return { orphanCount: 0 };
}

/** A connection that broke here is taken for one that has ended there. */
const withoutKill: Instead = (effect) => {
  if (effect.kind === "send" && effect.command.kind === "end-connection") return done(claimEnded(effect));
  if (effect.kind !== "detach") return undefined;
  return perform({ kind: "detach", procedure: interceptDetached(effect.procedure, withoutKill) });
};

function* claimEnded({ record, nodeIndex }: Pick<Send, "record" | "nodeIndex">): LabProcedure<void> {
  yield { kind: "settle", record, nodeIndex, reply: GRANTED };
}

const UNDO_WITHOUT_KILL: Strategy = {
  name: "mutant:undo-without-kill",
  summary: "A lost attempt is undone on a new connection without ending the old one on the server.",
  acquire: ({ shipped, rules }) => intercept(shipped(rules), withoutKill),
  release: ({ shipped, rules }) => intercept(shipped(rules), withoutKill),
};

export const DELETE_MUTANTS: readonly Strategy[] = [
  NO_UNDO,
  UNDO_ONLY_YES_VOTES,
  PLAIN_DEL,
  GET_THEN_DEL,
  UNDO_WITHOUT_KILL,
];
