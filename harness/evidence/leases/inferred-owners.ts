/**
 * Infers owners where the recorded senders do not decide: in stored histories, for unknown senders, and for two callers
 * in one process. No other file guesses an owner.
 *
 * The owner value of a grant is the one that its worker set during the call. If there are several, the candidates are
 * narrowed until one is left, or else the owner is unknown.
 */
import { groupBy } from "../../model/group-by.ts";
import { acquiresOf, type Call, callsOf } from "./calls.ts";
import type { EventOf, HistoryEvent, HoldId, WorkerId } from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { KeyLife } from "../keys/key-life.ts";
import { keyLives, livesOf } from "../keys/key-lives.ts";
import { EXPIRY_PRECISION_MS, sendersOf, writesOf } from "../keys/natural-expiry.ts";
import type { SpanMs } from "../moment.ts";
import { linkOutages, workerPauses } from "../outages.ts";

type Grant = EventOf<"acquire-granted">;

interface Search {
  readonly history: History;
  readonly grant: Grant;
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
  // Each pass can remove a candidate from the holds that are still open, so the certain owners come first.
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

/** Applies each rule that leaves a candidate. */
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
  // A key that a restart recovered has no sender.
  const isSenderKnown = keys.some((key) => sendersOf(history, key).length > 0);
  const rules = [
    ...CERTAIN_RULES,
    ...(isSenderKnown ? [] : [wasSetWhileRunning]),
    ...(isSenderKnown || !wasDelayed(search) ? [livesAtGrant] : []),
  ];
  const left = narrow(keys, rules, search);
  // All that remain are the worker's own attempts, and its last one succeeded.
  const isDecided =
    left.length === 1 || (isSenderKnown && (!hasSecondCaller(search) || haveExpired(left, grant)));
  return isDecided ? lastAttempt(left.flat()) : undefined;
}

/** Then it makes no difference which caller had which key. */
const haveExpired = (candidates: readonly Candidate[], grant: Grant): boolean =>
  candidates.flat().every(({ end, toMs }) => end.kind === "expired" && toMs <= grant.atMs);

/** A delayed attempt can reach one node after its successor reached another, but each node sees them in order. */
function lastAttempt(keys: readonly KeyLife[]): string | undefined {
  const latestFirst = keys.toSorted((one, other) => (other.seqs[0] ?? 0) - (one.seqs[0] ?? 0));
  const isFollowed = ({ value }: KeyLife): boolean =>
    keys.some(
      (key) => key.value === value && latestFirst.find(({ node }) => node === key.node)?.value !== value,
    );
  return (latestFirst.find((key) => !isFollowed(key)) ?? latestFirst[0])?.value;
}

/** A re-entrant lock may grant again without a write. */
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

/** Its owner's deletes, if there are any, came after this hold's release began. */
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

function releaseOf(history: History, { hold }: Grant): Call | undefined {
  return callsOf(history).find((call) => call.kind === "release" && call.hold === hold);
}

/** A delayed call may return when its own keys have expired and a rival's are alive. */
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

type Entrant = Pick<Grant, "worker" | "resource">;

/** Whether a service's section may have had the key. @param sharers the sections that were matched to its value. */
export function mayHaveKey(
  history: History,
  { key, sharers }: { readonly key: KeyLife; readonly sharers: readonly Entrant[] },
  { worker, resource }: Entrant,
): boolean {
  const senders = sendersOf(history, key);
  return senders.length > 0
    ? senders.includes(worker) || sharers.some((one) => one.worker === worker)
    : !sharers.some((one) => one.resource === resource && one.worker !== worker);
}

/** Without a sender, a section was matched to its key by time, and one with another name may be a different lock. */
export const isKeyFor = (history: History, key: KeyLife, resource: string): boolean =>
  sendersOf(history, key).length > 0 || key.resource.includes(resource);

// Renewals that rewrite the value, as from `9f2c41d7:1790000000988` to `9f2c41d7:1790000001321`, keep one owner.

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
  return history.events
    .filter(({ seq }) => !swaps.has(seq))
    .map((event) => (rewrites.has(event.seq) ? asExtension(history, event) : event))
    .map((event, seq) => ({
      ...event,
      seq,
      ...("value" in event && { value: stable(event.value) }),
      ...("claimedValue" in event && { claimedValue: stable(event.claimedValue) }),
    }));
}

/** A command is recorded before its effects, so the previous effect lies before the commands. */
function eventBefore({ events }: History, seq: number): HistoryEvent | undefined {
  let before = seq - 1;
  while (events[before]?.kind === "command-run") before -= 1;
  return events[before];
}

/** An extension that sets its live key again does what PEXPIRE does. */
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
      worker === (sender ?? worker) &&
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

function isRenewal(history: History, old: KeyLife, next: KeyLife): boolean {
  const [[before], [sender]] = [sendersOf(history, old), sendersOf(history, next)];
  if (before !== undefined && sender !== undefined && before !== sender) return false;
  // A key without expiry may hold its deadline in its value, and be taken over after it.
  const write = writesOf(history, old).at(-1);
  if (write?.expiresInMs === null && next.fromMs - write.atMs >= 0.9 * history.header.ttlMs) return false;
  if (old.end.kind === "deleted") return old.end.claimedValue === old.value && isSwap(history, old, next);
  if (old.end.kind.startsWith("expired") && sender !== undefined && isSwap(history, old, next)) return true;
  const words = wordsOf(old.value);
  if (words !== wordsOf(next.value)) return false;
  if (old.end.kind === "overwritten") return sender !== undefined || words !== "";
  // After a gap, the same words are common: `host:1` and `host:2` are two owners. An id in JSON is not.
  return /^\{.*"(?=[^",]*\d)[^",]{16,}"/s.test(old.value) && textsOf(old.value) === textsOf(next.value);
}

/**
 * A script that compares and replaces a value is recorded as a delete and a set. So are a late undo and the next attempt,
 * but they do not bring a new value during an extension.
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
  if (isOneStep || (write?.by?.condition !== "NX" && extension.returned?.code === undefined)) return false;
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

/** Whether a process that replaced its own value kept the owner, and did not hand the key to another of its callers. */
export const hasSameOwner = (old: string, next: string): boolean =>
  wordsOf(old) !== "" && wordsOf(old) === wordsOf(next);

/** The value without its numbers and dates. The words are sorted, because Lua tables have no order. */
function wordsOf(value: string): string {
  const words = value.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z?/g, "").match(/[a-z\d]+/gi) ?? [];
  return words
    .filter((word) => !/^\d+$/.test(word))
    .sort()
    .join();
}

const textsOf = (json: string): string => (json.match(/"[^"]*"/g) ?? []).sort().join();
