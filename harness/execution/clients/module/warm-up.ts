/**
 * Takes a few leases with a foreign lock before the run starts, which connects it and shows its keys.
 *
 * The lock may have bugs, and may be connected to the user's own server. A careless release of `orders` would delete
 * the user's data of that name. So a lock gets only random throw-away names until the lab has seen it on the nodes.
 * If the lab has not seen it there, or the lock also uses another server, the run's names get a random prefix.
 */
import { type KeyLayout, LAB_KEY_PREFIX, randomTag } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { isForeignLock } from "../../../model/locks/libraries.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";
import { isRedis } from "../../../model/system-name.ts";
import {
  agreedLayout,
  findNamedKey,
  findRecurringKey,
  type Learned,
  NO_KEY,
  type ReadKeys,
  showsLock,
  type Snapshot,
  usesKeyOf,
  type WatchedLease,
  withoutCounters,
} from "./key-layout.ts";
import { acquireInTime, type ForeignLock, handleAfter, pause, within } from "./module-lock.ts";

export const WARM_UP_TTL_MS = 2_000;
/** A lock is content with a quorum: the others are connected, and have the scripts, a little later. */
const ROUNDS = 3;
/** Long enough to see a key that is set for a thousandth of the TTL. */
const LONG_TTL_MS = 200_000;
const PAUSE_MS = 20;
/** Each call has its own limit, because a lock may wait for seconds before it asks. */
const SIMULATED_CALL_LIMIT_MS = 8_000;
/** If one key stands for all resources, the workers compete for it. A slow lock needs several attempts to win. */
const ATTEMPTS_MIN = 8;
const DAY_MS = 86_400_000;

interface Trial {
  readonly lock: ForeignLock;
  readonly init: WorkerInit;
  /** Absent if the nodes cannot be read, or the lab knows the lock. Its `keyPrefix` is then taken as it is. */
  readonly readKeys: ReadKeys | undefined;
  /** The first throw-away name, and the start of the others. */
  readonly name: string;
  /** Collects the leases during which the nodes were read. */
  readonly watched: WatchedLease[];
}

interface WarmedUp {
  /** `undefined` if the search for the key is left to the first worker. */
  readonly keyLayout: Learned;
  /** Whether this worker searched the nodes, and found no sign of the lock. */
  readonly isOffNodes: boolean;
  /** See `LockContext`. */
  readonly namePrefix?: string;
}

const BOUND_NAME =
  "it keeps the first name that it is asked for, and ignores later names. Each worker warms up with a name of its own, " +
  'so the workers would not compete. For a leader election, pass your lock one constant name, such as "leader".';

/** A lease that shows a mistake in the user's wrapper. */
class WrapperError extends Error {}

export async function warmUp(given: Omit<Trial, "name" | "watched">): Promise<WarmedUp> {
  const { isSimulated, keyPrefix, plan, strategy, runResources, mayWriteElsewhere } = given.init;
  // A simulated lock reaches no server, and a key prefix is random already.
  const tag = isSimulated === true || keyPrefix !== "" ? "" : `${randomTag()}:`;
  const trial: Trial = {
    ...given,
    name: `${keyPrefix}${LAB_KEY_PREFIX}warm-up:${tag}${plan.id}`,
    watched: [],
  };
  try {
    const named = await learnFromOwnResources(trial);
    // A lock that escapes its names leaves letters and digits unchanged.
    const random =
      tag !== "" && runResources !== undefined && isForeignLock(strategy) ? `lab${randomTag()}` : "";
    if (named === undefined && tag !== "" && (await isElsewhere(trial)))
      return { keyLayout: NO_KEY, isOffNodes: true, namePrefix: random };
    // The lab reads only the nodes of plain Redis.
    const namePrefix =
      random !== "" && (!isRedis(given.init) || (await mayWriteElsewhere?.()) === true) ? random : "";
    const keyLayout = named ?? (await learnFromRunResources(trial, namePrefix));
    const isOff = typeof keyLayout === "object" && isOffNodes(keyLayout, trial);
    return { keyLayout, isOffNodes: isOff, namePrefix: isOff ? random : namePrefix };
  } catch (error) {
    const mistake = error instanceof WrapperError ? error.message : await wrongOrder(trial);
    if (mistake === undefined) throw error;
    return { keyLayout: mistake, isOffNodes: false };
  }
}

/** A `withLock` that failed may only take its arguments in another order. One call in that order decides it. */
async function wrongOrder({ lock: { jobs }, name }: Trial): Promise<string | undefined> {
  if (jobs === undefined) return undefined;
  const resource = `${name}:order`;
  const trying = within(WARM_UP_TTL_MS, jobs.takesWorkLast(resource, WARM_UP_TTL_MS));
  if (!(await trying.catch(() => false))) return undefined;
  return (
    `the lab called ${jobs.signature}, but this withLock takes the work as its third argument. ` +
    "If its second is a TTL in milliseconds, write: `export const create = () => ({ withLock: (name, work, ttlMs) => withLock(name, ttlMs, work) });`"
  );
}

function isOffNodes(layout: KeyLayout, { init, watched }: Trial): boolean {
  if (init.runResources === undefined || watched.length === 0 || layout.keys !== undefined) return false;
  // An unrelated key can change during one release by chance. So without a known key, half of the leases must show one.
  return watched.filter(showsLock).length < (layout === NO_KEY ? watched.length / 2 : 1);
}

/** No key has the resource's name, but the lock may still be on the nodes, under a digest or a constant. */
async function isElsewhere(trial: Trial): Promise<boolean> {
  if (!isOffNodes(NO_KEY, { ...trial, watched: trial.watched.map(withoutCounters) })) return false;
  // A key that the release leaves to expire shows only when it is set again.
  const watch = (): Promise<WatchedLease> =>
    watchLease(trial, `${trial.name}:again`, { settleMs: PAUSE_MS }).then(withoutCounters);
  return findRecurringKey(await watch(), await watch()) === undefined;
}

async function learnFromOwnResources(trial: Trial): Promise<Learned> {
  const { lock, init, readKeys } = trial;
  // A simulated process has no cold code, and an adapter has been warmed up.
  const isWarm = init.isSimulated === true || lock.isRemote === true;
  const isFirst = init.runResources !== undefined;
  // A second look shows whether each lease has a key of its own.
  const neededCount = isFirst && readKeys !== undefined ? 2 : 1;
  const layouts: KeyLayout[] = readKeys === undefined ? [{ keyPrefix: lock.keyPrefix ?? "" }] : [];
  let refusal: string | undefined;
  for (let round = 1; round <= ROUNDS; round++) {
    // A release that deletes nothing must not block the next round.
    const resource = round > 1 ? `${trial.name}:${round}` : trial.name;
    const isKnown = layouts.length === neededCount;
    const lease = await watchLease(isKnown ? { ...trial, readKeys: undefined } : trial, resource, {
      isLong: round === ROUNDS && layouts.length === 0 && refusal === undefined,
      // The grant may have come before the slower nodes stored the key.
      settleMs: isKnown || round === 1 ? 0 : round * PAUSE_MS,
    });
    const found = findNamedKey(lease);
    const [first = lease] = trial.watched;
    if (found === undefined && usesKeyOf(first.resource, lease)) return BOUND_NAME;
    if (typeof found === "object") layouts.push(found);
    // A lock that releases too early shows its key only in the first round, which does not wait.
    else refusal = found ?? refusal;
    // If the lock has one key for all resources, further rounds only keep the first worker waiting.
    if (isWarm && (layouts.length === neededCount || (found === undefined && !isFirst))) break;
  }
  return layouts.length > 0 ? agreedLayout(layouts) : refusal;
}

/** A key that does not contain its resource's name, such as a digest or a constant, is found by locking that resource. */
async function learnFromRunResources(trial: Trial, namePrefix: string): Promise<Learned> {
  const { init } = trial;
  if (init.runResources === undefined) return undefined;
  // On shared servers, the key could be another application's.
  if (init.keyPrefix !== "") return NO_KEY;
  let layout: KeyLayout = NO_KEY;
  for (const resource of init.runResources) {
    const watch = (): Promise<WatchedLease> =>
      watchLease(trial, namePrefix + resource, { settleMs: PAUSE_MS });
    const found = findRecurringKey(await watch(), await watch());
    if (typeof found === "string") return found;
    const key = found?.keys?.[namePrefix + resource];
    if (found === undefined || key === undefined || Object.values(layout.keys ?? {}).includes(key))
      return NO_KEY;
    layout = { ...found, keys: { ...layout.keys, [resource]: key } };
  }
  return layout;
}

interface Watch {
  readonly isLong?: boolean;
  readonly settleMs: number;
}

/** On a busy machine, an extension or a release can time out, or come after the lease has expired. */
async function watchLease(trial: Trial, resource: string, watch: Watch): Promise<WatchedLease> {
  const untilMs = performance.now() + (trial.init.isSimulated === true ? 0 : PATIENCE_MS);
  for (let failureCount = 1; ; failureCount++) {
    try {
      return await watchOneLease(trial, resource, watch);
    } catch (error) {
      const isMistake = error instanceof WrapperError || error instanceof TypeError;
      if (isMistake || performance.now() >= untilMs) throw error;
      // If the release failed too, the key stays. A lock that waits for that key may count the wait against its new
      // lease, and fail again. So after a second failure, the key gets time to expire.
      await pause(failureCount > 1 ? WARM_UP_TTL_MS : PAUSE_MS);
    }
  }
}

async function watchOneLease(
  trial: Trial,
  resource: string,
  { isLong = false, settleMs }: Watch,
): Promise<WatchedLease> {
  const { lock, init, readKeys } = trial;
  const acquire = (): Promise<unknown> =>
    acquireFree(trial, {
      resource,
      ttlMs: WARM_UP_TTL_MS,
      // On a busy machine, a new client's handshake can time out several times.
      forMs: init.isSimulated === true ? 0 : PATIENCE_MS,
    });
  // A lock may refuse the long TTL.
  const lease = await (isLong
    ? acquireFree(trial, { resource, ttlMs: LONG_TTL_MS, forMs: 0 }).catch(acquire)
    : acquire());
  const hint = (lock.keyPrefix ?? "") + resource;
  const release = async (handle: unknown): Promise<unknown> =>
    await within(callLimitMs(init), Promise.resolve(lock.release(handle)));
  const { value, held, extended } = await useLease(trial, lease, { hint, settleMs }).catch(
    async (error: unknown) => {
      // The key would block the next attempt. The first error is the one to report.
      init.onWarmUpCall?.("release");
      await release(lease).catch(() => undefined);
      throw error;
    },
  );
  init.onWarmUpCall?.("release");
  await release(handleAfter(lease, extended)).catch(blameRelease);
  init.onWarmUpCall?.("returned");
  await pause(PAUSE_MS);
  const hasOthers = held.flat().some((key) => key.resource !== hint);
  const released = (hasOthers ? await readKeys?.(hint) : undefined) ?? [];
  const watched = { resource, value, hint, held, released };
  if (readKeys !== undefined) trial.watched.push(watched);
  return watched;
}

/** Reads the nodes while the lease is held, and then extends it. */
async function useLease(
  { lock, init, readKeys }: Trial,
  lease: unknown,
  { hint, settleMs }: Watch & Pick<WatchedLease, "hint">,
): Promise<Pick<WatchedLease, "value" | "held"> & { readonly extended: unknown }> {
  if (readKeys !== undefined) assertClock(lock, lease);
  if (settleMs > 0) await pause(settleMs);
  const value = lock.value?.(lease);
  const held = (await readKeys?.(hint)) ?? [];
  if (lock.jobs !== undefined) assertMilliseconds(held);
  if (lock.extend !== undefined) init.onWarmUpCall?.("extend");
  const extended = await within(callLimitMs(init), Promise.resolve(lock.extend?.(lease, WARM_UP_TTL_MS)));
  init.onWarmUpCall?.("returned");
  return { value, held, extended };
}

/** Keeps a TypeError as one, because `watchLease` does not try again after it. */
function blameRelease(cause: unknown): never {
  const message = `acquire succeeded, but release failed: ${cause instanceof Error ? cause.message : String(cause)}`;
  throw cause instanceof TypeError ? new TypeError(message, { cause }) : new Error(message, { cause });
}

export const callLimitMs = ({ isSimulated }: WorkerInit): number =>
  isSimulated === true ? SIMULATED_CALL_LIMIT_MS : PATIENCE_MS;

/** Keeps trying for at least `forMs`. */
async function acquireFree(
  { lock, init }: Trial,
  { resource, ttlMs, forMs }: { readonly resource: string; readonly ttlMs: number; readonly forMs: number },
): Promise<unknown> {
  const untilMs = performance.now() + forMs;
  // The key of an earlier lease may have to expire first.
  const request = { resource, ttlMs, waitMs: 1.5 * WARM_UP_TTL_MS };
  let attemptCount = 0;
  const count = (): void => {
    attemptCount += 1;
    init.onWarmUpCall?.("acquire");
  };
  for (;;) {
    count();
    const outcome = await within(callLimitMs(init), acquireInTime(lock, request, count));
    if (outcome.kind === "held") {
      init.onWarmUpCall?.("returned");
      return outcome.held;
    }
    if (performance.now() < untilMs || (outcome.code === "contended" && attemptCount < ATTEMPTS_MIN))
      continue;
    const remedy = forMs > 0 ? ". If its commands time out on a busy machine, raise --node-timeout-ms." : "";
    const { cause = `acquire returned null, false or 0${remedy}` } = outcome;
    throw withCommand(cause instanceof Error ? cause : new Error(String(cause)));
  }
}

/** ioredis says which command a server has refused. Its arguments may be secret. */
function withCommand(error: Error): Error {
  const command: unknown = Reflect.get(error, "command");
  if (error.name !== "ReplyError" || typeof command !== "object" || command === null) return error;
  const name = String(Reflect.get(command, "name")).toUpperCase();
  const advice = `A healthy Redis gave this answer to the lock's ${name}, so check how the lock passes that command's arguments to its client.`;
  return new Error(`${error.message.replace(/\.$/, "")}. ${advice}`, { cause: error });
}

/** The lab cannot tell a parameter in seconds from a lock that uses the wrong unit, so it accuses neither. */
function assertMilliseconds(held: Snapshot): void {
  const seconds = held.flat().map(({ expiresInMs }) => (expiresInMs ?? 0) / 1000);
  if (!seconds.some((left) => left <= WARM_UP_TTL_MS && left > 0.99 * WARM_UP_TTL_MS)) return;
  throw new WrapperError(
    `the lab passed withLock a TTL of ${WARM_UP_TTL_MS} milliseconds as its third argument, and it set an expiry of ${WARM_UP_TTL_MS} seconds. ` +
      "If that parameter is in seconds, pass your own TTL: `withLock: (name, work) => withLock(name, work, 30)`. If it is in milliseconds, the lock uses the wrong unit.",
  );
}

/** Detects a deadline that is a duration, in seconds, or on the other clock. */
function assertClock(lock: ForeignLock, lease: unknown): void {
  const untilMs = lock.validUntilMs?.(lease);
  if (untilMs === undefined) return;
  const leftMs = untilMs - Date.now();
  if (lock.clock === "monotonic" ? Math.abs(leftMs) >= DAY_MS : leftMs >= -DAY_MS) return;
  throw new WrapperError(
    `validUntilMs returned ${untilMs} for a new lease. Return a time like Date.now(), or like performance.now() with clock: "monotonic".`,
  );
}
