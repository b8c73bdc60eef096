/**
 * Four kinds of dose, each with the boundary that Redlock's arithmetic gives it. A lease ends one drift allowance before
 * its keys expire. A dose is harmful if it lets a quorum vote for a rival before the lease ends.
 */
import { expect } from "vitest";
import {
  at,
  crashNode,
  type Injection,
  jumpClock,
  type LabOptions,
  skewClock,
} from "../../harness/testkit/vitest.ts";

export interface Dose {
  readonly ttlMs: number;
  /** How long before the end of a new lease a rival could acquire. A negative time is safe. */
  readonly harmMs: number;
  /** Default: the faults come at the first grant. */
  readonly atMs?: number | undefined;
}

export const UNGUARDED: LabOptions = { restartGuard: false };

const NODES = ["A", "B", "C", "D", "E"];
const leaseMsOf = (ttlMs: number): number => ttlMs - Math.ceil(ttlMs / 100) - 2;
const moment = ({ atMs }: Dose) => ({ when: atMs === undefined ? undefined : at(atMs) });
/** The time after the grant at which the keys are gone. */
const goneMs = ({ ttlMs, harmMs }: Dose): number => leaseMsOf(ttlMs) - harmMs;

export const BOUNDARIES: Readonly<Record<string, (dose: Dose) => readonly Injection[]>> = {
  downtime: (dose) => NODES.map((node) => crashNode(node, { downForMs: goneMs(dose), ...moment(dose) })),
  "clock rate": (dose) =>
    NODES.map((node) => skewClock(node, { rate: dose.ttlMs / goneMs(dose), ...moment(dose) })),
  jump: (dose) => NODES.map((node) => jumpClock(node, { byMs: dose.ttlMs - goneMs(dose), ...moment(dose) })),
  // After a vote of 3 to 2, one node that forgets the key is enough.
  minority: (dose) => [crashNode("E", { downForMs: goneMs(dose), ...moment(dose) })],
};

export function expectArithmetic(verdict: unknown, { harmMs }: Dose): void {
  if (harmMs > 0) expect(verdict).not.toHoldMutualExclusion();
  else expect(verdict).toHoldMutualExclusion();
}
