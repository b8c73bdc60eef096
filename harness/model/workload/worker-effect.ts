/** The effects of a worker's procedure. The driver keeps the lock, so one workload runs on every backend. */
import type { ReleaseKind, Vote } from "../../../src/internal.ts";
import type { Deadline, FailureCode, HoldId, WorkerEvent } from "../history/event.ts";

export type WorkerEffect =
  /** Write the event down with the present time. Resumed with `done`, at once. */
  | { readonly kind: "note"; readonly event: WorkerEvent }
  /** Resumed with `done` when the time is over. */
  | { readonly kind: "sleep"; readonly forMs: number }
  /** Resumed with `granted` or `failed`. */
  | {
      readonly kind: "acquire";
      readonly resource: string;
      readonly ttlMs: number;
      readonly waitMs: number;
      /** Request a fencing token. */
      readonly fencing: boolean;
      /** The hold that a grant begins; the driver notes `belief-ended` with it. */
      readonly hold: HoldId;
      /** Queue behind the lock that is held, then release it. */
      readonly isHandOver: boolean;
    }
  /** Extend the lock. Resumed with `extended` or `failed`. */
  | { readonly kind: "extend"; readonly ttlMs: number }
  /** Read the lock's `remainingMs()`. Resumed with `remaining`. */
  | { readonly kind: "remaining" }
  /** Read the worker's monotonic clock. Resumed with `now`. */
  | { readonly kind: "now" }
  /** Draw a fencing token from the lab's counter. Resumed with `drawn`. */
  | { readonly kind: "draw-token"; readonly resource: string }
  /** Read the protected resource. Resumed with `was-read`. */
  | {
      readonly kind: "read";
      readonly resource: string;
      readonly hold: HoldId;
      readonly fencingToken?: string | undefined;
    }
  /** Stamp the protected resource with the hold. Resumed with `done`. */
  | { readonly kind: "stamp"; readonly resource: string; readonly hold: HoldId }
  /** Ask a replica of the first node whether the lock's key is still there. Resumed with `replica-answered`. */
  | { readonly kind: "ask-replica" }
  | WriteEffect
  /** Keep extending the lock beside what follows, until it is released, lost or over. Resumed with `done`, at once. */
  | {
      readonly kind: "renew";
      readonly ttlMs: number;
      readonly maxHoldMs: number | undefined;
      readonly hold: HoldId;
    }
  /** Release the lock and forget it. Resumed with `released`. */
  | { readonly kind: "release" };

/** Write to the protected resource. Resumed with `written`. */
export interface WriteEffect {
  readonly kind: "write";
  readonly resource: string;
  readonly hold: HoldId;
  readonly write: string;
  readonly fencingToken?: string | undefined;
  /** The result of the earlier read. */
  readonly basedOn?: string | null | undefined;
  /** Only if the hold's stamp is still on the resource. */
  readonly ifStamped?: boolean | undefined;
}

export type WorkerResumption =
  | { readonly kind: "done" }
  | {
      readonly kind: "granted";
      /** This and the following fields are absent if the lock does not report them. */
      readonly value?: string;
      readonly deadlineMs?: Deadline;
      /** `remainingMs()` as read right after the return. */
      readonly remainingMs?: number;
      /** Decimal digits. */
      readonly fencingToken?: string;
      readonly undecidedAtMs?: number;
      readonly attemptedAtMs?: number;
      readonly votes?: readonly Vote[];
    }
  | {
      readonly kind: "failed";
      readonly code: FailureCode;
      readonly votes?: readonly Vote[];
      readonly error?: string;
      readonly attemptedAtMs?: number;
    }
  | {
      readonly kind: "extended";
      readonly deadlineMs?: Deadline;
      readonly undecidedAtMs?: number;
      readonly votes?: readonly Vote[];
    }
  | { readonly kind: "remaining"; readonly remainingMs: number }
  | { readonly kind: "now"; readonly nowMs: number }
  | { readonly kind: "drawn"; readonly fencingToken: string }
  | { readonly kind: "was-read"; readonly accepted: boolean; readonly saw: string | null }
  | { readonly kind: "replica-answered"; readonly isHeld: boolean }
  | { readonly kind: "written"; readonly accepted: boolean }
  | {
      readonly kind: "released";
      readonly outcome: ReleaseKind;
      readonly votes?: readonly Vote[];
      readonly wasLost?: true;
    };

export type WorkerProcedure<Result = void> = Generator<WorkerEffect, Result, WorkerResumption>;

type EffectOf<Kind extends WorkerEffect["kind"]> = Extract<WorkerEffect, { readonly kind: Kind }>;
type ResumptionOf<Kind extends WorkerResumption["kind"]> = Extract<WorkerResumption, { readonly kind: Kind }>;

/** Notes an event, stamped by the driver. */
export function note(event: WorkerEvent): WorkerEffect {
  return { kind: "note", event };
}

export function sleep(forMs: number): WorkerEffect {
  return { kind: "sleep", forMs };
}

export function* acquire(
  request: Omit<EffectOf<"acquire">, "kind">,
): WorkerProcedure<ResumptionOf<"granted"> | ResumptionOf<"failed">> {
  const { resource, ttlMs, waitMs, fencing, hold, isHandOver } = request;
  const answer = yield { kind: "acquire", resource, ttlMs, waitMs, fencing, hold, isHandOver };
  if (answer.kind === "granted" || answer.kind === "failed") return answer;
  throw wrongAnswer("acquire", answer);
}

export function* extend(ttlMs: number): WorkerProcedure<ResumptionOf<"extended"> | ResumptionOf<"failed">> {
  const answer = yield { kind: "extend", ttlMs };
  if (answer.kind === "extended" || answer.kind === "failed") return answer;
  throw wrongAnswer("extend", answer);
}

export function* remainingMs(): WorkerProcedure<number> {
  const answer = yield { kind: "remaining" };
  if (answer.kind === "remaining") return answer.remainingMs;
  throw wrongAnswer("remaining", answer);
}

export function* nowMs(): WorkerProcedure<number> {
  const answer = yield { kind: "now" };
  if (answer.kind === "now") return answer.nowMs;
  throw wrongAnswer("now", answer);
}

export function* drawToken(resource: string): WorkerProcedure<string> {
  const answer = yield { kind: "draw-token", resource };
  if (answer.kind === "drawn") return answer.fencingToken;
  throw wrongAnswer("draw-token", answer);
}

/** Returns what the resource let the worker read; `undefined` if it refused. */
export function* read(
  request: Omit<EffectOf<"read">, "kind">,
): WorkerProcedure<{ readonly saw: string | null } | undefined> {
  const answer = yield { kind: "read", ...request };
  if (answer.kind !== "was-read") throw wrongAnswer("read", answer);
  return answer.accepted ? { saw: answer.saw } : undefined;
}

export function stamp(request: Omit<EffectOf<"stamp">, "kind">): WorkerEffect {
  return { kind: "stamp", ...request };
}

/** Returns whether a replica still has the lock's key. */
export function* askReplica(): WorkerProcedure<boolean> {
  const answer = yield { kind: "ask-replica" };
  if (answer.kind === "replica-answered") return answer.isHeld;
  throw wrongAnswer("ask-replica", answer);
}

export function renew(request: Omit<EffectOf<"renew">, "kind">): WorkerEffect {
  return { kind: "renew", ...request };
}

/** Returns whether the resource accepted the write. */
export function* write(request: Omit<EffectOf<"write">, "kind">): WorkerProcedure<boolean> {
  const { resource, hold, write: id, fencingToken, basedOn, ifStamped } = request;
  const answer = yield { kind: "write", resource, hold, write: id, fencingToken, basedOn, ifStamped };
  if (answer.kind === "written") return answer.accepted;
  throw wrongAnswer("write", answer);
}

export function* release(): WorkerProcedure<ResumptionOf<"released">> {
  const answer = yield { kind: "release" };
  if (answer.kind === "released") return answer;
  throw wrongAnswer("release", answer);
}

/** A driver's mistake, not an outcome. */
function wrongAnswer(asked: WorkerEffect["kind"], answer: WorkerResumption): Error {
  return new Error(`A driver answered "${asked}" with "${answer.kind}".`);
}

/** Resumes a worker or a coordinator procedure after an effect that has no result. */
export const DONE = { kind: "done" } as const;
