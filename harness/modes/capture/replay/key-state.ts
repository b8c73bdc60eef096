/** The state of one key in the replay, and the life of its holds. apply-use.ts decides what a command means for it. */
import { isId, isCount } from "../../../evidence/keys/key-owner.ts";
import type { StoredKey } from "../../../evidence/commands/key-space.ts";
import { type Change, checkOf, isAtomic } from "../../../evidence/traffic/change.ts";
import { type Actor, hasOtherExplanation } from "./actors.ts";
import {
  isRewrite,
  kept,
  namedBy,
  operandOf,
  ownerOf,
  replay,
  type Use,
  wordsOf,
  writes,
} from "./key-use.ts";
import { ForcedUnlocks } from "./forced-unlocks.ts";
import type { KeyVotes } from "./key-votes.ts";
import { isNewToken } from "./lock-signs.ts";
import { StrayDeletes } from "./stray-deletes.ts";
import {
  type Attempts,
  count,
  type CapturedHold,
  hostOf,
  type KindRecord,
  type CapturedLine,
  type LateCommand,
  TIGHT_SHARE,
  type CapturedChange,
} from "./kind-record.ts";
import type { Recent } from "../../../evidence/traffic/recent.ts";

export interface Attempt {
  readonly at: CapturedLine;
  readonly value: string;
  /** The key that it creates if it is granted. */
  readonly stored: StoredKey;
  readonly isInTransaction: boolean;
  /** The replay has refused it, but the server may have granted it. */
  isInDoubt?: boolean;
  /** Its caller has sent a release for it. */
  isUndone?: boolean;
}

/** What made sure that the key was free: the server, with NX or WATCH, or a script that read it. */
type Guard = "server" | "script" | "none";

/** A line is stamped a little after Redis has read the clock for its command, so an expiry is not exact. */
export const STAMP_LAG_MS = 10;
const REFUSED_MAX = 64;
const LAPSED_MAX = 100;
const RIVALS_MAX = 16;
const LATE_COMMANDS_MAX = 8;
const LATE_HOLDS_MAX = 1_000;
/** A key without a TTL is stuck if it has refused this many attempts for this long. */
const STUCK_ATTEMPTS_MIN = 10;
const STUCK_MIN_MS = 10_000;
const MEMBERS_MAX = 16;

export class KeyState {
  readonly record: KindRecord;
  readonly votes: KeyVotes | undefined;
  readonly strayDeletes: StrayDeletes;
  readonly forcedUnlocks: ForcedUnlocks;
  /** The attempts since the latest change of the key. */
  waiting: Attempts | undefined;
  /** When an acquire script last refused each id. All keys share it, because a script may take several keys. */
  readonly refusedIds: Recent<CapturedLine>;
  held: { readonly hold: CapturedHold; stored: StoredKey } | undefined;
  /** The holds that ended without their holder's release, oldest first. */
  lapsed: CapturedHold[] = [];
  /** The latest delete that released a hold of another host. */
  lastPassedOn: CapturedLine | undefined;
  /** The latest holds that the replay gave up, after a RENAME or an unknown command. Their holders may still release. */
  unjudged: CapturedHold[] = [];
  /** The latest attempts that the replay refused. */
  refused: Attempt[] = [];
  /** The values of the latest released holds. A second release of one of them says nothing. */
  released: { readonly value: string }[] = [];
  /** The capture shows nothing before this time, or `undefined` once the state of the key has been known. */
  seenFromMs: number | undefined;
  /** Until this time, the server may have a key that the replay lacks. */
  doubtUntilMs = -Infinity;

  constructor(options: Pick<KeyState, "votes" | "record" | "refusedIds"> & { seenFromMs: number }) {
    this.refusedIds = options.refusedIds;
    this.votes = options.votes;
    this.strayDeletes = new StrayDeletes(options.record);
    this.forcedUnlocks = new ForcedUnlocks(options.record);
    this.record = options.record;
    this.seenFromMs = options.seenFromMs;
  }

  /** Whether nobody holds the key, and no attempt is in doubt. */
  isIdle(atMs: number): boolean {
    return this.held === undefined && (atMs > this.doubtUntilMs || this.doubtUntilMs === Infinity);
  }

  /** Whether a holder that has lost the key may still send a command. */
  awaitsHolder(atMs: number): boolean {
    if (this.lapsed.length > 0 || this.unjudged.length > 0) return true;
    return this.forcedUnlocks.isWaiting || this.strayDeletes.isWaitingAt(atMs);
  }

  expire(atMs: number): void {
    if (this.held !== undefined && atMs > this.held.stored.expiresAtMs) this.lapse(this.held.hold);
  }

  /** The server has flushed the key. */
  lose(at: CapturedLine): void {
    if (this.held?.hold.isCertain === true) count(this.record.unexplained, "lost", at);
    this.close(at.atMs, "lost");
    this.seenFromMs = at.atMs;
  }

  /** The key is the source or the target of a RENAME. Only the reply would show whether that succeeded. */
  rename(at: CapturedLine): void {
    this.seenFromMs = at.atMs;
    if (this.held === undefined) return;
    count(this.record.unexplained, "renamed-key", at);
    for (const hold of this.holds()) this.#giveUp(hold);
    this.close(at.atMs, "lost");
  }

  #giveUp(hold: CapturedHold): void {
    if (this.unjudged.push(hold) > LAPSED_MAX) this.unjudged.shift();
  }

  /** Nothing more is known about the key's holds. */
  close(atMs: number, ending: "lost" | "unseen" = "unseen"): void {
    this.expire(atMs);
    const hold = this.held?.hold;
    // The EXPIRE after a SETNX may only be missing because the capture has ended.
    if (hold?.isCertain === true && lacksTtl(hold) && atMs - hold.begun.atMs > 1_000)
      count(this.record.withoutTtl, "for-ever", hold.begun);
    if (hold !== undefined) {
      if (lacksTtl(hold)) this.#noteIfStuck();
      if (hold.leftMs !== Infinity) this.record.ttls.add(hold.ttlMs);
      this.votes?.addHold(hold, ending, atMs);
    }
    this.clear();
    for (const lapsed of this.lapsed.splice(0)) this.#settle(lapsed);
  }

  #noteIfStuck(): void {
    const { waiting, record } = this;
    if (waiting === undefined || waiting.count < STUCK_ATTEMPTS_MIN) return;
    const waitedMs = waiting.lastMs - waiting.first.atMs;
    if (waitedMs >= Math.max(STUCK_MIN_MS, 2 * record.durations.longestMs)) record.stuck ??= waiting;
  }

  /** An attempt has offered this value. So an earlier attempt with the same value has probably failed. */
  noteAsking(value: string, { atMs }: CapturedLine): void {
    this.forcedUnlocks.noteAsking(value);
    for (const hold of this.holds())
      if (hold.value === value) hold.askedAgainMs = Math.min(hold.askedAgainMs, atMs);
  }

  /**
   * Whether the replay's answer to this attempt is certain. A key from before the capture may last for one TTL. An
   * attempt in that time may have got the opposite answer, so the doubt then lasts for its TTL too.
   */
  isKnownAt({ at, stored }: Attempt): boolean {
    if (this.seenFromMs !== undefined) this.doubtUntilMs = this.seenFromMs + stored.expiresAtMs - at.atMs;
    this.seenFromMs = undefined;
    if (at.atMs > this.doubtUntilMs) return true;
    this.doubtUntilMs = Math.max(this.doubtUntilMs, stored.expiresAtMs);
    return false;
  }

  holds(): readonly CapturedHold[] {
    return this.held === undefined ? this.lapsed : [...this.lapsed, this.held.hold];
  }

  begin(attempt: Attempt, how: { isCertain: boolean; guard: Guard; isPartial?: boolean }): void {
    const { at, value, stored, isInTransaction } = attempt;
    const hold: CapturedHold = {
      begun: at,
      isPartial: how.isPartial === true,
      isInTransaction,
      value,
      isCertain: how.isCertain,
      unknownSender: undefined,
      expiresMs: stored.expiresAtMs,
      releasedMs: Infinity,
      seen: at,
      passedOn: undefined,
      leftMs: Infinity,
      askedAgainMs: Infinity,
      hasTtl: stored.expiresAtMs !== Infinity,
      ttlMs: stored.expiresAtMs - at.atMs,
      shortened: undefined,
      reader: undefined,
      query: undefined,
      removedMs: Infinity,
      rivals: [],
      suspect: undefined,
      lateCommands: [],
    };
    // A thread that takes a reentrant lock again under its own id is no rival of its earlier hold. NX is not reentrant,
    // so there an equal value may be a constant, or the name of a host with many callers.
    const mayReenter = how.guard !== "server";
    const isOwnId = isId(value) && (mayReenter || this.record.onlyValue === false);
    const isAgain = (old: CapturedHold): boolean =>
      isOwnId && old.value === value && old.begun.client === at.client;
    if (!hold.isPartial) this.noteAsking(value, at);
    for (const old of this.lapsed.filter(isAgain)) this.#drop(old);
    for (const old of this.lapsed) {
      const isSelf = mayReenter && isOwnId && old.value === value && hostOf(old.begun) === hostOf(at);
      if (!isSelf && old.rivals.length < RIVALS_MAX) old.rivals.push(hold);
    }
    this.forcedUnlocks.noteGrant(at);
    this.held = { hold, stored: withoutLargeContent(stored, value) };
    this.record.hasOwnerFields ||= stored.fields?.has(value) === true;
    this.record.begunCount += 1;
    if (hold.isPartial) this.record.partialCount += 1;
    if (how.guard !== "none") this.record.conditionalCount += 1;
    if (how.isCertain) this.setKnown();
  }

  /** The holder renews or releases in time. */
  changeByHolder(use: Use): void {
    if (this.held === undefined) return;
    const { hold, stored } = this.held;
    const change = capturedChangeOf(use, hold, "own");
    const isCompared = isAtomic(change.check);
    // A sorted set may keep other members, but the holder's checked delete ends the hold all the same.
    const isRemoved = use.acts.has("delete") && isCompared && stored.fields === undefined;
    const after = isRemoved ? undefined : replay(use, stored);
    const successor = change.check === "value" && writes(use) ? successorOf(hold, after) : undefined;
    if (successor !== undefined) return this.#handOver(use, hold, successor);
    if (after?.expiresAtMs !== stored.expiresAtMs) this.#countChange(use, hold, change);
    this.#countHabits(hold, { change, isRelease: after === undefined });
    // A client sets the first expiry only if its SETNX has succeeded.
    const completesAcquire = !hold.hasTtl && after !== undefined && use.at.client === hold.begun.client;
    if (isCompared || completesAcquire) {
      hold.isCertain = true;
      this.setKnown();
    }
    if (isCompared) use.script?.effects.add(after === undefined ? "release" : "renewal");
    hold.seen = use.at;
    if (after !== undefined) return this.prolong(use, after);
    // A script that compared another id has only shown that the replay had the wrong holder.
    const hasId = change.check === "value" || (isCompared && use.claims.some(isId));
    if (!hasId) this.forcedUnlocks.noteRemoval(hold, use.at);
    this.release(use);
  }

  /** The holder gives the key to the next caller in its process. That ends one hold, and begins another. */
  #handOver(use: Use, hold: CapturedHold, stored: StoredKey): void {
    const { at } = use;
    this.#countChange(use, hold, { at, did: "removed", whose: "own", check: "value" });
    use.script?.effects.add("renewal");
    hold.isCertain = true;
    this.release(use);
    const attempt = { at, value: kept(stored.value), stored, isInTransaction: false };
    this.begin(attempt, { isCertain: true, guard: "script" });
  }

  /** A host that has not asked for the lock deletes the key. The holder may have passed the lock to it. */
  notePassedOn(hold: CapturedHold, at: CapturedLine): void {
    const { record } = this;
    record.passedOnDurations.add(at.atMs - hold.begun.atMs);
    record.firstPassedOn ??= at;
    this.lastPassedOn = at;
    for (const lapsed of this.lapsed) lapsed.suspect ??= at;
    if (!record.isNamed) return;
    if (hold.hasTtl) record.ttls.add(hold.ttlMs);
    this.#noteMargin(hold, at);
  }

  #countChange({ at, request }: Use, hold: CapturedHold, change: CapturedChange): void {
    const { record } = this;
    const { did, check } = change;
    if (hold.hasTtl || did === "removed") count(record.ownChanges, `${did} ${check}`, change);
    else if (lacksTtl(hold) && !(hold.isInTransaction && request.isInTransaction))
      count(record.withoutTtl, "at-first", hold.begun);
    // The value of a partial hold is only a guess, and the count of a rate limit may equal an argument by chance.
    const isOwnerValue = !hold.isPartial && (did === "removed" || !isCount(hold.value));
    if (check === "value" && isOwnerValue) record.isOwnerCompared = true;
    if (check === "value" && did !== "removed" && isId(hold.value)) record.renewalCount += 1;
    hold.leftMs = Math.min(hold.leftMs, Math.max(0, hold.expiresMs - at.atMs));
    this.#noteMargin(hold, at);
  }

  /** Counts what the holder did just before its change: whether it read the key, or shortened its expiry. */
  #countHabits(
    hold: CapturedHold,
    { change, isRelease }: { change: CapturedChange; isRelease: boolean },
  ): void {
    const { releases } = this.record;
    if (hold.reader !== undefined) this.record.readCount -= 1;
    // A release that compares the owner needs no GET. So a GET on another connection was probably a waiter's.
    const isOwnRead = change.check === "get" || hold.reader === change.at.client;
    if (isOwnRead && isRelease) releases.afterRead += 1;
    if (hold.shortened !== undefined) releases.afterShortening += 1;
    hold.reader = undefined;
  }

  #noteMargin({ hasTtl, expiresMs, begun, ttlMs }: CapturedHold, at: CapturedLine): void {
    if (!hasTtl) return;
    const { record } = this;
    const leftMs = Math.max(0, expiresMs - at.atMs);
    if (leftMs < (1 - TIGHT_SHARE) * ttlMs) record.tightCount += 1;
    if (record.closest === undefined || leftMs / ttlMs < record.closest.leftMs / record.closest.ttlMs)
      record.closest = { at, begun, ttlMs, leftMs };
  }

  prolong(use: Use, after: StoredKey | undefined): void {
    const { at, acts } = use;
    if (this.held === undefined || after === undefined) return;
    const { hold, stored } = this.held;
    const ttlMs = after.expiresAtMs - at.atMs;
    // Some locks write a new value with each renewal.
    if (
      writes(use) &&
      after.fields === undefined &&
      after.collection === undefined &&
      after.label === undefined
    )
      this.#passOn(hold, kept(after.value), at);
    this.held.stored = withoutLargeContent(after, hold.value);
    if (after.expiresAtMs === stored.expiresAtMs) return;
    const isShorter = hold.hasTtl && after.expiresAtMs < stored.expiresAtMs - STAMP_LAG_MS;
    // A plain SET stores the result of an idempotent request, and releases nothing.
    const isResult = writes(use) && !acts.has("read") && !isRewrite(use);
    hold.shortened = isShorter && !isResult ? { atMs: at.atMs, ttlMs: hold.ttlMs } : undefined;
    hold.ttlMs = ttlMs;
    hold.expiresMs = after.expiresAtMs;
    hold.hasTtl = true;
  }

  /** Other servers know the new value as an attempt of its own, so it is a new vote. */
  #passOn(hold: CapturedHold, value: string, at: CapturedLine): void {
    if (value === hold.value) return;
    this.votes?.addHold(hold, "released", at.atMs);
    hold.value = value;
    hold.passedOn = at;
  }

  release({ at }: Use): void {
    if (this.held === undefined) return;
    const { hold } = this.held;
    const { begun, isCertain, isPartial } = hold;
    const { durations, ttls, releases, withoutTtl } = this.record;
    const isSameConnection = at.client === begun.client;
    hold.releasedMs = at.atMs;
    if (hold.query !== undefined) hold.query.precedesRelease = true;
    hold.seen = at;
    this.votes?.addHold(hold, "released", at.atMs);
    if (!isPartial) durations.add(at.atMs - begun.atMs);
    if (hold.hasTtl) ttls.add(hold.ttlMs);
    if (lacksTtl(hold) && (isCertain || isSameConnection)) count(withoutTtl, "for-ever", begun);
    if (isCertain || isSameConnection) releases[isSameConnection ? "sameConnection" : "otherConnection"] += 1;
    if (this.released.push({ value: hold.value }) > RIVALS_MAX) this.released.shift();
    this.clear();
  }

  lapse(hold: CapturedHold): void {
    this.clear();
    // An unknown command may have renewed or released the key, so its holder cannot be called late.
    if (hold.unknownSender !== undefined) return this.#giveUp(hold);
    if (this.lapsed.push(hold) > LAPSED_MAX) this.#drop(this.lapsed[0] ?? hold);
  }

  /** A holder was seen after the end of its hold. */
  noteLateCommand(actor: Actor & { readonly isDoubtful?: boolean }, use: Use, act: LateCommand["act"]): void {
    const { hold, basis } = actor;
    const at = basis === "count" || basis === "surplus" ? (hold.suspect ?? use.at) : use.at;
    const rivalCount = hold.rivals.length;
    const known = hold.lateCommands.find(
      (one) => one.act === act && hadRival(one) === hadRival({ rivalCount }),
    );
    // A lock that keeps its connection would have sent both releases on that of the late holder.
    const isOtherCaller =
      basis === "count" && this.record.releases.otherConnection === 0 && use.at.client !== hold.begun.client;
    const isDoubtful = actor.isDoubtful === true || isOtherCaller || hasOtherExplanation(this, actor, use);
    if (known !== undefined) known.repeated = at;
    else if (hold.lateCommands.length < LATE_COMMANDS_MAX)
      hold.lateCommands.push({ at, last: use.at, act, basis, rivalCount, isDoubtful });
    if (act !== "release" && (typeof act !== "object" || act.role !== "release")) return;
    this.released.push({ value: hold.value });
    this.#drop(hold);
  }

  #drop(hold: CapturedHold): void {
    this.lapsed = this.lapsed.filter((one) => one !== hold);
    this.#settle(hold);
  }

  /** Counts a hold that has lapsed, once its holder can send nothing more. */
  #settle(hold: CapturedHold): void {
    const { late, ttls, unexplained, shortenedDurations, shortenedTtls } = this.record;
    const { begun, shortened, lateCommands, isCertain, removedMs } = hold;
    this.votes?.addHold(
      hold,
      removedMs === Infinity ? "expired" : "removed",
      Math.min(removedMs, hold.expiresMs),
    );
    if (lateCommands.some(({ act }) => typeof act !== "object" || act.role !== "acquire")) {
      const list = lateCommands.some(hadRival) ? late.withRival : late.alone;
      if (list.length < LATE_HOLDS_MAX) list.push(hold);
      else late.unlistedCount += 1;
    } else if (shortened !== undefined) {
      count(unexplained, "shortened", begun);
      shortenedDurations.add(shortened.atMs - begun.atMs);
      shortenedTtls.before.add(shortened.ttlMs);
      shortenedTtls.after.add(hold.ttlMs);
    } else if (isCertain && removedMs === Infinity) {
      count(unexplained, "expired", begun);
      ttls.add(hold.ttlMs);
    } else if (!isCertain) this.record.begunCount -= 1;
  }

  /** The key that the replay has is not on the server. Its acquire was refused, or the server has lost it. */
  discard({ at }: Use): void {
    if (this.held === undefined) return;
    const { hold, stored } = this.held;
    const { record } = this;
    if (!hold.isCertain) {
      record.begunCount -= 1;
      this.refuse({ at: hold.begun, value: hold.value, stored, isInTransaction: false, isInDoubt: true });
    } else if (stored.expiresAtMs - at.atMs < STAMP_LAG_MS) return this.lapse(hold);
    else {
      count(record.unexplained, "contradiction", at);
      // The key had gone before this command.
      this.votes?.addHold(hold, "lost", Math.max(hold.seen.atMs, at.atMs - STAMP_LAG_MS));
    }
    this.clear();
  }

  refuse(attempt: Attempt): void {
    this.record.refusedCount += 1;
    if (this.refused.push(attempt) > REFUSED_MAX) this.refused.shift();
  }

  clear(): void {
    this.held = undefined;
  }

  isKnown({ atMs }: CapturedLine): boolean {
    return this.seenFromMs === undefined && atMs > this.doubtUntilMs;
  }

  setKnown(): void {
    this.seenFromMs = undefined;
    this.doubtUntilMs = -Infinity;
  }
}

/** What the step would store if the key were free. */
export function attemptOf(use: Use): Attempt | undefined {
  const stored = replay(use, undefined);
  if (stored === undefined) return undefined;
  const value = ownerOf(stored, use);
  return {
    at: use.at,
    value,
    stored: withoutLargeContent(stored, value),
    isInTransaction: use.request.isInTransaction,
  };
}

/** What the step does to the key of this hold, and after which check. */
export function capturedChangeOf(use: Use, hold: CapturedHold, whose: Change["whose"]): CapturedChange {
  const { at, acts, claims, script } = use;
  const did = acts.has("delete") ? "removed" : writes(use) ? "replaced" : "extended";
  if (hold.unknownSender === hostOf(at)) return { at, did, whose, check: "unknown" };
  if (script?.ignoresOwner === true) return { at, did, whose, check: "none" };
  // A capture names no process, so the reader of traffic cannot know whose a separate read was.
  const priorRead = { ...(hold.reader !== undefined && { read: "separately" as const }), ...use.priorRead };
  const mayCompare = claims.length > 0 || operandOf(use) !== undefined;
  const presentsValue = mayCompare && namedBy(wordsOf(use), [hold]).length > 0;
  return { at, did, whose, check: checkOf(did, priorRead, presentsValue ? "value" : undefined) };
}

/** The key after a write, if it has a new owner. A renewal may change the value too, but keeps the token in it. */
function successorOf({ value }: CapturedHold, after: StoredKey | undefined): StoredKey | undefined {
  const isString = after !== undefined && (after.fields ?? after.collection ?? after.label) === undefined;
  return isString && isNewToken(value, after.value) ? after : undefined;
}

const lacksTtl = ({ hasTtl, unknownSender }: CapturedHold): boolean => !hasTtl && unknownSender === undefined;

const hadRival = ({ rivalCount }: Pick<LateCommand, "rivalCount">): boolean => rivalCount > 0;

/** The key without a long value or many members, which no lock has. */
function withoutLargeContent(stored: StoredKey, value: string): StoredKey {
  const { expiresAtMs, fields, collection, label } = stored;
  const size = fields?.size ?? collection?.items.length ?? 0;
  if (size === 0 || size > MEMBERS_MAX) return label === undefined ? { value, expiresAtMs } : stored;
  if (collection !== undefined)
    return { value, expiresAtMs, collection: { ...collection, items: collection.items.map(kept) } };
  return {
    value,
    expiresAtMs,
    fields: new Map([...(fields ?? [])].map(([name, text]) => [kept(name), kept(text)])),
  };
}
