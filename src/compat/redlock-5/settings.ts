/** Translates the settings of `/redlock-5` to coordinator options. */
import { assertKnownOptions } from "../../arguments.ts";
import { misuse } from "../../errors.ts";
import { REDLOCK_OPTIONS, type RedlockOptions } from "../../options.ts";

/** The settings of redlock 5, plus the coordinator's own options. */
export interface Settings extends Omit<RedlockOptions, "reentrant"> {
  /** The name of each client's node, as in `createNodes`; default `A`, `B`, … */
  readonly names?: readonly string[];
  /** Attempts after the first, or -1 for no limit; default 10. Converted to the time that they would take. */
  readonly retryCount?: number;
  /** Mean wait between attempts in redlock 5, in milliseconds; default 200. */
  readonly retryDelay?: number;
  /** Largest deviation from `retryDelay`, in milliseconds; default 100. */
  readonly retryJitter?: number;
  /** Accepted but ignored: a lock is extended after a third of its TTL. */
  readonly automaticExtensionThreshold?: number;
}

/** Settings that one call can override. */
const RETRY_SETTINGS = ["retryCount", "retryDelay", "retryJitter", "automaticExtensionThreshold"] as const;
const SETTINGS = [...RETRY_SETTINGS, "names", ...REDLOCK_OPTIONS.filter((name) => name !== "reentrant")];
const DEFAULTS = { retryCount: 10, retryDelay: 200, retryJitter: 100 };
/** The wait for `retryCount: -1`: the largest allowed duration, about 31 years. */
const FOR_EVER_MS = 1e12;
const BASE_MS = 20;
const LEAST_MS = 1;

/**
 * Validates the settings and drops those that are `undefined`.
 *
 * @throws RedlockError `misuse` for a non-object or an unsupported name.
 */
export function settingsFrom(given: unknown): Settings {
  if (typeof given !== "object" || given === null || Array.isArray(given)) {
    throw misuse("settings must be an object, as in new Redlock(clients, { retryCount: 10 })");
  }
  const settings = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  if ("db" in settings) {
    throw misuse("db is not a setting: set it on the client, as in new Redis({ host, db: 3 })");
  }
  if ("reentrant" in settings) {
    throw misuse("reentrant is not supported by /redlock-5: use the Redlock of the main entry point");
  }
  assertKnownOptions("a Redlock", settings, SETTINGS);
  return settings;
}

/** Returns the options for the underlying coordinator. */
export function optionsFrom(settings: Settings): RedlockOptions {
  const { retryDelay = DEFAULTS.retryDelay, retryJitter = DEFAULTS.retryJitter } = settings;
  assertWait("retryDelay", retryDelay);
  assertWait("retryJitter", retryJitter);
  const retryCapMs = Math.max(LEAST_MS, retryDelay + retryJitter);
  return { retryCapMs, retryBaseMs: Math.min(BASE_MS, retryCapMs), ...ownOptions(settings) };
}

/** Returns the wait limit of an acquire: the mean total of `retryCount` delays in redlock 5. */
export function waitMsFrom(settings: Settings): number {
  const { retryCount = DEFAULTS.retryCount } = settings;
  const waitMs = meanWaitMs(settings);
  if (retryCount === -1 || retryCount === Infinity) return FOR_EVER_MS;
  if (!Number.isInteger(retryCount) || retryCount < 0) {
    throw misuse(`retryCount must be a whole number from 0, or -1 for no limit, not ${String(retryCount)}`);
  }
  return Math.min(FOR_EVER_MS, retryCount * waitMs);
}

/** redlock 5 waits `retryDelay` plus or minus `retryJitter`, clamped at 0. A timer takes at least 1 ms. */
function meanWaitMs(settings: Settings): number {
  const { retryDelay = DEFAULTS.retryDelay, retryJitter = DEFAULTS.retryJitter } = settings;
  assertWait("retryDelay", retryDelay);
  assertWait("retryJitter", retryJitter);
  const meanMs = retryJitter <= retryDelay ? retryDelay : (retryDelay + retryJitter) ** 2 / (4 * retryJitter);
  return Math.max(LEAST_MS, meanMs);
}

/** @throws RedlockError `misuse` if a call overrides a setting that only the constructor takes. */
export function assertPerCall(settings: Settings): void {
  const shared = Object.keys(settings).filter((name) => !PER_CALL.has(name));
  if (shared.length === 0) return;
  throw misuse(`${shared.join(", ")} cannot be set for one call: give it to new Redlock(clients, settings)`);
}

const PER_CALL = new Set<string>(RETRY_SETTINGS);

function ownOptions(settings: Settings): RedlockOptions {
  const own = Object.entries(settings).filter(([name]) => !PER_CALL.has(name) && name !== "names");
  return Object.fromEntries(own);
}

function assertWait(name: string, valueMs: unknown): void {
  if (typeof valueMs === "number" && valueMs >= 0 && valueMs <= FOR_EVER_MS) return;
  throw misuse(`${name} must be a number of milliseconds from 0 to 1e12, not ${String(valueMs)}`);
}
