/** What an answer rests on: the team's numbers, and what the run left out. The HTML report bundles this file. */
import { type Candidate, CANDIDATES, isRedlock } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, type FaultName } from "../fault-list.ts";
import { runningOf } from "../pricing/team-faults.ts";
import { failsOverAfterLease, needsRenewal, teamLease, untriedLeaseText } from "../pricing/team-lease.ts";
import { isOnlyDatabase, teamTitle } from "../products.ts";
import { LAG_TEXT } from "./figures.ts";
import { needOf } from "./plan.ts";
import { duration, faultsText, figure, frequencyText, money, namesText } from "./phrases.ts";

const RESOURCE_TEXTS = {
  transactional: "All effects are in one database.",
  fenceable: "The resource can check a token.",
  neither: "The resource cannot check a token.",
} as const;

const PAID_SERVERS =
  "Your Redlock servers count at their price. If you would keep them without the lock, set serversHaveOtherJob.";

export function assumptionsOf(parameters: Parameters): readonly string[] {
  return [
    ...(failsOverAfterLease({ design: "primary-replica" }, parameters) && !needsRenewal(parameters)
      ? [
          `A crashed primary gives no second holder, because the TTL of ${duration(teamLease(parameters).ttlMs)} ends before the failover does.`,
        ]
      : []),
    ...untriedLeaseText(parameters),
    `${LAG_TEXT} So a failover loses only the newest locks, unless Sentinel is forced to fail over.`,
    "Servers fail independently, and a rival always waits for the lock. If the work fills over 80% of the TTL, a lost lock counts as a second holder. A fault counts only if it has a rate, and its damage only if a second holder has a price.",
    "Our coordinator does not let a restarted server vote for the maximum TTL, which is 30 s by default. So if most servers restart together, it grants nothing for that long. With another client, delay each restart by the longest TTL.",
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

/** What the team said about itself. A forwarded report states it before any table. */
export function inputsOf(parameters: Parameters): readonly string[] {
  const { cannotUseNode = false, serversHaveOtherJob = false } = parameters;
  const running = runningOf(parameters);
  const isPaid = ({ name }: Candidate): boolean => isRedlock(name) && !serversHaveOtherJob;
  const free = running
    .filter((lock) => !isPaid(lock))
    .map((lock) => ({
      title: isOnlyDatabase(lock, parameters) ? "PostgreSQL" : teamTitle(lock, parameters),
    }));
  return [
    ...(parameters.purpose === "efficiency" ? ["A duplicate only wastes work."] : []),
    ...(needOf(parameters) === "correctness" ? ["A second holder does damage."] : []),
    ...(parameters.resource === undefined ? [] : [RESOURCE_TEXTS[parameters.resource]]),
    `${numbersOf(parameters).join(", ")}.`,
    ...(free.length === 0
      ? []
      : [`You already run ${namesText(free)}, so those servers cost nothing extra.`]),
    ...(running.some(isPaid) ? [PAID_SERVERS] : []),
    ...running
      .filter(({ name }) => isRedlock(name))
      .slice(0, 1)
      .flatMap(protectionOf),
    ...(cannotUseNode ? ["You cannot use our Node.js client."] : []),
  ];
}

function protectionOf({ settings }: Candidate): readonly string[] {
  if (settings.restartGuard === true) return ["Your Redlock runs our coordinator."];
  return settings.persistence === undefined
    ? ['"Unprotected" means without fsync or a wait after restarts.']
    : [];
}

function numbersOf(parameters: Parameters): readonly string[] {
  const { faultsPerYear = {}, costPerServerPerYear: server } = parameters;
  const given = (value: number | undefined, text: (value: number) => string): readonly string[] =>
    value === undefined ? [] : [text(value)];
  const lease = (name: "ttlMs" | "holdMs"): string =>
    duration(teamLease(parameters)[name]) +
    (parameters.defaulted?.includes(name) === true ? " (assumed)" : "");
  return [
    `The TTL is ${lease("ttlMs")}`,
    `the work takes ${lease("holdMs")}`,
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
}
