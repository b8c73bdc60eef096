/** The faults of a chaos run, as the checks of sections and exits see them. */
import type { NodeName } from "../../../model/history/event.ts";
import type { ChaosFault } from "../options.ts";

/** A time during which a fault was certainly in force. */
export interface FaultPeriod {
  /** `delay`: the short delay of all replies that release-pause.ts needs. */
  readonly kind: ChaosFault | "delay";
  /** Empty if it affects every instance. */
  readonly workers: readonly string[];
  readonly nodes: readonly NodeName[];
  /** A partition that refuses connections, and does not only drop traffic. */
  readonly isRefusal?: boolean;
  readonly fromMs: number;
  /** Infinite until it is healed. */
  toMs: number;
}

/** Commands may still be under way for this long after a fault begins or ends. */
export const IN_FLIGHT_MS = 250;

export const affects = ({ workers }: FaultPeriod, worker: string): boolean =>
  workers.length === 0 || workers.includes(worker);

/** A client that doubles its delay after each refused connection may stay away for as long as the nodes were down. */
export const backOffMs = ({ kind, isRefusal, fromMs, toMs }: FaultPeriod): number =>
  kind === "restart" || isRefusal === true ? toMs - fromMs : 0;

export const isDuring = ({ fromMs, toMs }: FaultPeriod, atMs: number): boolean =>
  fromMs - IN_FLIGHT_MS <= atMs && atMs <= toMs + IN_FLIGHT_MS;
