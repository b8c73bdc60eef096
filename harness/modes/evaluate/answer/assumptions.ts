/** What an answer rests on: the team's numbers, those that it lacks, and what the run left out. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { type Candidate, CANDIDATES } from "../candidates.ts";
import { isSameSetUp } from "../pricing/break-evens.ts";
import { isPriced, missingNumbers } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, FAULT_TEXTS, type FaultName } from "../fault-list.ts";
import {
  duration,
  faultsText,
  figure,
  frequencyText,
  grouped,
  money,
  namesText,
  priceText,
} from "./phrases.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { type Assessed, bestOf, type Field, fieldOf } from "../pricing/ranking.ts";
import { failsOverAfterLease, teamLease, withLease } from "../pricing/team-lease.ts";

/** Numbers that the profile lacks, and values that they could have. `text` names both. */
interface Guess {
  readonly field: string;
  readonly text: string;
  readonly changed: Parameters;
}

/** Longer leases and jobs than those of the trials, alone and together. */
const LEASES = [
  { ttlMs: 60_000 },
  { holdMs: 2000 },
  { ttlMs: 60_000, holdMs: 10_000 },
  { holdMs: 60_000 },
  { ttlMs: 600_000 },
];

/** Ranks again with other values for each number that the profile lacks, and names those that change the choice. */
export function decidingGaps(best: Assessed, field: Field, tiedWith: string | undefined): readonly string[] {
  const { forCase, parameters, pool } = field;
  const rivalsAt = (changed: Parameters): readonly Assessed[] =>
    bestOf(fieldOf(pool, forCase, changed)).filter(
      ({ name }, place) => place === 0 && name !== best.name && name !== tiedWith,
    );
  const flips = guessesOf(parameters).flatMap((guess) =>
    rivalsAt(guess.changed).map(({ title }) => ({ ...guess, text: `${guess.text}, use ${title}.` })),
  );
  // A crash can be safe only because our TTL is short, even if that does not change the choice.
  if (parameters.defaulted?.includes("ttlMs") === true && failsOverAfterLease(best, parameters)) {
    const changed = withLease(parameters, { ttlMs: parameters.failoverMs ?? 0 });
    const text = `${leaseGuessText(parameters, changed)} or more, a crash can give two holders.`;
    flips.push({ field: "lease", changed, text });
  }
  const rates = unratedFaults(field).filter((fault) => {
    // Maintenance is monthly, and other faults are rare.
    const faultsPerYear = { ...parameters.faultsPerYear, [fault]: fault === "empty-restart" ? 12 : 1 };
    return rivalsAt({ ...parameters, faultsPerYear }).some((rival) => !isSameSetUp(rival, best));
  });
  const names = rates.map((own) =>
    own === "empty-restart" ? "maintenance (restart-empty)" : FAULT_TEXTS[own][0],
  );
  return [
    ...grouped(flips, (flip) => flip.field).flatMap(([, some]) => some[0]?.text ?? []),
    ...(names.length === 0
      ? []
      : [`A rate for ${listText(names).replace(" and ", " or ")} can change the choice.`]),
  ];
}

/** Without a token, a clock jump has its own alternative. */
function unratedFaults({ forCase, parameters }: Field): readonly FaultName[] {
  const skipped = ["none", "server-killed", forCase === "neither" && "clock-jump"];
  return parameters.faults.filter(
    (fault) =>
      isPriced(parameters) && !skipped.includes(fault) && parameters.faultsPerYear?.[fault] === undefined,
  );
}

function guessesOf(parameters: Parameters): readonly Guess[] {
  const defaulted: readonly string[] = parameters.defaulted ?? [];
  const leases = LEASES.filter((own) => Object.keys(own).every((name) => defaulted.includes(name)));
  const guesses = (field: keyof Parameters, assumed: string, values: readonly number[]): readonly Guess[] =>
    (parameters[field] === undefined ? values : []).map((value) => ({
      field,
      changed: { ...parameters, [field]: value },
      text: `Without ${field}, we assume ${assumed}. With ${figure(value)}`,
    }));
  const work = [10, 100].map((servers) => servers * (parameters.costPerServerPerYear ?? 0));
  return [
    ...leases
      .map((own) => withLease(parameters, own))
      .map((changed) => ({ field: "lease", changed, text: leaseGuessText(parameters, changed) })),
    ...guesses("locksPerDay", "that the lock is always held", [10_000, 10]),
    ...guesses("costPerNewSystemPerYear", "0", work),
  ];
}

function leaseGuessText(parameters: Parameters, changed: Parameters): string {
  const names = (parameters.defaulted ?? []).filter((name) => changed.defaulted?.includes(name) !== true);
  const [assumed, other] = [parameters, changed].map((own) =>
    listText(names.map((name) => duration(teamLease(own)[name]))),
  );
  return `Without ${listText(names)}, we assume ${assumed ?? ""}. With ${other ?? ""}`;
}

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
    ...(failsOverAfterLease({ design: "primary-replica" }, parameters)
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
