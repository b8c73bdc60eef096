/**
 * Finds the times at which a worker could not have locked, however free the lock was. We call the worker *impaired* then.
 *
 * For example, three of five nodes are down from 100 to 300 ms. Every worker is impaired from 100 ms until it has had
 * time to reconnect. A worker is also impaired while it is paused, while a fault hits its links, and after its death.
 */
import { clockWaits } from "../../evidence/keys/clock-waits.ts";
import { type GuardSilence, guardSilences, recordsLoss } from "../../evidence/keys/guard-silences.ts";
import { ownersOf } from "../../evidence/keys/key-owners.ts";
import type { SpanMs } from "../../evidence/moment.ts";
import { beganMs, outagesFor, workerDeaths, workerPauses } from "../../evidence/outages.ts";
import { RECONNECT_ALLOWANCE_MS, touches } from "../../evidence/reachability.ts";
import { unionOf } from "../../evidence/spans.ts";
import type { EventOf, WorkerId } from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";

/** A fault that starts in the very instant in which a call fails may be its cause. So a span starts this much earlier. */
const HEAD_START_MS = 0.001;

const knownImpairments = oncePerHistory(() => new Map<WorkerId, readonly SpanMs[]>());

/** The times at which the worker was impaired. The spans are in order, and do not overlap. */
export function impairmentsOf(worker: WorkerId, history: History): readonly SpanMs[] {
  const known = knownImpairments(history);
  const impairments = known.get(worker) ?? findImpairments(worker, history);
  known.set(worker, impairments);
  return impairments;
}

function findImpairments(worker: WorkerId, history: History): readonly SpanMs[] {
  const diedAtMs = workerDeaths(history).get(worker);
  const dead = diedAtMs === undefined ? [] : [{ fromMs: diedAtMs, toMs: Infinity }];
  const ownTroubles = [...pausesOf(worker, history), ...faultsOn(worker, history), ...dead];
  return unionOf([...ownTroubles.map(untilReconnected), ...disconnectedSpans(worker, history)]);
}

function pausesOf(worker: WorkerId, history: History): readonly SpanMs[] {
  return workerPauses(history).filter((pause) => pause.worker === worker);
}

/** The faults that name the worker, such as a cut of its links. A fault that was never healed lasts for ever. */
function faultsOn(worker: WorkerId, history: History): readonly SpanMs[] {
  const startOfActive = new Map<string, number>();
  const healed: SpanMs[] = [];
  for (const event of eventsAmong(history, ["fault-applied", "fault-healed"])) {
    if (event.kind === "fault-applied") {
      if (event.workers.includes(worker)) startOfActive.set(event.fault, beganMs(event));
      continue;
    }
    const fromMs = startOfActive.get(event.fault);
    if (fromMs !== undefined) healed.push({ fromMs, toMs: event.atMs });
    startOfActive.delete(event.fault);
  }
  const neverHealed = [...startOfActive.values()].map((fromMs) => ({ fromMs, toMs: Infinity }));
  return [...healed, ...neverHealed];
}

/**
 * The times at which the worker could use fewer nodes than a quorum. It can use a node that is connected and is not in
 * quarantine. Even an instant restart breaks the connection. So three quick restarts, one after the other, can leave a
 * worker without a quorum while it is still reconnecting.
 */
export function disconnectedSpans(worker: WorkerId, history: History): readonly SpanMs[] {
  const { nodes, quorum } = history.header;
  const quarantines = [
    ...guardSilences(history),
    ...clockWaits(history),
    ...quarantinesInMemory(worker, history),
  ];
  const pauses = pausesOf(worker, history);
  const unusable = nodes.flatMap((node) =>
    unionOf([
      ...outagesFor(history, worker, node).map((outage) => untilReconnected(untilNoticed(outage, pauses))),
      ...quarantines.filter((quarantine) => quarantine.node === node),
    ]),
  );
  return overlapsOfMoreThan(nodes.length - quorum, unusable);
}

/** The times that more than `limit` of the spans cover. If one span ends as another begins, the two do not overlap. */
function overlapsOfMoreThan(limit: number, spans: readonly SpanMs[]): readonly SpanMs[] {
  const changes = spans
    .flatMap(({ fromMs, toMs }) => [
      { atMs: fromMs, by: 1 },
      { atMs: toMs, by: -1 },
    ])
    .toSorted((left, right) => left.atMs - right.atMs || left.by - right.by);
  const overlaps: SpanMs[] = [];
  let count = 0;
  let sinceMs = 0;
  for (const { atMs, by } of changes) {
    const wasAbove = count > limit;
    count += by;
    const isAbove = count > limit;
    if (isAbove && !wasAbove) sinceMs = atMs;
    if (wasAbove && !isAbove) overlaps.push({ fromMs: sinceMs, toMs: atMs });
  }
  return overlaps;
}

/**
 * Usually a guard key on the node shows a quarantine. If no client writes such a key after a node has lost its data,
 * each client keeps the quarantine in its own memory, for one maximum TTL from when it notices the loss. The history
 * does not record that quarantine, so this function works out its end from what the worker did.
 */
function quarantinesInMemory(worker: WorkerId, history: History): readonly GuardSilence[] {
  const { longestLifetimeMs, nodeTimeoutMs } = history.header;
  if (longestLifetimeMs === undefined) return [];
  return eventsOf(history, "node-down").flatMap((down) => {
    const { node, atMs: fromMs } = down;
    const laterWrites = eventsOf(history, "key-set").filter(
      (write) => write.seq > down.seq && write.node === node && write.cause === "command",
    );
    if (laterWrites.some(({ resource }) => recordsLoss(resource))) return [];
    const ownWrite = laterWrites.find(({ value }) => ownersOf(history, value).includes(worker));
    const firstWriteMs = ownWrite?.atMs ?? Infinity;
    // After a restart, the client writes nothing to the node until the quarantine is over.
    if (down.cause !== "demoted") return [{ node, fromMs, toMs: firstWriteMs }];
    // After a failback, the client notices the loss only when it writes. So the quarantine starts at about that time.
    const noticedMs = firstReportOfQuarantineMs(worker, down, history) ?? firstWriteMs + nodeTimeoutMs;
    return [{ node, fromMs, toMs: noticedMs + longestLifetimeMs }];
  });
}

/** When an acquire of the worker first said that the node was in quarantine, after the node went down. */
function firstReportOfQuarantineMs(
  worker: WorkerId,
  { node, seq }: EventOf<"node-down">,
  history: History,
): number | undefined {
  return eventsAmong(history, ["acquire-failed", "acquire-granted"])
    .filter((result) => result.seq > seq && result.worker === worker)
    .find(({ votes = [] }) =>
      votes.some((vote) => vote.node === node && vote.kind === "refused" && vote.reason === "quarantined"),
    )?.atMs;
}

/** A paused worker notices a broken connection only when it wakes up, so for that worker the outage lasts until then. */
function untilNoticed(outage: SpanMs, pauses: readonly SpanMs[]): SpanMs {
  let extended = outage;
  for (const pause of pauses) {
    if (touches(pause, untilReconnected(extended)))
      extended = { fromMs: extended.fromMs, toMs: Math.max(extended.toMs, pause.toMs) };
  }
  return extended;
}

function untilReconnected({ fromMs, toMs }: SpanMs): SpanMs {
  return { fromMs: fromMs - HEAD_START_MS, toMs: toMs + RECONNECT_ALLOWANCE_MS };
}
