/** What an answer rests on: the team's numbers, and what the run left out. The HTML report bundles this file. */
import { CANDIDATES } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, type FaultName } from "../fault-list.ts";
import { failsOverAfterLease, teamLease, untriedLeaseText } from "../pricing/team-lease.ts";
import { duration, faultsText, figure, frequencyText, money, namesText } from "./phrases.ts";

export function assumptionsOf(parameters: Parameters): readonly string[] {
  return [
    ...numbersText(parameters),
    ...untriedLeaseText(parameters),
    "Servers fail independently, a rival always waits for the lock, and a holder stops when it cannot renew. A fault counts only if it has a rate, and its damage only with costPerIncident.",
    "Our coordinator has restart protection by default: if most servers restart together, it grants nothing for the maximum TTL. With another client, delay each restart by the longest TTL.",
  ];
}

/** A partial run can name only the best of what it compared. */
export function leftOut({ faults, candidates, alreadyRuns = [] }: Parameters): readonly string[] {
  const absent = CANDIDATES.filter(
    ({ name, design }) => design !== "database" && alreadyRuns.includes(name) && !candidates.includes(name),
  );
  const gaps = [
    ...(absent.length === 0 ? [] : [`left out ${namesText(absent)}, which you run`]),
    ...absentFaults(faults),
  ];
  return gaps.length === 0 ? [] : [`This run ${gaps.join(". It ")}. \`evaluate --from\` shows a full run.`];
}

/** Names whichever list is shorter. */
function absentFaults(faults: readonly FaultName[]): readonly string[] {
  const tried = faults.filter((fault) => fault !== "none");
  const untried = FAULT_NAMES.filter((fault) => fault !== "none" && !faults.includes(fault));
  if (untried.length === 0) return [];
  if (tried.length === 0) return ["tried no fault"];
  return [
    untried.length > tried.length ? `tried only ${faultsText(tried)}` : `did not try ${faultsText(untried)}`,
  ];
}

function numbersText(parameters: Parameters): readonly string[] {
  const { faultsPerYear = {}, costPerServerPerYear: server } = parameters;
  const given = (value: number | undefined, text: (value: number) => string): readonly string[] =>
    value === undefined ? [] : [text(value)];
  const numbers = [
    ...given(parameters.faultsPerServerPerYear, (rate) => `a server fails ${frequencyText(rate)}`),
    ...given(parameters.repairMs, (ms) => `a repair takes ${duration(ms)}`),
    ...given(parameters.failoverMs, (ms) => `a failover takes ${duration(ms)}`),
    ...given(server, (cost) => `a server costs ${money(cost, parameters)} a year`),
    ...given(parameters.costPerMinuteDown, (cost) => `a minute down costs ${money(cost, parameters)}`),
    ...given(parameters.costPerIncident, (cost) => `a second holder costs ${money(cost, parameters)}`),
    ...given(
      parameters.costPerNewSystemPerYear,
      (cost) => `a new system costs ${money(cost, parameters)} a year`,
    ),
    ...FAULT_NAMES.flatMap((fault) =>
      given(
        faultsPerYear[fault],
        (rate) => `${faultsText([fault])} ${rate === 0 ? "never" : frequencyText(rate)}`,
      ),
    ),
    ...given(parameters.locksPerDay, (count) => `${figure(count)} locks a day`),
    ...given(parameters.maxRecoveryMs, (ms) => `a crash may stop work for ${duration(ms)}`),
  ];
  const running = CANDIDATES.filter(({ name }) => parameters.alreadyRuns?.includes(name));
  return [
    ...(numbers.length === 0 ? [] : [`The numbers: ${numbers.join(", ")}.`]),
    ...(running.length === 0
      ? []
      : [`You already run ${namesText(running)}, so those servers cost nothing extra.`]),
    ...(failsOverAfterLease({ design: "primary-replica" }, parameters)
      ? [
          `A crashed primary gives no second holder, because the TTL of ${duration(teamLease(parameters).ttlMs)} ends before the failover does.`,
        ]
      : []),
  ];
}
