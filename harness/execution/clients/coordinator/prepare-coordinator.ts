/** Configures the public coordinator as a worker's plan says, and connects it. */
import { Redlock, RedlockError, type RedlockOptions } from "../../../../src/index.ts";
import type { PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { UnsupportedError } from "../../../model/errors.ts";
import { DEFAULT_SETTINGS, majorityOf } from "../../../model/plan/lab-settings.ts";
import { RETRY } from "../../../model/workload/worker-plan.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";
import { assertKept } from "./api-checks.ts";
import { type CallOptions, callOptions } from "./call-options.ts";
import { prepareDropIn } from "./drop-in-entry.ts";
import { CoordinatorLock } from "./coordinator-lock.ts";
import { openLabCounter } from "./lab-counter.ts";
import { lockNodesAt } from "./lock-nodes.ts";
import { takeWith } from "./take-lock.ts";
import { TransferQueue } from "./transfer-queue.ts";
import { warmUpCoordinator, warmUpOptions } from "./warm-up.ts";

/** @throws Error when some node has not answered within a minute. */
export async function prepareCoordinator(init: WorkerInit): Promise<PreparedLock> {
  const { entry, startUp } = init.plan.client ?? {};
  if (entry !== undefined) return await prepareDropIn(init, optionsOf(init));
  if (startUp === "late") return connectedLater(init);
  const { warm, ...prepared } = connect(init);
  await warm();
  return prepared;
}

/** The worker's first caller creates the coordinator, as a process does that starts during the run. */
function connectedLater(init: WorkerInit): PreparedLock {
  let prepared: PreparedLock | undefined;
  return {
    startLocking: (context) => {
      prepared ??= connect(init);
      return prepared.startLocking(context);
    },
    close: async () => await prepared?.close(),
  };
}

function connect(init: WorkerInit): PreparedLock & { readonly warm: () => Promise<void> } {
  const { plan } = init;
  const closeAfterMs = plan.client?.closeAfterMs;
  const options = optionsOf(init);
  const members = membersOf(init);
  const redlock = new Redlock(members, options);
  const forWarmUp = warmUpOptions(options, init);
  // A second coordinator does the warm-up if that needs other options, or if the first is to start cold.
  const isWarm = forWarmUp === options && plan.client?.startUp !== "cold";
  const warming = isWarm ? redlock : new Redlock(members, forWarmUp);
  const tokens = init.tokenSource === "quorum" ? undefined : openLabCounter(init);
  const source = init.tokenSource === "quorum" || tokens;
  const nextOptions = callOptions(plan.client ?? {});
  const optionsFor = (fencing: boolean): CallOptions => nextOptions(fencing ? source : undefined);
  let closeTimer: NodeJS.Timeout | undefined;
  return {
    warm: () =>
      warmUpCoordinator(warming, { workerId: plan.id, ...init }, tokens).catch((cause: unknown) => {
        throw warmUpError(cause, init);
      }),
    startLocking: (context) => {
      if (closeAfterMs !== undefined)
        closeTimer ??= setTimeout(() => void closeInTime(redlock, init), closeAfterMs);
      const queue = new TransferQueue(context);
      const take = takeWith({ redlock, queue, optionsFor }, init);
      return new CoordinatorLock({ redlock, take, queue, init, isWarm }, context);
    },
    close: async () => {
      clearTimeout(closeTimer);
      await Promise.all([redlock.close(), warming.close(), tokens?.close()]);
    },
  };
}

function membersOf({ plan, nodes, keyPrefix, deployment }: WorkerInit): ReturnType<typeof lockNodesAt> {
  const { wakeUps = false, durable = false, reversesNodes } = plan.client ?? {};
  const scripts = deployment?.scripts === "never" ? "never" : "auto";
  const listed = reversesNodes === true ? nodes.toReversed() : nodes;
  // Without INFO, a node grants locks only to a client that vouches for it.
  const neverEvicts = deployment?.hidesRunId === true;
  return lockNodesAt(listed, keyPrefix, { wakeUps, durable, scripts, neverEvicts });
}

function warmUpError(cause: unknown, { deployment }: WorkerInit): unknown {
  const isMisuse = cause instanceof RedlockError && cause.code === "misuse";
  if (!isMisuse || deployment?.scripts === undefined) return cause;
  return new UnsupportedError(
    "locking without scripts needs Redis 8.4 or Valkey 9: set REDIS_SERVER to one.",
  );
}

/** The documented time for closing the connections, and a margin. */
const DISCONNECT_MS = 2_500;
const TICK_MS = 100;

/** Counts ticks instead of reading a clock, so that a pause does not count. */
async function closeInTime(redlock: Redlock, { nodeTimeoutMs }: WorkerInit): Promise<void> {
  let spentMs = 0;
  const ticks = setInterval(() => {
    spentMs += TICK_MS;
    assertKept(spentMs <= nodeTimeoutMs + DISCONNECT_MS, "close() exceeded its bound");
  }, TICK_MS);
  await redlock.close().finally(() => clearInterval(ticks));
}

/** Documented defaults are left to the coordinator, so that they are tested too. */
function optionsOf(init: WorkerInit): RedlockOptions {
  const { plan, nodes, quorum, nodeTimeoutMs, driftFactor, deployment } = init;
  const client = plan.client ?? {};
  return withoutAbsent({
    quorum: quorum === majorityOf(nodes.length) ? undefined : quorum,
    nodeTimeoutMs: client.defaultTimeout === true ? undefined : nodeTimeoutMs,
    driftFactor: driftFactor === DEFAULT_SETTINGS.driftFactor ? undefined : driftFactor,
    restartGuard: restartGuardOf(init),
    startUpProbe: client.startUp === "no-probe" ? "off" : undefined,
    reentrant: client.call === "nested-using" ? true : undefined,
    longestDelayMs: client.longestDelayMs,
    // Off unless the plan asks, so that stored schedules replay as they were recorded.
    turnTaking: client.turnTaking ?? false,
    label: client.label,
    retryBaseMs: RETRY.retryBaseMs,
    retryCapMs: deployment?.retryCapMs ?? RETRY.retryCapMs,
  });
}

function restartGuardOf({
  plan,
  longestLifetimeMs,
  deployment,
}: WorkerInit): NonNullable<RedlockOptions["restartGuard"]> {
  if (longestLifetimeMs === undefined) return "off";
  const deployed = withoutAbsent({
    maxTtlMs: deployment?.maxTtlMs ?? longestLifetimeMs,
    firstUse: deployment?.firstUse === "trust" ? "trust" : undefined,
    heldLocks: deployment?.heldLocks,
  });
  return { ...deployed, ...plan.client?.restartGuard };
}
