/** Explains a lease that a clock's wrong rate has ended. A larger drift allowance helps only against a small error. */
import { type KnownRun, isFenced } from "../claims.ts";
import { type Loss, lostText, type Breach } from "../facts.ts";
import type { Observed } from "./observations.ts";
import { eventsOf } from "../../../model/history/events-of.ts";

/** An allowance is a share of the TTL. Above half, too little of the lease would be left to use. */
const ALLOWANCE_MAX = 0.5;

export function expiryByFastClock(loss: Loss, run: KnownRun): Observed | undefined {
  const { node, end } = loss.key;
  if (end.kind !== "expired-by-rate" || end.rate - 1 <= run.history.header.driftFactor) return undefined;
  const cause = `node ${node}'s clock ran at ${end.rate} times the true rate, so it ${lostText(loss)}`;
  return { cause, seqs: loss.seqs, ...fixForRates([end.rate], run) };
}

/** For a lock whose keys the lab cannot read. */
export function driftBeyondAllowance(
  { assumption, text, seqs }: Breach,
  run: KnownRun,
): Observed | undefined {
  if (assumption !== "drift") return undefined;
  const recorded = eventsOf(run.history, "clock-rate-set").map(({ rate }) => rate);
  const planned = (run.plan?.faults ?? []).flatMap(({ fault }) => ("rate" in fault ? fault.rate : []));
  return { cause: text, seqs, ...fixForRates([...recorded, ...planned], run) };
}

/** It is absent if the usual fix, a larger allowance, can cover these rates. */
function fixForRates(rates: readonly number[], run: KnownRun): Pick<Observed, "fix"> {
  if (rates.every((rate) => Math.abs(rate - 1) <= ALLOWANCE_MAX)) return {};
  const repair = "Repair that clock, and monitor its rate; the lock cannot make up for so large an error";
  return { fix: isFenced(run) ? repair : `${repair}. To keep the data safe, check fencing tokens` };
}
