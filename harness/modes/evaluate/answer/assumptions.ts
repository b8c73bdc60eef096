/** What an answer rests on: the team's numbers, and what the run left out. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { type Candidate, CANDIDATES } from "../candidates.ts";
import { missingNumbers } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, type FaultName } from "../fault-list.ts";
import { duration, faultsText, figure, frequencyText, money, namesText, priceText } from "./phrases.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { failsOverAfterLease, teamLease } from "../pricing/team-lease.ts";

/** A partial run can name only the best of what it compared. */
export function leftOut(candidates: readonly CandidateResult[], { faults }: Parameters): readonly string[] {
  const gaps = [...absentCandidates(candidates), ...absentFaults(faults)];
  if (gaps.length === 0) return [];
  const pointer = gaps.some((gap) => gap.includes(" only ")) ? " `evaluate --from` shows a full run." : "";
  return [`This run ${gaps.join(". It ")}.${pointer}`];
}

/** Names whichever list is shorter, as does the next. */
function absentCandidates(candidates: readonly CandidateResult[]): readonly string[] {
  const measured = candidates.filter(({ notMeasured }) => notMeasured === undefined);
  const absent = CANDIDATES.filter(({ name }) => !measured.some((own) => own.name === name));
  const isRedis = ({ system }: Candidate): boolean => system === "redis";
  if (absent.length === 0) return [];
  if (measured.length === 0) return ["measured no candidate"];
  if (measured.every(isRedis) && !absent.some(isRedis))
    return ["compared only Redis, and left out Sentinel, PostgreSQL, etcd and ZooKeeper"];
  return [
    absent.length > measured.length
      ? `measured only ${namesText(measured)}`
      : `left out ${namesText(absent)}`,
  ];
}

function absentFaults(faults: readonly FaultName[]): readonly string[] {
  const tried = faults.filter((fault) => fault !== "none");
  const untried = FAULT_NAMES.filter((fault) => fault !== "none" && !faults.includes(fault));
  if (untried.length === 0) return [];
  if (tried.length === 0) return ["tried no fault"];
  return [
    untried.length > tried.length ? `tried only ${faultsText(tried)}` : `did not try ${faultsText(untried)}`,
  ];
}

export function numbersText(parameters: Parameters): string {
  const { faultsPerYear = {}, costPerServerPerYear: server } = parameters;
  const given = (value: number | undefined, text: (value: number) => string): readonly string[] =>
    value === undefined ? [] : [text(value)];
  const numbers = [
    ...given(parameters.faultsPerServerPerYear, (rate) => `a server fails ${frequencyText(rate)}`),
    ...given(parameters.repairMs, (ms) => `a repair takes ${duration(ms)}`),
    ...given(parameters.failoverMs, (ms) => `a failover takes ${duration(ms)}`),
    ...given(server, (cost) => `a server costs ${money(priceText(cost), parameters)} a year`),
    ...given(
      parameters.costPerMinuteDown,
      (cost) => `a minute down costs ${money(priceText(cost), parameters)}`,
    ),
    ...given(
      parameters.costPerIncident,
      (cost) => `a second holder costs ${money(priceText(cost), parameters)}`,
    ),
    ...given(
      parameters.costPerNewSystemPerYear,
      (cost) => `a new system costs ${money(priceText(cost), parameters)} a year`,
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
    ...(failsOverAfterLease({ isManaged: true }, parameters)
      ? [
          `A crashed primary gives no second holder, because the TTL of ${duration(teamLease(parameters).ttlMs)} ends before the failover does.`,
        ]
      : []),
  ].join(" ");
}

export function missingPricesText(parameters: Parameters): readonly string[] {
  const missing = missingNumbers(parameters);
  if (missing.length === 0) return [];
  const wanted = numbersText(parameters) === "" ? "your numbers" : listText(missing);
  return [`Without prices, fewer servers win. For costs, give ${wanted} in --profile.`];
}
