/** Contract steps: commands, clock moves and restarts. Plain data, so they can be generated and shrunk. */
import type { NodeAnswer, NodeCommand } from "../../../harness/execution/simulation/redis/node-command.ts";
import { GUARD_KEY, QUARANTINE_KEY } from "../../../src/core/guard/guard-record.ts";

/** Both clocks are frozen except during these moves. */
export type ClockMove =
  /** Real time passes, and the clock advances at its rate. */
  | { readonly kind: "pass"; readonly durationMs: number }
  | { readonly kind: "jump-clock"; readonly byMs: number }
  | { readonly kind: "set-clock-rate"; readonly rate: number };

/** The process is killed, the clock moves while it is down, and it is started again. */
export interface Restart {
  readonly kind: "restart";
  readonly cause: "killed" | "power-loss";
  readonly whileDown: readonly ClockMove[];
}

/** While held, syncs of the append-only file report success and make nothing durable. */
export interface HoldSync {
  readonly kind: "hold-sync";
  readonly isHeld: boolean;
}

export type ContractStep = NodeCommand | ClockMove | HoldSync | Restart;

export const RESOURCES = ["r1", "r2", "r3"] as const;

/** All keys that a sequence may touch. */
export const KEYS = [...RESOURCES, GUARD_KEY, QUARANTINE_KEY] as const;

/** The clock's initial value, large enough to be stepped back. */
export const CLOCK_START_MS = 1_000_000_000;

export interface SeenKey {
  readonly resource: string;
  readonly value: string;
  /** `null`: no expiry. */
  readonly expiresInMs: number | null;
}

/** The reply to a command, or the live keys after any other step. */
export type Seen =
  | { readonly kind: "answer"; readonly answer: NodeAnswer }
  | { readonly kind: "keys"; readonly keys: readonly SeenKey[] };

/** One of the two nodes. */
export interface ContractSide {
  /** Resets the node and runs the steps. Returns one observation per step, plus the final keys. */
  run(steps: readonly ContractStep[]): Promise<readonly Seen[]>;
}

export function isClockMove(step: ContractStep): step is ClockMove {
  return step.kind === "pass" || step.kind === "jump-clock" || step.kind === "set-clock-rate";
}
