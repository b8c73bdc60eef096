/** Commands are data, so the simulator parses nothing. The contract tests send the same commands to a real server. */
import type { DeleteCommand, ExtendCommand, GuardCommand, LockCommand } from "../../../../src/internal.ts";

/** The replies of PTTL. */
export const NO_EXPIRY = -1;
export const NO_KEY = -2;

/** A lock command that is a script. */
export type ScriptCommand = ExtendCommand | DeleteCommand;

export type NodeCommand =
  | LockCommand
  | GuardCommand
  /** EVALSHA of the lock command's script. */
  | { readonly kind: "call-cached"; readonly script: ScriptCommand }
  /** Unconditional SET; without `ttlMs` the key does not expire. */
  | { readonly kind: "write"; readonly resource: string; readonly value: string; readonly ttlMs?: number }
  /** Unconditional DEL. */
  | { readonly kind: "remove"; readonly resource: string }
  /** GET. */
  | { readonly kind: "read"; readonly resource: string }
  /** PTTL. */
  | { readonly kind: "lifetime"; readonly resource: string }
  | { readonly kind: "time" }
  /** INFO: only `role`, `run_id` and `uptime_in_seconds`. */
  | { readonly kind: "info" }
  /** FLUSHALL. */
  | { readonly kind: "flush-all" }
  /** SCRIPT FLUSH. */
  | { readonly kind: "flush-scripts" };

/** A reply in wire form. */
export type NodeAnswer = string | number | null | readonly string[] | NodeFailure;

/** An error reply. */
export interface NodeFailure {
  readonly kind: "failure";
  readonly message: string;
}
