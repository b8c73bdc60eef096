/**
 * Computes when a lock's keys would have expired if nothing had deleted, overwritten or lost them. If a lock reports no
 * deadline, this is the time until which its holder could expect to have the lock.
 */
import type { EventOf } from "../../model/history/event.ts";
import type { History } from "../../model/history/history.ts";
import type { SpanMs } from "../moment.ts";
import { clockLagMs } from "./clock-lag.ts";
import type { KeyLife } from "./key-life.ts";
import { livesOf } from "./key-lives.ts";
import { beganMs } from "../outages.ts";
import { eventsOf } from "../../model/history/events-of.ts";

/** A successful acquire and its owner value. */
export interface OwnedGrant {
  readonly worker: string;
  readonly resource: string;
  readonly value: string;
  readonly invokedMs: number;
  readonly grantedMs: number;
  /**
   * The longest TTL that its acquire and extensions asked for. A key may live longer, but the holder may not rely on
   * that.
   */
  readonly ttlMs: number;
  /** Its successful extensions, each from its call to its return. */
  readonly extensions: readonly (SpanMs & { readonly ttlMs: number })[];
}

export const EXPIRY_PRECISION_MS = 2;

/** The clients' commands that set the key's expiry, in order. */
export function writesOf({ events }: History, key: KeyLife): readonly EventOf<"key-set" | "key-raised">[] {
  return key.seqs
    .map((seq) => events[seq])
    .filter((event) => event?.kind === "key-set" || event?.kind === "key-raised")
    .filter(({ value, by }) => value === key.value && by?.sender !== "lab");
}

/**
 * If the lab expired this key early (`chaos --expire-early`), the time at which it would have expired otherwise. Its
 * holder's own clock goes by that time.
 */
export function plannedExpiryMs(history: History, key: KeyLife): number | undefined {
  const isByLab = (seq: number): boolean => {
    const event = history.events[seq];
    return event?.kind === "key-raised" && event.by?.sender === "lab";
  };
  const write = writesOf(history, key).at(-1);
  // The key may be set again just before its computed expiry, so its life need not end as `expired`.
  const isEarly =
    key.end.kind !== "deleted" && key.seqs.some((seq) => isByLab(seq) && seq > (write?.seq ?? -1));
  return isEarly ? (write?.atMs ?? key.fromMs) + (write?.expiresInMs ?? 0) : undefined;
}

/**
 * The workers that set the key, if they were recorded. Some stored simulations have the worker in `owner`, not in `by`.
 */
export function sendersOf(history: History, key: KeyLife): readonly string[] {
  return writesOf(history, key).flatMap((write) =>
    write.kind === "key-set" ? (write.by?.worker ?? write.owner ?? []) : [],
  );
}

/**
 * The keys of the grant's value that existed during or after its call. Workers may share a value, so the keys of other
 * workers count only if this one has set none.
 */
export function keysSince(history: History, grant: OwnedGrant): readonly KeyLife[] {
  const { worker, resource, value, invokedMs, grantedMs } = grant;
  const keys = livesOf(history, value).filter((key) => key.resource === resource && key.toMs >= invokedMs);
  const own = keys.filter((key) => mayBeSetBy(history, key, worker));
  return own.some(({ fromMs }) => fromMs <= grantedMs) ? own : keys;
}

export function mayBeSetBy(history: History, key: KeyLife, worker: string): boolean {
  const senders = sendersOf(history, key);
  return senders.length === 0 || senders.includes(worker);
}

/**
 * The time at which too many of a grant's keys have expired, renewals included. For example, the keys on three nodes
 * expire at 1000, 1002 and 1004 ms. With a quorum of two, that time is 1002 ms.
 *
 * If the keys had expired before the acquire returned, the result lies before the grant. If fewer nodes than a quorum
 * ever had the key, the grant lasts until the first of those keys expires.
 * @param bound `earliest` subtracts the drift allowance, and `latest` adds it. `given` is `earliest` as the caller
 * sees it: a faulty renewal shortens the key, but not the lease that the caller was given.
 */
export function quorumExpiryMs(
  history: History,
  grant: OwnedGrant,
  bound: "earliest" | "given" | "latest",
): number {
  const { quorum, nodeStampUncertaintyMs } = history.header;
  const spans = keysSince(history, grant).map((key) => ({
    node: key.node,
    fromMs: key.fromMs - nodeStampUncertaintyMs,
    toMs: END_OF_KEY[bound](history, key, grant),
  }));
  const countNodes = (among: typeof spans): number => new Set(among.map(({ node }) => node)).size;
  const set = spans.filter(({ fromMs }) => fromMs <= grant.grantedMs);
  if (set.length === 0) return grant.grantedMs + history.header.ttlMs;
  const needed = Math.min(quorum, countNodes(set));
  const isSupported = (atMs: number): boolean =>
    countNodes(spans.filter(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs)) >= needed;
  const ends = spans.map(({ toMs }) => toMs).sort((left, right) => left - right);
  const endMs = isSupported(grant.grantedMs)
    ? ends.find((atMs) => atMs > grant.grantedMs && !isSupported(atMs))
    : ends.findLast((atMs) => countNodes(set.filter(({ toMs }) => toMs >= atMs)) >= needed);
  return Math.min(endMs ?? grant.grantedMs, isSupported(grant.grantedMs) ? Infinity : grant.grantedMs);
}

const END_OF_KEY = { earliest: earliestEndMs, given: givenEndMs, latest: latestEndMs };

type ExpiryWrite = EventOf<"key-set" | "key-raised">;

/**
 * The commands by which the key's holder set its expiry. A node that reloads the key from its disk reports it
 * again, and a rival may touch it, but the holder knows of neither. So neither prolongs the lease.
 */
function holderCommands(history: History, key: KeyLife): readonly ExpiryWrite[] {
  const commands = livesOf(history, key.value)
    .filter(
      ({ node, resource, fromMs }) => node === key.node && resource === key.resource && fromMs <= key.fromMs,
    )
    .flatMap((life) => writesOf(history, life))
    .filter((write) => write.kind === "key-raised" || write.cause === "command");
  const holder = commands.findLast(({ kind }) => kind === "key-set")?.by?.worker;
  const isOwn = ({ by }: (typeof commands)[number]): boolean =>
    holder === undefined || (by?.worker ?? holder) === holder;
  return commands.filter(isOwn);
}

/**
 * Finds a renewal that lowered the expiry so far that the next renewal cannot come in time. For example, a heartbeat
 * of 10 s passes seconds to PEXPIRE. The key had 20 s left, and now has 30 ms. A lock may lower the expiry by less,
 * and so may an extension for which the caller asked.
 */
export function faultyRenewalOf(
  history: History,
  key: KeyLife,
  { worker, grantedMs, ttlMs }: OwnedGrant,
): { readonly before: ExpiryWrite; readonly renewal: ExpiryWrite } | undefined {
  const [before, renewal] = holderCommands(history, key).slice(-2);
  if (typeof before?.expiresInMs !== "number" || typeof renewal?.expiresInMs !== "number") return undefined;
  const isAskedFor = eventsOf(history, "extend-invoked").some((call) => call.worker === worker);
  if (renewal.atMs <= grantedMs || isAskedFor) return undefined;
  const gapMs = renewal.atMs - before.atMs;
  const slackMs = marginMs(history, ttlMs);
  const lostMs = Math.min(before.expiresInMs, ttlMs) - gapMs - renewal.expiresInMs;
  if (lostMs <= slackMs) return undefined;
  // A fault can widen the gap, and can make an absolute expiry look short. Only a tiny relative expiry then counts.
  const isUndisturbed = eventsOf(history, "fault-applied").every((fault) => beganMs(fault) > renewal.atMs);
  const isRelative = renewal.by?.command.endsWith("AT") === false;
  const isTooShort = isUndisturbed
    ? renewal.expiresInMs <= gapMs + slackMs
    : isRelative && renewal.expiresInMs <= slackMs;
  return isTooShort ? { before, renewal } : undefined;
}

function givenEndMs(history: History, key: KeyLife, grant: OwnedGrant): number {
  const before = faultyRenewalOf(history, key, grant)?.before;
  if (before === undefined) return earliestEndMs(history, key, grant);
  const lifetimeMs = Math.min(before.expiresInMs ?? 0, grant.ttlMs);
  return before.atMs + lifetimeMs - marginMs(history, lifetimeMs);
}

/**
 * The earliest possible end of the lease that one key supports. A lock may set no expiry and keep its deadline in the
 * value instead, so a key without an expiry counts as lasting one TTL.
 */
function earliestEndMs(history: History, key: KeyLife, grant: OwnedGrant): number {
  const write = holderCommands(history, key).at(-1) ?? writesOf(history, key).at(-1);
  const lifetimeMs = Math.min(write?.expiresInMs ?? history.header.ttlMs, grant.ttlMs);
  const nominalMs = (write?.atMs ?? key.fromMs) + lifetimeMs;
  // After the node's clock was set back, an extension may skip the key. Its caller then relies on the gained time.
  const extendedMs = grant.extensions.flatMap((call) =>
    write !== undefined && write.atMs < call.fromMs && call.fromMs <= key.toMs
      ? Math.min(nominalMs + clockLagMs(history, write, call), call.fromMs + Math.min(call.ttlMs, lifetimeMs))
      : [],
  );
  return Math.max(nominalMs, ...extendedMs) - marginMs(history, lifetimeMs);
}

/** The latest possible end of one key. */
function latestEndMs(history: History, key: KeyLife): number {
  const write = writesOf(history, key).at(-1);
  const lifetimeMs = write?.expiresInMs ?? history.header.ttlMs;
  return Math.max((write?.atMs ?? key.fromMs) + lifetimeMs, key.toMs) + marginMs(history, lifetimeMs);
}

const marginMs = ({ header }: History, lifetimeMs: number): number =>
  Math.ceil(lifetimeMs * header.driftFactor) + EXPIRY_PRECISION_MS + header.nodeStampUncertaintyMs;
