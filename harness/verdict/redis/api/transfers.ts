/** The rules of `redis:api` for transferred locks. */
import type { EventOf } from "../../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { holdsByValue } from "../../../evidence/leases/holds.ts";
import { keyLives } from "../../../evidence/keys/key-lives.ts";
import type { Transfer } from "../../../evidence/leases/transfers.ts";
import { type Breach, type Client, isTargeted, PROMPT_MS } from "./client.ts";

/**
 * A transferred lock is resumed or released at most once. Releases count only if no fault hit a node. A restart can
 * bring a deleted key back, and a second release then succeeds, because deletes ignore the restart guard.
 */
export function* consumedOnce({ transfers, plan }: Client): Generator<Breach> {
  const keepsDeletes = !plan.nodes.some((node) => isTargeted(node, plan));
  for (const { steps } of transfers) {
    const [first, second] = steps.filter(
      ({ step }) => step === "resumed" || (keepsDeletes && step === "released"),
    );
    if (first !== undefined && second !== undefined)
      yield [
        second,
        `${second.worker} ${second.step} a transferred lock that ${first.worker} had ${first.step}`,
      ];
  }
}

/** The value that a write swapped out. The simulator records its delete directly before the write, in the same step. */
export function replacedBy({ seq, node, by }: EventOf<"key-set">, { events }: History): string | undefined {
  const before = events[seq - 1];
  return before?.kind === "key-deleted" && before.node === node && before.by?.step === by?.step
    ? before.value
    : undefined;
}

/**
 * A resume must replace the transferred value on a quorum of nodes, and a release must delete it on a quorum. A node
 * that no longer has the key does not count.
 */
export function* swaps({ transfers, history }: Client): Generator<Breach> {
  for (const event of transfers.flatMap(({ steps }) => steps.filter(({ step }) => step === "released"))) {
    const deletes = eventsOf(history, "key-deleted").filter(
      ({ value, seq }) => value === event.value && seq < event.seq,
    );
    if (new Set(deletes.map(({ node }) => node)).size < history.header.quorum)
      yield [event, `${event.worker} released a transferred lock that no quorum had deleted`];
  }
  for (const event of transfers.flatMap(({ steps }) => steps.filter(({ step }) => step === "resumed"))) {
    const sets = eventsOf(history, "key-set").filter(
      (set) => set.value === event.resumedAs && replacedBy(set, history) === event.value,
    );
    const nodeCount = new Set(sets.map(({ node }) => node)).size;
    if (nodeCount < history.header.quorum)
      yield [
        event,
        `${event.worker} resumed a transferred lock whose value it replaced on only ${nodeCount} nodes`,
      ];
  }
}

/**
 * The commands that changed a value's key after the value was transferred. A write that the sender may have sent before
 * the transfer is left out.
 */
function changesAfter(
  { sent }: Transfer,
  client: Client,
): readonly EventOf<"key-set" | "key-raised" | "key-deleted">[] {
  const grantedMs = holdsByValue(client.history).get(sent.value)?.granted.atMs ?? 0;
  return eventsAmong(client.history, ["key-set", "key-raised", "key-deleted"]).filter(
    (change) =>
      change.value === sent.value &&
      change.seq > sent.seq &&
      (change.kind === "key-raised" || change.cause === "command") &&
      (change.kind === "key-deleted" ||
        (change.atMs > sent.atMs + PROMPT_MS &&
          client.reaches(change.node, {
            fromMs: Math.min(grantedMs - PROMPT_MS, sent.atMs),
            toMs: sent.atMs + PROMPT_MS,
          }))),
  );
}

/** The sender neither renews nor deletes a lock that it has transferred. */
export function* senders(client: Client): Generator<Breach> {
  for (const transfer of client.transfers) {
    const receivedSeq = transfer.steps[0]?.seq ?? Infinity;
    const change = changesAfter(transfer, client).find(
      ({ kind, seq }) => kind === "key-raised" || (kind === "key-deleted" && seq < receivedSeq),
    );
    const did = change?.kind === "key-raised" ? "extended" : "deleted";
    if (change !== undefined)
      yield [change, `${client.worker.id} ${did} a lock on ${change.node} after transferring it`];
  }
}

/** No client sets a transferred value again, because a redelivered string could then resume a second time. */
export function* restoredValues(client: Client): Generator<Breach> {
  for (const transfer of client.transfers) {
    const change = changesAfter(transfer, client).find(({ kind }) => kind === "key-set");
    if (change !== undefined)
      yield [change, `a value that ${client.worker.id} had transferred was set again on ${change.node}`];
  }
}

/** Before any fault, the first delivery succeeds if it is alone and the lock is still there. */
export function* deliveries({ transfers, history, plan }: Client): Generator<Breach> {
  if (plan.deployment !== undefined) return;
  const calmUntilSeq = eventsOf(history, "fault-applied")[0]?.seq ?? Infinity;
  for (const { sent, steps } of transfers) {
    const [received, result] = steps;
    if (received === undefined || result?.step !== "failed" || result.seq > calmUntilSeq) continue;
    const { abortAfterMs, tokenFault, closeAfterMs } =
      plan.workers.find(({ id }) => id === result.worker)?.client ?? {};
    const hold = holdsByValue(history).get(sent.value);
    const keptCount = keyLives(history).filter(
      ({ value, resource, fromMs, toMs }) =>
        value === sent.value &&
        resource === hold?.resource &&
        fromMs <= received.atMs &&
        toMs > received.atMs,
    ).length;
    const isLive = keptCount === plan.nodes.length && result.atMs < (hold?.lastDeadlineMs ?? 0);
    if (isLive && (abortAfterMs ?? tokenFault ?? closeAfterMs) === undefined)
      yield [result, `${result.worker} failed to take over a lock that every node still held`];
  }
}
