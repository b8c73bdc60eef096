/** The spans of workers and nodes, shared by the terminal and HTML timelines. */
import { isGuardKey } from "../../evidence/keys/guard-silences.ts";
import type { Hold, HoldEnding } from "../../evidence/leases/holds.ts";
import type { LifeEnd } from "../../evidence/keys/key-life.ts";
import { keyLives, keysOf } from "../../evidence/keys/key-lives.ts";
import { sendersOf } from "../../evidence/keys/key-writes.ts";
import type { SpanMs } from "../../evidence/moment.ts";
import type { RunSpans } from "./run-spans.ts";
import { workloadViewOf } from "../views.ts";

type BarKind =
  | "violation"
  | "harmless"
  | "fault"
  | "acquire"
  | "lease"
  | "section"
  | "paused"
  | "key"
  | "down"
  | "quarantine"
  | "late";
type MarkKind =
  | "command"
  | "strike"
  | "failed"
  | "granted"
  | "refused"
  | "unknown"
  | "unawaited"
  | "accepted"
  | "rejected"
  | "stale";
export type ItemKind = BarKind | MarkKind;

export interface Item extends SpanMs {
  readonly kind: ItemKind;
  /** Drawn if there is room. */
  readonly label?: string;
  readonly detail: string;
  /** The worker whose colour it takes. */
  readonly worker?: string | undefined;
  readonly resource?: string;
}

type Add = (lane: string, item: Item) => void;

export const at = (atMs: number): SpanMs => ({ fromMs: atMs, toMs: atMs });

const LEASE_ENDS: Readonly<Record<HoldEnding, string>> = {
  released: "it released the lock",
  expired: "the lease expired",
  lost: "it learned that the lock was lost",
  killed: "it was killed",
  open: "the run ended",
};

export const tokenText = ({ fencingToken }: { readonly fencingToken?: string | undefined }): string =>
  fencingToken === undefined ? "" : `, token ${fencingToken}`;

/** Adds each worker's acquires, pauses and death, then its leases and critical sections. */
export function addWorkers(spans: RunSpans, add: Add): void {
  const { history, pauses, deaths } = spans;
  const acquires = workloadViewOf(history.header).lanes.acquiresOf(history);
  for (const { worker, invoked, returned, resource } of acquires) {
    const toMs = returned?.moment.atMs ?? deaths.get(worker) ?? Infinity;
    const detail = `${worker} asked for ${resource}: ${returned === undefined ? "no result" : (returned.code ?? "granted")}`;
    add(worker, { kind: "acquire", fromMs: invoked.atMs, toMs, worker, resource, detail });
  }
  for (const { worker, fromMs, toMs } of pauses) {
    add(worker, { kind: "paused", fromMs, toMs, label: "paused", detail: `${worker} was paused` });
  }
  for (const [worker, fromMs] of deaths) {
    add(worker, { kind: "strike", ...at(fromMs), label: "killed", detail: `${worker} was killed` });
  }
  addHolds(spans, add);
}

/**
 * The checkers leave a pause out of a lease without a deadline, because a paused lock cannot report a loss. The lock
 * itself lasts until its keys end, and that is what a story tells.
 */
function leaseEndMs(hold: Hold, declaredMs: number, { history, pauses }: RunSpans): number {
  const isCut =
    hold.grant.deadlineMs === null &&
    pauses.some(({ worker, fromMs }) => worker === hold.worker && fromMs === declaredMs);
  if (!isCut) return declaredMs;
  const endsMs = keysOf(history, hold)
    .map(({ toMs }) => toMs)
    .toSorted((left, right) => right - left);
  const nextMs =
    hold.declared.find(({ from }) => from.atMs > declaredMs)?.from.atMs ?? hold.believedUntil.atMs;
  return Math.max(declaredMs, Math.min(nextMs, endsMs[history.header.quorum - 1] ?? nextMs));
}

function addHolds(spans: RunSpans, add: Add): void {
  const { history, holds } = spans;
  const isOneResource = holds.every(({ resource }) => resource === holds[0]?.resource);
  for (const hold of holds) {
    const { worker, resource } = hold;
    for (const { from, to } of workloadViewOf(history.header).lanes.leasesOf(hold)) {
      // Workers on real servers get tokens even if nothing checks them. Such a token appears only in the detail.
      const label = `${isOneResource ? "lease" : resource}${history.header.fencing ? tokenText(hold) : ""}`;
      const toMs = leaseEndMs(hold, to.atMs, spans);
      const isKeyEnd = to.atMs < toMs && to === hold.declared.at(-1)?.to && toMs < hold.believedUntil.atMs;
      const detail = `${worker} believed it held ${resource} (${hold.id}${tokenText(hold)}) until ${LEASE_ENDS[isKeyEnd ? "expired" : hold.ending]}`;
      add(worker, { kind: "lease", fromMs: from.atMs, toMs, worker, resource, label, detail });
    }
    for (const { from, to } of hold.actual) {
      const detail = `${worker} worked on ${resource} (${hold.id})`;
      add(worker, {
        kind: "section",
        fromMs: from.atMs,
        toMs: to.atMs,
        worker,
        resource,
        label: isOneResource ? "working" : resource,
        detail,
      });
    }
  }
}

const KEY_ENDS: Readonly<Record<LifeEnd["kind"], string>> = {
  expired: "it expired",
  "expired-by-jump": "a clock jump expired it early",
  "expired-by-rate": "a fast clock expired it early",
  "node-down": "the node went down",
  deleted: "it was deleted",
  flushed: "the node was flushed",
  evicted: "it was evicted",
  overwritten: "it was overwritten",
  unknown: "a command changed it in an unknown way",
  "still-there": "the run ended",
};

/** Adds each node's keys, then its outages. */
export function addNodes({ history, owners, outages }: RunSpans, add: Add): void {
  for (const key of keyLives(history)) {
    const { node, resource, value, fromMs, toMs, end } = key;
    if (!isGuardKey(resource)) {
      const { lanes } = workloadViewOf(history.header);
      const isLock = lanes.isLockValue(value, owners);
      const worker = isLock ? (sendersOf(history, key)[0] ?? owners.get(value)) : undefined;
      const whose = worker === undefined ? "a key with no known holder" : `${worker}'s key`;
      const detail = `Node ${node} stored ${whose} for ${resource} until ${KEY_ENDS[end.kind]}`;
      const label = worker ?? lanes.unownedKeyLabel(resource);
      add(node, { kind: "key", fromMs, toMs, worker, resource, label, detail });
    }
  }
  for (const { node, kind, fromMs, toMs } of outages) {
    const label = kind.replace("-", " ");
    add(node, { kind: "down", fromMs, toMs, label, detail: `Node ${node} did not answer: ${label}` });
  }
}
