/**
 * Takes a few leases with a foreign lock before the run starts, which connects it and shows its keys.
 *
 * The lock may have bugs, and may be connected to the user's own server. A careless release of `orders` would delete
 * the user's data of that name. So the lock first gets throw-away names, such as `redlock-lab:9f2c41d7`:
 *
 *     the nodes then show            the sighting   the first worker
 *     lock:redlock-lab:9f2c41d7      named          knows the key of every resource
 *     a digest, or a constant key    unnamed        locks each resource of the run, to find its key
 *     no sign of a lock              elsewhere      gives the run random names
 *
 * The run also gets random names if the lock is on the nodes, but may write to another server too. If a module
 * shows that only later, write-guard.ts stops it.
 */
import { isForeignLock } from "../../../model/locks/libraries.ts";
import { isRedis } from "../../../model/system-name.ts";
import {
  type KeyLayout,
  LAB_KEY_PREFIX,
  PLAIN_NAMES,
  prefixOf,
  randomNames,
  type RunNames,
  throwAwayName,
} from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import {
  agreedLayout,
  findNamedKey,
  findRecurringKey,
  type Learned,
  NO_KEY,
  showsLock,
  usesKeyOf,
  type WatchedLease,
  withoutCounters,
} from "./key-layout.ts";
import { within } from "./module-lock.ts";
import { PAUSE_MS, type Subject, WARM_UP_TTL_MS, watchLease, WrapperError } from "./warm-up-lease.ts";

/** A lock is content with a quorum: the others are connected, and have the scripts, a little later. */
const ROUNDS = 3;

type WarmedUp =
  /** The first worker has searched the nodes. `off-nodes`: it found no sign of the lock there. */
  | { readonly kind: "on-nodes" | "off-nodes"; readonly keyLayout: KeyLayout; readonly names: RunNames }
  /** Any other worker. It has a layout only if its key had the resource's name. */
  | { readonly kind: "connected"; readonly keyLayout: KeyLayout | undefined }
  /** The lock works, but the lab cannot check its leases. */
  | { readonly kind: "refused"; readonly reason: string };

/** What the throw-away names have shown. */
type Sighting =
  { readonly kind: "named"; readonly keyLayout: KeyLayout } | { readonly kind: "unnamed" | "elsewhere" };

type Servers =
  /** The lock can reach no real server. */
  | "simulated"
  /** Other applications use them too, so each name already has the run's random key prefix. */
  | "shared"
  /** The lab has started them for this run. */
  | "private";

interface Trial extends Subject {
  readonly servers: Servers;
  /** The first throw-away name. The others add a digit to it. */
  readonly name: string;
  /** Collects the leases during which the nodes were read. */
  readonly watched: WatchedLease[];
}

const BOUND_NAME =
  "it keeps the first name that it is asked for, and ignores later names. Each worker warms up with a name of its own, " +
  'so the workers would not compete. For a leader election, pass your lock one constant name, such as "leader".';

/** @throws the lock's own error, if it cannot lock a free resource. */
export async function warmUpModule(subject: Subject): Promise<WarmedUp> {
  const { keyPrefix, plan, runResources } = subject.init;
  if (subject.init.skipsWarmUp === true) return { kind: "connected", keyLayout: undefined };
  const servers = serversOf(subject.init);
  const name = servers === "private" ? throwAwayName() : `${keyPrefix}${LAB_KEY_PREFIX}warm-up:${plan.id}`;
  const trial: Trial = { ...subject, servers, name, watched: [] };
  try {
    if (runResources !== undefined) return await searchNodes(trial, runResources);
    return { kind: "connected", keyLayout: await findNamedLayout(trial) };
  } catch (error) {
    const reason = error instanceof WrapperError ? error.message : await wrongOrder(trial);
    if (reason === undefined) throw error;
    return { kind: "refused", reason };
  }
}

function serversOf({ isSimulated, keyPrefix }: WorkerInit): Servers {
  if (isSimulated === true) return "simulated";
  return keyPrefix.length > 0 ? "shared" : "private";
}

/** The first worker finds the keys, and chooses the names, for all workers. */
async function searchNodes(trial: Trial, resources: readonly string[]): Promise<WarmedUp> {
  const sighting = await sightLock(trial);
  if (sighting.kind === "elsewhere") return { kind: "off-nodes", keyLayout: NO_KEY, names: safeNames(trial) };
  const names = await namesOnNodes(trial);
  const keyLayout =
    sighting.kind === "named" ? sighting.keyLayout : await findKeysOf(resources, names, trial);
  return isOffNodes(keyLayout, trial.watched)
    ? { kind: "off-nodes", keyLayout, names: safeNames(trial) }
    : { kind: "on-nodes", keyLayout, names };
}

async function sightLock(trial: Trial): Promise<Sighting> {
  const keyLayout = await findNamedLayout(trial);
  if (keyLayout !== undefined) return { kind: "named", keyLayout };
  if (trial.servers !== "private" || !isOffNodes(NO_KEY, trial.watched.map(withoutCounters)))
    return { kind: "unnamed" };
  // A key that the release leaves to expire shows only when it is set again.
  const [first, second] = await leaseTwice(trial, `${trial.name}:${ROUNDS + 1}`);
  const recurring = findRecurringKey(withoutCounters(first), withoutCounters(second));
  return { kind: recurring === undefined ? "elsewhere" : "unnamed" };
}

/** Locks the throw-away names. @returns `undefined` if no key had its resource's name. */
async function findNamedLayout(trial: Trial): Promise<KeyLayout | undefined> {
  const { lock, init, readKeys } = trial;
  // A simulated process has no cold code, and an adapter has been warmed up.
  const isWarm = trial.servers === "simulated" || lock.isRemote === true;
  const isFirst = init.runResources !== undefined;
  // A second look shows whether each lease has a key of its own.
  const neededCount = isFirst && readKeys !== undefined ? 2 : 1;
  const layouts: KeyLayout[] = readKeys === undefined ? [{ keyPrefix: lock.keyPrefix ?? "" }] : [];
  let refusal: string | undefined;
  for (let round = 1; round <= ROUNDS; round++) {
    const isKnown = layouts.length === neededCount;
    const hasSeenKey = layouts.length > 0 || refusal !== undefined;
    const found = await runRound(trial, round, isKnown ? "known" : hasSeenKey ? "seen" : "unseen");
    if (typeof found === "object") layouts.push(found);
    // A lock that releases too early shows its key only in the first round, which does not wait.
    else refusal = found ?? refusal;
    // If the lock has one key for all resources, further rounds only keep the first worker waiting.
    if (isWarm && (layouts.length === neededCount || (found === undefined && !isFirst))) break;
  }
  if (layouts.length > 0) return agreedLayout(layouts);
  if (refusal !== undefined) throw new WrapperError(refusal);
  return undefined;
}

/** @param key what the earlier rounds have shown. Once the key is known, a round only warms the lock up. */
async function runRound(trial: Trial, round: number, key: "unseen" | "seen" | "known"): Promise<Learned> {
  // A release that deletes nothing must not block the next round.
  const resource = round > 1 ? `${trial.name}:${round}` : trial.name;
  if (key === "known") {
    await watchLease({ ...trial, readKeys: undefined }, resource, { settleMs: 0 });
    return undefined;
  }
  const lease = await watchFreeName(trial, resource, {
    isLong: round === ROUNDS && key === "unseen",
    // The grant may have come before the slower nodes stored the key.
    settleMs: round === 1 ? 0 : round * PAUSE_MS,
  });
  trial.watched.push(lease);
  const found = findNamedKey(lease);
  if (found === undefined && usesKeyOf(trial.name, lease)) throw new WrapperError(BOUND_NAME);
  return found;
}

/**
 * An adapter has already shown that it can lock. But on a busy machine its SETNX may time out, and leave a key without
 * an expiry. The search is to report that bug, so the warm-up takes another name.
 */
async function watchFreeName(
  ...[subject, resource, watch]: Parameters<typeof watchLease>
): Promise<WatchedLease> {
  try {
    return await watchLease(subject, resource, watch);
  } catch (error) {
    if (subject.lock.isRemote !== true || error instanceof WrapperError) throw error;
    return await watchLease(subject, subject.init.keyPrefix + throwAwayName(), watch);
  }
}

/** Whether a user's lock gets a resource such as `orders` without a key prefix, and can reach the user's servers. */
export const canNameUserData = (init: WorkerInit): boolean =>
  serversOf(init) === "private" && isForeignLock(init.strategy);

/** The names for a lock that may write outside the nodes. */
function safeNames({ init }: Trial): RunNames {
  return canNameUserData(init) ? (init.requiredNames ?? randomNames()) : PLAIN_NAMES;
}

async function namesOnNodes(trial: Trial): Promise<RunNames> {
  const { init } = trial;
  if (!canNameUserData(init)) return PLAIN_NAMES;
  if (init.requiredNames !== undefined) return init.requiredNames;
  // The lab reads only the nodes of plain Redis, so on other systems it has not seen where the lock is.
  if (!isRedis(init)) return randomNames();
  const servers = [...new Set(await init.otherServers?.())].sort();
  return servers.length > 0 ? randomNames(servers) : PLAIN_NAMES;
}

/** A key that does not contain its resource's name, such as a digest or a constant, is found by locking that resource. */
async function findKeysOf(resources: readonly string[], names: RunNames, trial: Trial): Promise<KeyLayout> {
  // The key could be another application's.
  if (trial.servers === "shared") return NO_KEY;
  if (names.kind === "plain") trial.init.onPlainNames?.();
  let layout: KeyLayout = NO_KEY;
  for (const resource of resources) {
    const name = prefixOf(names) + resource;
    const found = findRecurringKey(...(await leaseTwice(trial, name)));
    if (typeof found === "string") throw new WrapperError(found);
    const key = found?.keys?.[name];
    if (found === undefined || key === undefined || Object.values(layout.keys ?? {}).includes(key))
      return NO_KEY;
    layout = { ...found, keys: { ...layout.keys, [resource]: key } };
  }
  return layout;
}

async function leaseTwice(trial: Trial, resource: string): Promise<readonly [WatchedLease, WatchedLease]> {
  const first = await watchLease(trial, resource, { settleMs: PAUSE_MS });
  const second = await watchLease(trial, resource, { settleMs: PAUSE_MS });
  trial.watched.push(first, second);
  return [first, second];
}

function isOffNodes(layout: KeyLayout, watched: readonly WatchedLease[]): boolean {
  if (watched.length === 0 || layout.keys !== undefined) return false;
  // An unrelated key can change during one release by chance. So without a known key, half of the leases must show one.
  return watched.filter(showsLock).length < (layout === NO_KEY ? watched.length / 2 : 1);
}

/** A `withLock` that failed may only take its arguments in another order. One call in that order decides it. */
async function wrongOrder({ lock: { jobs }, name }: Trial): Promise<string | undefined> {
  if (jobs === undefined) return undefined;
  const resource = `${name}:0`;
  const trying = within(WARM_UP_TTL_MS, jobs.takesWorkLast(resource, WARM_UP_TTL_MS));
  if (!(await trying.catch(() => false))) return undefined;
  return (
    `the lab called ${jobs.signature}, but this withLock takes the work as its third argument. ` +
    "If its second is a TTL in milliseconds, write: `export const create = () => ({ withLock: (name, work, ttlMs) => withLock(name, ttlMs, work) });`"
  );
}
