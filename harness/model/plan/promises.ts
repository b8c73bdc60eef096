/**
 * What a lock may promise besides mutual exclusion and calls that return:
 * - `availability`: the lock can be acquired once all faults have healed;
 * - `progress`: it is acquired within the bounds of the `recovery` and `progress` checkers;
 * - `time-limits`: every call returns within the bound of the `settling` checker;
 * - `cleanup`: it deletes its unused keys, and never uses an owner value twice;
 * - `api`: the contract of the public coordinator.
 */
export const PROMISES = ["availability", "progress", "time-limits", "cleanup", "api"] as const;

export type LockPromise = (typeof PROMISES)[number];

/** The worker that tests `availability`. It starts after all faults and waits for longer than any TTL. */
export const PROBE = "probe";

/** The worker that keeps asking for a lock that may be unprotected. */
export const RIVAL = "rival";

/** The worker that leaves its key on a minority of the nodes, and the worker that this minority then refuses. */
export const BLOCKER = "blocker";
export const OUTVOTED = "outvoted";
export const DELAYED = "delayed";

/** The id of the fault that keeps the blocker's release from a minority. */
export const BLOCKING_CUT = "cut-blocker";

/** The id of the waiter before whose last attempt the holder releases. */
export const LAST_TRY = "waiter";
