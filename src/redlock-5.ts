/**
 * The method names of the `redlock` package, version 5, with this coordinator's defaults: the restart guard is on.
 * For the defaults of redlock 5, use `/drop-in`. docs/guides/migrating.md compares the two.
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
