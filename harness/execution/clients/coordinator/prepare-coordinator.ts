/** Configures the public coordinator as a worker's plan says, and connects it. */
import { getEventListeners } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import {
  type AcquireOptions,
  createRedisCounter,
  type Lock,
  Redlock,
  RedlockError,
  type RedlockOptions,
  type TokenSource,
} from "../../../../src/index.ts";
import { LAB_KEY_PREFIX, type PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { UnsupportedError } from "../../../model/errors.ts";
import { DEFAULT_SETTINGS, majorityOf } from "../../../model/plan/lab-settings.ts";
import { type ClientUsage, RETRY } from "../../../model/workload/worker-plan.ts";
import { assertKept, checkNesting, expectRefusal, invalidTtlsMs } from "./api-checks.ts";
import { prepareEntry } from "./compatible-entries.ts";
import { CoordinatorLock, type Take } from "./coordinator-lock.ts";
import { lockNodesAt } from "./lock-nodes.ts";
import { openScope } from "./open-scope.ts";
import { TransferQueue } from "./transfer-queue.ts";
import { warmUpCoordinator, warmUpOptions } from "./warm-up.ts";

/** @throws Error when some node has not answered within a minute. */
export async function prepareCoordinator(init: WorkerInit): Promise<PreparedLock> {
  const { entry, startUp } = init.plan.client ?? {};
  if (entry !== undefined) return await prepareEntry(init, optionsOf(init));
  if (startUp === "late") return connectedLater(init);
  const { warm, ...prepared } = connect(init);
  await warm();
  return prepared;
}

/** The worker's first caller creates the coordinator, as a process does that starts during the run. */
function connectedLater(init: WorkerInit): PreparedLock {
  let prepared: PreparedLock | undefined;
  return {
    startLocking: (context) => (prepared ??= connect(init)).startLocking(context),
    close: async () => await prepared?.close(),
  };
}

function connect(init: WorkerInit): PreparedLock & { readonly warm: () => Promise<void> } {
  const { plan, nodes, keyPrefix, counterUrl, deployment } = init;
  const { wakeUps = false, durable = false, closeAfterMs } = plan.client ?? {};
  const options = optionsOf(init);
  const scripts = deployment?.scripts === "never" ? "never" : "auto";
  const listed = plan.client?.reversesNodes === true ? nodes.toReversed() : nodes;
  const members = lockNodesAt(listed, keyPrefix, { wakeUps, durable, scripts });
  const redlock = new Redlock(members, options);
  const forWarmUp = warmUpOptions(options, init);
  const isWarm = forWarmUp === options && plan.client?.startUp !== "cold";
  const warming = isWarm ? redlock : new Redlock(members, forWarmUp);
  const tokens =
    counterUrl === undefined
      ? undefined
      : createRedisCounter(counterUrl, { keyPrefix: `${keyPrefix}${LAB_KEY_PREFIX}` });
  const nextOptions = callOptions(plan.client ?? {});
  let closeTimer: NodeJS.Timeout | undefined;
  return {
    warm: () =>
      warmUpCoordinator(warming, { workerId: plan.id, ...init }, tokens).catch((cause: unknown) => {
        throw explained(cause, init);
      }),
    startLocking: (context) => {
      if (closeAfterMs !== undefined)
        closeTimer ??= setTimeout(() => void closeInTime(redlock, init), closeAfterMs);
      const queue = new TransferQueue(context);
      const take = takeWith(
        { redlock, queue, optionsFor: (fencing) => nextOptions(fencing ? tokens : undefined) },
        init,
      );
      return new CoordinatorLock({ redlock, take, queue, init, isWarm }, context);
    },
    close: async () => {
      clearTimeout(closeTimer);
      await Promise.all([redlock.close(), warming.close(), tokens?.close()]);
    },
  };
}

function explained(cause: unknown, { deployment }: WorkerInit): unknown {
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

function optionsOf(init: WorkerInit): RedlockOptions {
  const { plan, quorum, nodeTimeoutMs, driftFactor, longestLifetimeMs, deployment } = init;
  const { firstUse, heldLocks, maxTtlMs } = deployment ?? {};
  // Documented defaults are left to the coordinator, so that they are tested too.
  return {
    ...(quorum !== majorityOf(init.nodes.length) && { quorum }),
    ...(plan.client?.defaultTimeout !== true && { nodeTimeoutMs }),
    ...(driftFactor !== DEFAULT_SETTINGS.driftFactor && { driftFactor }),
    restartGuard:
      longestLifetimeMs === undefined
        ? "off"
        : {
            maxTtlMs: maxTtlMs ?? longestLifetimeMs,
            ...(firstUse === "trust" && { firstUse }),
            ...(heldLocks !== undefined && { heldLocks }),
            ...plan.client?.restartGuard,
          },
    ...(plan.client?.startUp === "no-probe" && { startUpProbe: "off" }),
    ...(plan.client?.call === "nested-using" && { reentrant: true }),
    ...(plan.client?.longestDelayMs !== undefined && { longestDelayMs: plan.client.longestDelayMs }),
    // Off unless the plan asks, so that stored schedules replay as they were recorded.
    turnTaking: plan.client?.turnTaking ?? false,
    ...(plan.client?.label !== undefined && { label: plan.client.label }),
    ...RETRY,
    ...(deployment?.retryCapMs !== undefined && { retryCapMs: deployment.retryCapMs }),
  };
}

/** Longer than three generated node timeouts, and shorter than any generated TTL. */
const TOKEN_DELAY_MS = 200;

/** Returns a function that makes the signal and token source of the next acquire. */
function callOptions({
  abortAfterMs,
  sharesSignal,
  tokenFault,
}: ClientUsage): (tokens: TokenSource | undefined) => Pick<AcquireOptions, "signal" | "fencing"> {
  let timeout: AbortSignal | undefined;
  let requestCount = 0;
  return (tokens) => {
    if (abortAfterMs !== undefined && (sharesSignal !== true || timeout?.aborted !== false))
      timeout = AbortSignal.timeout(abortAfterMs);
    const timed = timeout && { signal: timeout };
    if (tokens === undefined || tokenFault === undefined)
      return { ...timed, ...(tokens && { fencing: tokens }) };
    const controller = new AbortController();
    timeout?.addEventListener("abort", () => controller.abort());
    const next = async (resource: string): Promise<bigint> => {
      const fault = requestCount++ % 2 === 0 ? tokenFault : undefined;
      if (fault === "reject") throw new Error("the token source failed as planned");
      if (fault === "abort") controller.abort();
      if (fault === "delay") await delay(TOKEN_DELAY_MS);
      return await tokens.next(resource);
    };
    return { signal: controller.signal, fencing: { next } };
  };
}

interface Caller {
  readonly redlock: Redlock;
  readonly queue: TransferQueue;
  readonly optionsFor: (fencing: boolean) => Pick<AcquireOptions, "signal" | "fencing">;
}

function takeWith({ redlock, queue, optionsFor }: Caller, init: WorkerInit): Take {
  const { call, sharesSignal, receives, checksApi } = init.plan.client ?? {};
  return async (resources, { ttlMs, waitMs, fencing }) => {
    const once = optionsFor(fencing);
    const resume = (text: string): Promise<Lock> => {
      if (checksApi === true)
        expectRefusal(
          ["misuse"],
          ...invalidTtlsMs(init).map((wrongMs) => () => redlock.resume(text, wrongMs)),
        );
      return redlock.resume(text, ttlMs, once);
    };
    if (receives === "release") queue.release(resources, redlock);
    const resuming = receives === "resume" ? queue.resume(resources, resume) : undefined;
    if (resuming !== undefined) return { lock: await resuming };
    const options = { waitMs, ...once };
    if (call === undefined) {
      const lock = await redlock.acquire(resources, ttlMs, options);
      assertKept(once.signal?.aborted !== true, "an aborted acquire succeeded");
      const listeners = once.signal && sharesSignal !== true ? getEventListeners(once.signal, "abort") : [];
      assertKept(listeners.length === 0, "acquire left a listener on its signal");
      return { lock };
    }
    if (call !== "try-acquire") return await enterUsing(redlock, { resources, ttlMs, options }, init.plan);
    const lock = await redlock.tryAcquire(resources, ttlMs, once);
    return lock && { lock };
  };
}

const BODY_ERROR = new RedlockError("aborted", "the body failed as planned");

/** With `checksApi`, `using` gets all its options, a plain body throws, and an outer one does not await the nested one. */
async function enterUsing(
  redlock: Redlock,
  { resources, ttlMs, options }: { resources: readonly string[]; ttlMs: number; options: AcquireOptions },
  { client: { call, checksApi = false } = {}, renews, maxHoldMs }: WorkerInit["plan"],
): ReturnType<Take> {
  const [resource = ""] = resources;
  const limit = checksApi && renews === true && maxHoldMs !== undefined && { maxHoldMs };
  let signal: AbortSignal | undefined;
  const { held: lock, leave } = await openScope<Lock>(async (body) => {
    let nested: Promise<void> | undefined;
    await redlock.using(resources, ttlMs, { ...options, ...limit }, (given, outer) => {
      signal = given;
      if (call === "using")
        return checksApi ? body(outer).then(() => Promise.reject(BODY_ERROR)) : body(outer);
      nested = redlock.using(resource, ttlMs, { failIfLost: checksApi }, (inner, shared) => {
        signal = inner;
        assertKept(shared.fencingToken === outer.fencingTokens.get(resource), "wrong token in a nested body");
        return checksApi ? body(shared).then(() => checkNesting(redlock, outer, ttlMs)) : body(shared);
      });
      return checksApi ? void nested.catch(() => undefined) : nested;
    });
    await nested;
  });
  const leaveChecked = async (): Promise<void> => {
    const mustReject = call === "using" || lock.ending === "lost" || lock.ending === "expired";
    await leave();
    assertKept(!mustReject, "using hid the error of its body, or a loss despite failIfLost");
  };
  return { lock, signal, leave: checksApi ? leaveChecked : leave };
}
