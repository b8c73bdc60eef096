/**
 * The method names of the `redlock` package, version 5, with this coordinator's defaults: the restart guard is on.
 * For the defaults of redlock 5, use `/drop-in`. This entry also differs from `/drop-in` in these ways:
 *
 * - It converts the retry settings into a time limit. They are the only settings that a single call can override.
 *   `retryCount: 200` outlasts the quarantine of new servers.
 * - `attempts` holds only the last attempt.
 * - If the lock is taken, it throws `ResourceLockedError` and emits no `error` event. Here that class is a subclass of
 *   `ExecutionError`.
 * - `extend` returns the same handle, and `release` never rejects.
 * - It ignores `automaticExtensionThreshold`.
 * - It has no default export, no `clients` property and no custom scripts.
 * - Its settings can include the options of the main API, except `reentrant`.
 * - It opens one extra connection for each ioredis client. Each `Redlock` object checks the servers, so prefer one object
 *   for each process.
 */
export {
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  ExecutionError,
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  type ExecutionStats,
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  Lock,
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  Redlock,
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  type RedlockAbortSignal,
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  ResourceLockedError,
} from "./compat/redlock-5/redlock.ts";
export type {
  /** @deprecated Use the main entry, or `/drop-in` for the API of redlock 5. */
  Settings,
} from "./compat/redlock-5/settings.ts";
