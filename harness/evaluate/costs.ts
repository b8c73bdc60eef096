/** Combines the measurements with the team's own rates and prices. It invents none. The HTML report bundles this file. */
import type { Cell } from "./cell.ts";
import type { Parameters } from "./evaluation.ts";
import { type FaultName, hitsHolder } from "./fault-list.ts";
import { sum } from "./statistics.ts";

interface Measured {
  readonly servers: number;
  readonly cells: readonly Cell[];
}

export interface Estimate {
  readonly incidents: { readonly expected: number; readonly high: number } | undefined;
  readonly incidentsFenced: Estimate["incidents"];
  readonly downtimeSeconds: number | undefined;
  /** The servers alone. */
  readonly cost: number | undefined;
  /** The servers and the downtime. */
  readonly totalCost: number | undefined;
}

const DAY_MS = 86_400_000;
const YEAR_MS = 365 * DAY_MS;
/** The faults that show one, two and three servers down. No candidate survives more. */
const OVERLAPS: readonly FaultName[] = ["server-killed", "two-servers-lost", "majority-lost"];

export function cellOf({ cells }: Pick<Measured, "cells">, wanted: FaultName): Cell | undefined {
  return cells.find(({ fault }) => fault === wanted);
}

/** A rate for an unmeasured fault makes the total unknown. */
export function estimate(result: Measured, parameters: Parameters): Estimate {
  const { faultsPerYear = {}, locksPerDay, costPerServerPerYear, costPerMinuteDown, holdMs } = parameters;
  const rated = result.cells.filter(
    ({ fault, verdict }) => (faultsPerYear[fault] ?? 0) > 0 && verdict !== "not-applicable",
  );
  const total = (effect: (cell: Cell) => number): number =>
    sum(rated.map((cell) => (faultsPerYear[cell.fault] ?? 0) * effect(cell)));
  // Trials keep the lock busy. In production a server fault can do damage only while the lock is held.
  const exposure = ({ fault }: Cell): number =>
    locksPerDay === undefined || hitsHolder(fault) ? 1 : Math.min(1, (locksPerDay * holdMs) / DAY_MS);
  const incidents = (kind: "damaged" | "damagedFenced"): Estimate["incidents"] =>
    rated.length === 0 || rated.some(({ damaged }) => damaged.of === 0)
      ? undefined
      : {
          expected: total((cell) => (exposure(cell) * cell[kind].count) / cell[kind].of),
          high: total((cell) => exposure(cell) * cell[kind].high),
        };
  const hasRates = rated.length > 0 || parameters.faultsPerServerPerYear !== undefined;
  const downMs = hasRates
    ? total((cell) => downtimeMs(cell, parameters.repairMs)) + serverDowntimeMs(result, parameters)
    : NaN;
  const cost = result.servers * (costPerServerPerYear ?? NaN);
  const minuteCost = missingNumbers(parameters).length > 0 ? NaN : (costPerMinuteDown ?? NaN);
  return {
    incidents: incidents("damaged"),
    incidentsFenced: incidents("damagedFenced"),
    downtimeSeconds: known(downMs / 1000),
    cost: known(cost),
    totalCost: known(cost + (minuteCost * downMs) / 60_000),
  };
}

function known(value: number): number | undefined {
  return Number.isFinite(value) ? value : undefined;
}

/** The downtime of one fault; NaN if it is unknown. Without `repairMs`, a repair is as fast as in the trials. */
function downtimeMs({ availability }: Cell, repairMs: number | undefined): number {
  if (availability === undefined || availability.recoveryMs === null) return NaN;
  if (!availability.needsRepair) return availability.stoppedMs;
  return repairMs === undefined ? availability.downtimeMs : repairMs + availability.stoppedMs;
}

/**
 * The downtime per year from servers that fail independently. With `k` of them down at once, the first is repaired
 * after `repairMs / k` on average.
 */
function serverDowntimeMs(result: Measured, { faultsPerServerPerYear: rate, repairMs }: Parameters): number {
  if (rate === undefined) return 0;
  if (repairMs === undefined) return NaN;
  const downShare = Math.min(1, (rate * repairMs) / YEAR_MS);
  let timesPerYear = result.servers * rate;
  let totalMs = 0;
  for (const [index, fault] of OVERLAPS.entries()) {
    const down = index + 1;
    const cell = cellOf(result, fault);
    // An overlap that was left out of the evaluation is assumed to stop the candidate.
    if (cell === undefined) return totalMs + (timesPerYear * repairMs) / down;
    totalMs += timesPerYear * downtimeMs(cell, repairMs / down);
    if (cell.availability?.needsRepair !== false) break;
    timesPerYear *= ((result.servers - down) * downShare) / down;
  }
  return Math.min(totalMs, YEAR_MS);
}

/** The cost of a minute of outage above which `larger` is cheaper; Infinity if it never is. */
export function breakEven(smaller: Measured, larger: Measured, parameters: Parameters): number | undefined {
  if (parameters.faultsPerServerPerYear === undefined) return undefined;
  const [few, many] = [estimate(smaller, parameters), estimate(larger, parameters)];
  const savedMinutes = ((few.downtimeSeconds ?? NaN) - (many.downtimeSeconds ?? NaN)) / 60;
  const extraCost = (many.cost ?? NaN) - (few.cost ?? NaN);
  if (Number.isNaN(savedMinutes + extraCost)) return undefined;
  return savedMinutes > 0 ? extraCost / savedMinutes : Infinity;
}

/** The profile fields that a comparison in money still lacks. */
export function missingNumbers(parameters: Parameters): readonly string[] {
  const names = ["repairMs", "faultsPerServerPerYear", "costPerServerPerYear", "costPerMinuteDown"] as const;
  return names.filter((name) => parameters[name] === undefined);
}
