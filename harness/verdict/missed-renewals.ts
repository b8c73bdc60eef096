/**
 * Decides whether a fault explains why a holder did not renew its key. The search, the scenarios and `chaos` all ask here.
 *
 * For example, W1 renews a TTL of 30 s every 10 s:
 *
 *      0 s   W1 acquires
 *     10 s   Redis refuses W1's renewal with READONLY
 *     14 s   Redis accepts writes again, but W1 sends nothing more
 *     30 s   the key expires
 *     75 s   W1 ends its work
 *
 * The fault explains the renewal that failed at 10 s, but not the missing one at 20 s. W1 has *abandoned* its key.
 *
 * A correct lock can also stay silent after a fault: it may back off, limit its renewals, or reconnect slowly. So a fault
 * in the key's last TTL counts as the reason (`hindranceOf`), unless the record rules all that out (`abandonmentOf`).
 */
import type { KeyLife } from "../evidence/keys/key-life.ts";
import { writesOf } from "../evidence/keys/key-writes.ts";
import type { Hold } from "../evidence/leases/holds.ts";
import type { SpanMs } from "../evidence/moment.ts";
import { beganMs, nodeOutages, outagesFor, workerPauses } from "../evidence/outages.ts";
import { contains, touches } from "../evidence/reachability.ts";
import { FAULT_CATALOGUE, isFaultKind } from "../model/faults/fault-catalogue.ts";
import type { EventOf, NodeName, WorkerId } from "../model/history/event.ts";
import { eventsAmong, eventsOf } from "../model/history/events-of.ts";
import { type History, oncePerHistory } from "../model/history/history.ts";
import { formatMs } from "./checker.ts";

/** `link`: the holder could not reach a node, or the node refused writes. */
export type Hindrance = "pause" | "link";

/** A key that expired while its holder was at work. */
export interface Expiry {
  readonly worker: WorkerId;
  readonly key: KeyLife;
  readonly ttlMs: number;
  /** When the holder asked for the lock. */
  readonly askedMs: number;
  /** When its work ended. */
  readonly leftMs: number;
  /** Returns the keys of other holds that the same code renewed by itself. */
  readonly otherKeys: () => readonly HeldKey[];
}

export interface HeldKey {
  readonly worker: WorkerId;
  readonly key: KeyLife;
}

export interface Abandonment {
  /** What the holder did, without its name. */
  readonly text: string;
  /** The faults, the refused renewal and the ends of the faults. */
  readonly seqs: readonly number[];
}

type Applied = EventOf<"fault-applied">;

interface FaultSpan extends SpanMs {
  readonly applied: Applied;
  readonly seqs: readonly number[];
}

interface Sent {
  readonly seq: number;
  readonly atMs: number;
  readonly node: NodeName;
  readonly connection: string | undefined;
}

/** A pause or a restart shows in the keys within this time. */
const FAULT_DELAY_MS = 250;
/** A release may reach the node this long before the record shows the end of the work. */
const RELEASE_MS = 25;

/**
 * What may have kept the holder from renewing its key, or from finishing before the key expired.
 * @param unrenewed from the key's last write to its expiry.
 */
export function hindranceOf(
  history: History,
  { worker, believedUntil }: Hold,
  { ttlMs, ...unrenewed }: SpanMs & { readonly ttlMs: number },
): Hindrance | undefined {
  const pauses = workerPauses(history).filter((pause) => pause.worker === worker);
  const work = { fromMs: unrenewed.fromMs, toMs: believedUntil.atMs };
  const pausedMs = pauses.reduce((ms, pause) => ms + sharedMs(pause, work), 0);
  // If the work outlasts the TTL even without its pauses, only a pause at the expiry explains anything.
  const isTooLong = work.toMs - work.fromMs - pausedMs >= ttlMs;
  const critical = isTooLong ? { ...unrenewed, fromMs: unrenewed.toMs - FAULT_DELAY_MS } : unrenewed;
  if (pauses.some((pause) => touches(pause, critical))) return "pause";

  // A client that doubles its delay after each refused connection may stay away for as long as the node was down.
  const restarts = nodeOutages(history).map(({ fromMs, toMs }) => ({
    fromMs,
    toMs: toMs + Math.max(FAULT_DELAY_MS, toMs - fromMs),
  }));
  const outages = [...outagesFor(history, worker), ...restarts, ...faultSpans(history).filter(isErrors)];
  return outages.some((outage) => touches(outage, unrenewed)) ? "link" : undefined;
}

/** Returns nothing unless the record shows that an error reply ended the holder's renewals for good. */
export function abandonmentOf(history: History, expiry: Expiry): Abandonment | undefined {
  const { worker, key, ttlMs, leftMs } = expiry;
  const errors = errorsBefore(history, expiry);
  if (errors.length === 0 || leftMs < key.toMs + ttlMs) return undefined;
  const healedMs = Math.max(...errors.map(({ toMs }) => toMs));

  const commands = commandsOn(history, key.resource, worker);
  const refused = refusedRenewal(history, commands, { key, errors });
  const releasedMs = leftMs - RELEASE_MS - history.header.nodeStampUncertaintyMs;
  const isSilent = !commands.some(({ atMs }) => healedMs < atMs && atMs < releasedMs);
  if (refused === undefined || !isSilent || !keptConnections(commands, healedMs)) return undefined;

  const intervalMs = usualIntervalMs(history, expiry);
  if (intervalMs === undefined || healedMs + intervalMs >= key.toMs) return undefined;
  const text =
    `stopped renewing after an error at ${formatMs(refused.atMs)} ms. Redis accepted writes again from ${formatMs(healedMs)} ms on, and the connection stayed open. ` +
    `The key expired at ${formatMs(key.toMs)} ms, and the work went on for another ${formatMs(leftMs - key.toMs)} ms. ` +
    `Without a fault, the lock renews every ${formatMs(intervalMs)} ms`;
  return { text, seqs: [...errors.flatMap(({ seqs }) => seqs), refused.seq] };
}

/** The faults that had begun by this time. Healed ones count too, because a client may not have reconnected since. */
export const faultsUntil = (history: History, untilMs: number): readonly Applied[] =>
  faultSpans(history).flatMap(({ applied, fromMs }) => (fromMs <= untilMs ? applied : []));

/** Whether a fault may have hindered a worker in this span. An earlier pause leaves nothing behind, as a cut link may. */
export const hadFault = (history: History, worker: WorkerId, span: SpanMs): boolean =>
  faultsOn(history, worker).some(
    ({ applied, fromMs, toMs }) =>
      fromMs <= span.toMs && (applied.faultKind !== "pause-worker" || toMs >= span.fromMs),
  );

/** Whether none of these faults explains a missed renewal on this node. A fault without nodes hits a process. */
export const isSpared = (node: NodeName, faults: readonly Applied[]): boolean =>
  faults.every(({ nodes }) => nodes.length > 0 && !nodes.includes(node));

export function wereHealedBefore(history: History, faults: readonly Applied[], beforeMs: number): boolean {
  const healed = eventsOf(history, "fault-healed").filter(({ atMs }) => atMs < beforeMs);
  return faults.every(({ fault }) => healed.some((one) => one.fault === fault));
}

/** The faults from the key's last write until one TTL after its expiry, if all of them were error replies. */
function errorsBefore(history: History, { worker, key, ttlMs }: Expiry): readonly FaultSpan[] {
  const span = { fromMs: lastWriteMs(history, key), toMs: key.toMs + ttlMs };
  const faults = faultsOn(history, worker).filter((fault) => touches(fault, span));
  return faults.every(isErrors) ? faults : [];
}

/** The holder's first command that met the errors and did not renew the key. */
function refusedRenewal(
  history: History,
  commands: readonly Sent[],
  { key, errors }: { readonly key: KeyLife; readonly errors: readonly FaultSpan[] },
): Sent | undefined {
  const renewedMs = lastWriteMs(history, key) + history.header.nodeStampUncertaintyMs;
  return commands.find(
    ({ node, atMs, connection }) =>
      connection !== undefined &&
      atMs > renewedMs &&
      errors.some((fault) => fault.applied.nodes.includes(node) && contains(fault, atMs)),
  );
}

/**
 * Whether the holder's last connection to each node carried another command after the errors. The client then never had
 * to reconnect. A command on another connection does not show that, however promptly it comes.
 */
function keptConnections(commands: readonly Sent[], healedMs: number): boolean {
  const known = commands.filter(({ connection }) => connection !== undefined);
  return [...Map.groupBy(known, ({ node }) => node).values()].every((onNode) => {
    const last = onNode.findLast(({ atMs }) => atMs <= healedMs);
    return onNode.some(({ atMs, connection }) => atMs > healedMs && connection === last?.connection);
  });
}

/**
 * The longest time between two renewals of another key, which was still renewed at the age at which this key expired.
 * Without such a key, the lock may have reached a limit on its renewals.
 */
function usualIntervalMs(history: History, { key, ttlMs, askedMs, otherKeys }: Expiry): number | undefined {
  for (const other of otherKeys()) {
    const writes = undisturbedWrites(history, other);
    const ageMs = (writes.at(-1)?.atMs ?? -Infinity) - other.key.fromMs;
    const hasSameTtl = Math.abs((writes.at(-1)?.expiresInMs ?? Infinity) - ttlMs) < ttlMs / 10;
    if (!hasSameTtl || ageMs < key.toMs - askedMs) continue;
    return writes.reduce((ms, { atMs }, index) => Math.max(ms, atMs - (writes[index - 1]?.atMs ?? atMs)), 0);
  }
  return undefined;
}

/** The writes to the key before any fault had met its holder. A delayed renewal would make the key seem older. */
function undisturbedWrites(history: History, { worker, key }: HeldKey): ReturnType<typeof writesOf> {
  const faults = faultsOn(history, worker).filter((fault) => touches(fault, key));
  return writesOf(history, key).filter(({ atMs }) => faults.every(({ fromMs }) => atMs < fromMs));
}

/** All that the nodes saw the worker send on this key. */
function commandsOn(history: History, resource: string, worker: WorkerId): readonly Sent[] {
  return eventsAmong(history, ["command-run", "key-set", "key-raised", "key-deleted"]).flatMap((event) => {
    const sender = event.kind === "command-run" ? event : event.by;
    if (event.resource !== resource || sender?.worker !== worker) return [];
    return { seq: event.seq, atMs: event.atMs, node: event.node, connection: sender.connection };
  });
}

/** A fault that names no worker hits all of them. */
const faultsOn = (history: History, worker: WorkerId): readonly FaultSpan[] =>
  faultSpans(history).filter(({ applied: { workers } }) => workers.length === 0 || workers.includes(worker));

const faultSpans = oncePerHistory((history): readonly FaultSpan[] => {
  const ends = new Map(eventsOf(history, "fault-healed").map((healed) => [healed.fault, healed]));
  return eventsOf(history, "fault-applied").map((applied) => {
    const healed = ends.get(applied.fault);
    const toMs = healed?.atMs ?? (isInstant(applied) ? applied.atMs : Infinity);
    const seqs = healed === undefined ? [applied.seq] : [applied.seq, healed.seq];
    return { applied, fromMs: beganMs(applied), toMs, seqs };
  });
});

/** Only `chaos` expires a key early, so the catalogue lacks that fault. */
const isInstant = ({ faultKind }: Applied): boolean =>
  isFaultKind(faultKind) ? FAULT_CATALOGUE[faultKind].isInstant === true : faultKind === "expire-early";

const isErrors = ({ applied }: FaultSpan): boolean => applied.faultKind === "errors";

const sharedMs = (left: SpanMs, right: SpanMs): number =>
  Math.max(0, Math.min(left.toMs, right.toMs) - Math.max(left.fromMs, right.fromMs));

export const lastWriteMs = (history: History, key: KeyLife): number =>
  writesOf(history, key).at(-1)?.atMs ?? key.fromMs;
