/**
 * Works out which owner value belongs to which grant, for a lock that does not report it. No other file guesses an
 * owner.
 *
 * Usually that is easy. If W1 stored only the value `a` during its acquire, then `a` is the owner value of that grant.
 * It is harder if the call made several attempts, if two callers of one process asked at once, or if the history does
 * not record who sent a command. There are then several candidates, and rules narrow them down. If the rules do not
 * decide, the owner stays unknown.
 */
import { groupBy } from "../../model/group-by.ts";
import { acquiresOf, type Call, callsOf } from "./calls.ts";
import {
  type EventOf,
  type HistoryEvent,
  type HoldId,
  isDetail,
  type WorkerId,
} from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { KeyLife } from "../keys/key-life.ts";
import { keyLives, livesOf } from "../keys/key-lives.ts";
import { EXPIRY_PRECISION_MS, sendersOf, writesOf } from "../keys/natural-expiry.ts";
import type { SpanMs } from "../moment.ts";
import { linkOutages, workerPauses } from "../outages.ts";

type AcquireGranted = EventOf<"acquire-granted">;

interface Search {
  readonly history: History;
  readonly grant: AcquireGranted;
  readonly invokedMs: number;
  /** The owners that are known so far. */
  readonly owners: ReadonlyMap<HoldId, string>;
}

/** The keys of one value that existed during the call. */
type Candidate = readonly KeyLife[];
type Rule = (keys: Candidate, search: Search) => boolean;

/** The owner value of a grant that wrote no key. */
export const noKeyOf = (hold: HoldId): string => `no key of ${hold}`;

/** The owner values of all holds, reported or inferred. */
export function inferOwners(history: History): ReadonlyMap<HoldId, string> {
  const grants = eventsOf(history, "acquire-granted");
  const invocations = new Map(callsOf(history).map(({ id, invoked }) => [id, invoked.atMs]));
  const observed = new Set(eventsOf(history, "key-set").map(({ resource }) => resource));
  const owners = new Map(grants.flatMap(({ hold, value }) => (value === undefined ? [] : [[hold, value]])));
  // Once a value is assigned to one hold, it is a worse candidate for the others. So the passes repeat until one
  // assigns nothing, and the certain owners are assigned before any are guessed.
  const assign = (find: typeof ownerOf): void => {
    for (let knownCount = -1; owners.size > knownCount; ) {
      knownCount = owners.size;
      for (const grant of grants.filter(
        ({ hold, resource }) => !owners.has(hold) && observed.has(resource),
      )) {
        const value = find({ history, grant, invokedMs: invocations.get(grant.call) ?? 0, owners });
        if (value !== undefined) owners.set(grant.hold, value);
      }
    }
  };
  assign(certainOwnerOf);
  assign(ownerOf);
  return owners;
}

const keysFor = (search: Search): readonly KeyLife[] =>
  keyLives(search.history).filter((key) => mayBelongTo(key, search));

/** Applies the rules in order. A rule that would remove every candidate is skipped. */
function narrow(keys: readonly KeyLife[], rules: readonly Rule[], search: Search): readonly Candidate[] {
  return rules.reduce<readonly Candidate[]>(
    (candidates, rule) => {
      const kept = candidates.filter((candidate) => rule(candidate, search));
      return kept.length > 0 ? kept : candidates;
    },
    [...groupBy(keys, ({ value }) => value).values()],
  );
}

function certainOwnerOf(search: Search): string | undefined {
  const [only, other] = narrow(keysFor(search), [wasSetInCall], search);
  return only !== undefined && other === undefined && wasSetInCall(only, search) ? only[0]?.value : undefined;
}

function ownerOf(search: Search): string | undefined {
  const { history, grant } = search;
  const keys = keysFor(search);
  if (keys.length === 0) return mayHaveMissedKeys(search) ? undefined : noKeyOf(grant.hold);
  // A key that a restart recovered has no sender, so one key with a sender is enough to show that senders were
  // recorded.
  const isSenderKnown = keys.some((key) => sendersOf(history, key).length > 0);
  const rules = [
    ...CERTAIN_RULES,
    ...(isSenderKnown ? [] : [wasSetWhileRunning]),
    ...(isSenderKnown || !wasDelayed(search) ? [livesAtGrant] : []),
  ];
  const left = narrow(keys, rules, search);
  // If senders are known and no second caller competes, all remaining candidates are attempts of this call. The call
  // succeeded, so its last attempt is the one that was granted.
  const isDecided =
    left.length === 1 || (isSenderKnown && (!hasSecondCaller(search) || haveExpired(left, grant)));
  return isDecided ? lastAttempt(left.flat()) : undefined;
}

/** Whether all candidates had expired before the grant. It then makes no difference which caller had which key. */
const haveExpired = (candidates: readonly Candidate[], grant: AcquireGranted): boolean =>
  candidates.flat().every(({ end, toMs }) => end.kind === "expired" && toMs <= grant.atMs);

/**
 * The value of the last attempt. Time alone does not show it: a delayed attempt can reach node A after the next attempt
 * has reached node B. But each node gets the attempts in order, so the last one is followed by no other on any node.
 */
function lastAttempt(keys: readonly KeyLife[]): string | undefined {
  const latestFirst = keys.toSorted((one, other) => (other.seqs[0] ?? 0) - (one.seqs[0] ?? 0));
  const isFollowed = ({ value }: KeyLife): boolean =>
    keys.some(
      (key) => key.value === value && latestFirst.find(({ node }) => node === key.node)?.value !== value,
    );
  return (latestFirst.find((key) => !isFollowed(key)) ?? latestFirst[0])?.value;
}

/**
 * Whether the key may be this grant's. It need not have been set during the call, because a re-entrant lock may grant
 * again on a key that the worker already has.
 */
function mayBelongTo(key: KeyLife, search: Search): boolean {
  const { history, grant, invokedMs, owners } = search;
  const uncertaintyMs = history.header.nodeStampUncertaintyMs;
  if (key.resource !== grant.resource || key.fromMs > grant.atMs + uncertaintyMs) return false;
  if (key.toMs < invokedMs - uncertaintyMs) return false;
  const known = sendersOf(history, key);
  if (known.length > 0) return known.includes(grant.worker);
  return (
    wasSetInCall([key], search) ||
    eventsOf(history, "acquire-granted").some(
      ({ worker, hold }) => worker === grant.worker && owners.get(hold) === key.value,
    )
  );
}

/** An observer can miss a real node's last commands before a crash, and its first ones after a restart. */
function mayHaveMissedKeys({ history, grant, invokedMs }: Search): boolean {
  const { nodeStampUncertaintyMs, schedulingGraceMs } = history.header;
  return (
    nodeStampUncertaintyMs > 0 &&
    eventsAmong(history, ["node-down", "node-up"]).some(
      ({ atMs }) => atMs >= invokedMs - schedulingGraceMs && atMs <= grant.atMs + schedulingGraceMs,
    )
  );
}

const wasSetInCall: Rule = (keys, { history, grant, invokedMs }) => {
  const uncertaintyMs = history.header.nodeStampUncertaintyMs;
  return keys
    .flatMap((key) => writesOf(history, key))
    .some(
      (write) =>
        write.kind === "key-set" &&
        write.cause === "command" &&
        write.atMs >= invokedMs - uncertaintyMs &&
        write.atMs <= grant.atMs + uncertaintyMs,
    );
};

const hasQuorum: Rule = (keys, { history }) =>
  new Set(keys.map(({ node }) => node)).size >= history.header.quorum;

const isDeletedByOwner = ({ end, value }: KeyLife): boolean =>
  end.kind === "deleted" && end.claimedValue === value;

const wasNotUndone: Rule = (keys, { grant }) =>
  keys.some((key) => !isDeletedByOwner(key) || key.toMs > grant.atMs);

const isUnclaimed: Rule = ([key], { owners }) => ![...owners.values()].includes(key?.value ?? "");

/**
 * Whether the deletes fit this hold. If the key's owner deleted it after the grant, this hold's release must have begun
 * first.
 */
const fitsRelease: Rule = (keys, { history, grant }) => {
  const { nodeStampUncertaintyMs } = history.header;
  const releasedMs = releaseOf(history, grant)?.invoked.atMs ?? Infinity;
  return keys
    .filter((key) => isDeletedByOwner(key) && key.toMs > grant.atMs)
    .every(({ toMs }) => toMs >= releasedMs - nodeStampUncertaintyMs);
};

const CERTAIN_RULES = [wasSetInCall, wasNotUndone, isUnclaimed, hasQuorum, fitsRelease];

const wasSetWhileRunning: Rule = (keys, { history, grant }) =>
  keys.some(
    (key) =>
      !workerPauses(history).some(
        ({ worker, fromMs, toMs }) =>
          worker === grant.worker && fromMs + history.header.nodeTimeoutMs < key.fromMs && key.fromMs < toMs,
      ),
  );

const livesAtGrant: Rule = (keys, { grant }) => keys.some(({ toMs }) => toMs > grant.atMs);

function releaseOf(history: History, { hold }: AcquireGranted): Call | undefined {
  return callsOf(history).find((call) => call.kind === "release" && call.hold === hold);
}

/**
 * Whether a pause or a link fault hit the worker during the call. Such a call may return after its own keys have
 * expired. The keys that are alive at its return may then be a rival's.
 */
function wasDelayed({ history, grant, invokedMs }: Search): boolean {
  return [
    ...workerPauses(history).filter(({ worker }) => worker === grant.worker),
    ...linkOutages(history).filter(({ workers }) => workers.includes(grant.worker)),
  ].some(({ fromMs, toMs }) => fromMs <= grant.atMs && toMs >= invokedMs);
}

/** Whether another successful acquire of the same process overlapped this one and still has no owner. */
function hasSecondCaller({ history, grant, invokedMs, owners }: Search): boolean {
  return eventsOf(history, "acquire-granted").some(
    (other) =>
      other !== grant &&
      other.worker === grant.worker &&
      !owners.has(other.hold) &&
      other.atMs >= invokedMs &&
      callsOf(history).some(({ id, invoked }) => id === other.call && invoked.atMs <= grant.atMs),
  );
}

/** The workers whose acquire could have reached the node when a key without a recorded sender appeared. */
export function callersAt(
  history: History,
  key: KeyLife,
  wasCutOff: (history: History, worker: WorkerId, span: SpanMs & Pick<KeyLife, "node">) => boolean,
): readonly WorkerId[] {
  const { nodeTimeoutMs, schedulingGraceMs, nodeStampUncertaintyMs } = history.header;
  const calls = acquiresOf(history).filter(
    ({ worker, resource, invoked, returned }) =>
      resource === key.resource &&
      invoked.atMs <= key.fromMs + nodeStampUncertaintyMs &&
      (key.fromMs <= (returned?.moment.atMs ?? Infinity) + nodeTimeoutMs + schedulingGraceMs ||
        wasCutOff(history, worker, { node: key.node, fromMs: invoked.atMs, toMs: key.fromMs })),
  );
  return [...new Set(calls.map(({ worker }) => worker))];
}

type SectionOwner = Pick<AcquireGranted, "worker" | "resource">;

/**
 * Whether the instance behind a service's section may have owned this key.
 * @param sharers the sections that were matched to the key's value.
 */
export function mayHaveKey(
  history: History,
  { key, sharers }: { readonly key: KeyLife; readonly sharers: readonly SectionOwner[] },
  { worker, resource }: SectionOwner,
): boolean {
  const senders = sendersOf(history, key);
  return senders.length > 0
    ? senders.includes(worker) || sharers.some((one) => one.worker === worker)
    : !sharers.some((one) => one.resource === resource && one.worker !== worker);
}

/**
 * Whether the key can be trusted to be the lock of this resource. If its sender was not recorded, the section was
 * matched to the key by time alone. The key's name must then contain the resource, or it may belong to a different
 * lock.
 */
export const isKeyFor = (history: History, key: KeyLife, resource: string): boolean =>
  sendersOf(history, key).length > 0 || key.resource.includes(resource);

// The rest of this file handles locks that rewrite their value when they renew, for example from
// `9f2c41d7:1790000000988` to `9f2c41d7:1790000001321`. Both values must count as one owner, or each renewal would look
// like a new holder.

/** The events, with each rewritten value replaced by the first one of its lease. */
export function withStableOwners(history: History): readonly HistoryEvent[] {
  const owners = new Map<string, string>();
  const stable = (value: string): string => owners.get(value) ?? value;
  const swaps = new Set<number>();
  const rewrites = new Set(
    keyLives(history).flatMap(({ seqs, end }) => seqs.slice(1, end.kind === "overwritten" ? -1 : undefined)),
  );
  for (const { old, next } of successions(history)) {
    if (isRenewal(history, old, next)) owners.set(next.value, stable(old.value));
    if (stable(next.value) !== stable(old.value) || !isAdjacent(old, next)) continue;
    const [seq = 0] = next.seqs;
    const before = eventBefore(history, seq);
    rewrites.add(seq);
    if (before?.kind === "key-deleted" && before.node === old.node && before.value === old.value)
      swaps.add(before.seq);
  }
  const events = history.events
    .filter(({ seq }) => !swaps.has(seq))
    .map((event) => (rewrites.has(event.seq) ? asExtension(history, event) : event));
  // Most locks never rewrite a value, and copying every event is slow.
  if (owners.size === 0 && swaps.size === 0) return events;
  return events.map((event, seq) => ({
    ...event,
    seq,
    ...("value" in event && { value: stable(event.value) }),
    ...("claimedValue" in event && { claimedValue: stable(event.claimedValue) }),
  }));
}

/**
 * The event before this one, skipping details such as `command-run`. Each command is recorded before its effects, so such events
 * can lie between two changes of a key.
 */
function eventBefore({ events }: History, seq: number): HistoryEvent | undefined {
  let before = seq - 1;
  while (isDetail(events[before]?.kind ?? "run-ended")) before -= 1;
  return events[before];
}

/**
 * Some locks extend with SET instead of PEXPIRE. If a `key-set` falls within an extension, it becomes a `key-raised`.
 */
function asExtension(history: History, event: HistoryEvent): HistoryEvent {
  if (event.kind !== "key-set" || event.expiresInMs === null) return event;
  const { seq, atMs, node, resource, value, expiresInMs, by, owner = by?.worker } = event;
  return openExtension(history, atMs, owner) !== undefined
    ? {
        kind: "key-raised",
        seq,
        atMs,
        node,
        resource,
        value,
        claimedValue: value,
        expiresInMs,
        ...(by && { by }),
      }
    : event;
}

function openExtension(history: History, atMs: number, sender: string | undefined): Call | undefined {
  return callsOf(history).find(
    ({ kind, worker, invoked, returned }) =>
      kind === "extend" &&
      (sender === undefined || worker === sender) &&
      invoked.atMs <= atMs &&
      atMs <= (returned?.moment.atMs ?? Infinity),
  );
}

/** Each value of a key with the one before it, in order of time. */
function successions(history: History): readonly { readonly old: KeyLife; readonly next: KeyLife }[] {
  return [...groupBy(keyLives(history), ({ node, resource }) => `${node} ${resource}`).values()]
    .flatMap((lives) => lives.slice(1).map((next, at) => ({ old: lives[at] ?? next, next })))
    .filter(({ old, next }) => old.value !== next.value)
    .sort((left, right) => left.next.fromMs - right.next.fromMs);
}

/** A JSON object with a string of at least 16 characters, one of which is a digit. */
const JSON_WITH_LONG_ID = /^\{.*"(?=[^",]*\d)[^",]{16,}"/s;

function isRenewal(history: History, old: KeyLife, next: KeyLife): boolean {
  const [oldSender] = sendersOf(history, old);
  const [sender] = sendersOf(history, next);
  if (oldSender !== undefined && sender !== undefined && oldSender !== sender) return false;
  // A key without an expiry may hold its deadline in its value. If it is replaced about one TTL after its last write,
  // that is a takeover by a new holder and not a renewal.
  const write = writesOf(history, old).at(-1);
  if (write?.expiresInMs === null && next.fromMs - write.atMs >= 0.9 * history.header.ttlMs) return false;
  if (old.end.kind === "deleted") return old.end.claimedValue === old.value && isSwap(history, old, next);
  if (old.end.kind.startsWith("expired") && sender !== undefined && isSwap(history, old, next)) return true;
  const words = wordsOf(old.value);
  if (words !== wordsOf(next.value)) return false;
  if (old.end.kind === "overwritten") return sender !== undefined || words !== "";
  // The old key ended before the new one was set. Equal words prove too little here, because `host:1` and `host:2` are
  // two owners. So this is a renewal only if both values are JSON with the same strings, and one string is a long id.
  return JSON_WITH_LONG_ID.test(old.value) && textsOf(old.value) === textsOf(next.value);
}

/**
 * Whether an extension replaced the old value with the new one.
 *
 * A script that compares and replaces a value is recorded as a delete and a set. A late undo followed by the next
 * attempt is recorded in the same way. The difference is that the script runs during an extension, and brings a value
 * that no node had before.
 */
function isSwap(history: History, old: KeyLife, next: KeyLife): boolean {
  const call = openExtension(history, next.fromMs, sendersOf(history, next)[0]);
  return (
    call !== undefined &&
    isAdjacent(old, next) &&
    !mayBeAcquired(history, next, call) &&
    livesOf(history, old.value).some(({ fromMs }) => fromMs <= call.invoked.atMs) &&
    livesOf(history, next.value).every(({ fromMs }) => fromMs >= call.invoked.atMs)
  );
}

/** Whether another caller of the process was waiting, and the key may be its own instead of the extension's. */
function mayBeAcquired(history: History, key: KeyLife, extension: Call): boolean {
  const [write] = writesOf(history, key);
  const before = eventBefore(history, write?.seq ?? 0);
  const isOneStep = write?.by && before?.kind === "key-deleted" && before.by?.step === write.by.step;
  if (isOneStep) return false;
  const hasExtensionFailed = extension.returned?.code !== undefined;
  if (write?.by?.condition !== "NX" && !hasExtensionFailed) return false;
  return acquiresOf(history).some(
    ({ worker, resource, invoked, returned }) =>
      worker === extension.worker &&
      resource === key.resource &&
      invoked.atMs <= key.fromMs &&
      key.fromMs <= (returned?.moment.atMs ?? Infinity),
  );
}

/** Redis keeps a key for up to a millisecond after its expiry. */
const isAdjacent = (old: KeyLife, next: KeyLife): boolean => next.fromMs - old.toMs <= EXPIRY_PRECISION_MS;

/**
 * Whether two values differ only in their numbers and dates. A process that replaces its value in this way has renewed
 * its lease. Otherwise it may have handed the key to another of its callers.
 */
export const hasSameOwner = (old: string, next: string): boolean =>
  wordsOf(old) !== "" && wordsOf(old) === wordsOf(next);

/**
 * The words of a value, without its numbers and dates. They are sorted, because a Lua script may encode the fields of a
 * table in any order.
 */
function wordsOf(value: string): string {
  const words = value.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z?/g, "").match(/[a-z\d]+/gi) ?? [];
  return words
    .filter((word) => !/^\d+$/.test(word))
    .sort()
    .join();
}

const textsOf = (json: string): string => (json.match(/"[^"]*"/g) ?? []).sort().join();
