/** Answers "what should we use?" for each kind of resource, from the results alone. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { type BreakEven, breakEvensOf } from "../pricing/break-evens.ts";
import { unsafeFaults } from "../pricing/cell.ts";
import { isPriced, unpricedFaults } from "../pricing/costs.ts";
import { doubtsAbout, judgementsAbout, tiedRival, undecidedRivals } from "./doubts.ts";
import type { Parameters } from "../evaluation.ts";
import type { FaultName } from "../fault-list.ts";
import { capital, duration, faultsText, figure, grouped, namesText, percent, sentence } from "./phrases.ts";
import {
  type Assessed,
  type Assessment,
  bestOf,
  type Case,
  CASES,
  type Field,
  fieldOf,
  isWasteful,
  needsRepair,
  pricesIncidents,
  shortlist,
  wastedShare,
} from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { alternativesOf, limitMissedBy, unlockedRival, unlockedText, yearlyCost } from "./trade-offs.ts";

export interface Answer {
  readonly case: Case;
  readonly condition: string;
  /** Absent if no candidate is shown to qualify. */
  readonly choice: string | undefined;
  /** The lock that fails open and the choice, if the missing price of a duplicate decides between them. */
  readonly contenders?: readonly string[];
  /** The candidate that could have been the choice with other trials. */
  readonly tiedWith?: string | undefined;
  readonly headline: string;
  /** Why, and what would change the choice. */
  readonly reasons: readonly string[];
  /** The comparison behind it, which an overview omits. */
  readonly details: readonly string[];
  readonly breakEvens: readonly BreakEven[];
  /** The faults that can give the choice a second holder, but have no rate in the profile. */
  readonly unpriced: readonly FaultName[];
  readonly next: string;
  readonly assessments: readonly Assessment[];
}

type Explanation = Pick<Answer, "headline" | "reasons" | "details">;

/** It opens every answer for a resource that cannot check a token. A lock is only the second choice there. */
export const FIRST_CHOICE = "No lease is safe, so use an idempotency key.";

/** The guarded candidates are our coordinator. Another client gets their results only with this procedure. */
export const GUARD_ADVICE =
  "Without restart protection, lost data breaks Redlock too. Our coordinator has it by default. With another client, delay each restart by the longest TTL.";

/** A team with all effects in one database has that database, so this choice has no cost. */
const TRANSACTION =
  "Use a transaction, with no extra server. A failover must lose no commit, so replicate synchronously.";

const CONDITIONS: Readonly<Record<Case, string>> = {
  transactional: "If all effects are in one database",
  fenceable: "If the resource can check a token",
  neither: "If the resource cannot check a token (an email, a payment API)",
  efficiency: "If a duplicate only wastes work",
};

const EXPLANATIONS: Readonly<Record<Case, (best: Assessed, field: Field) => Explanation>> = {
  transactional: explainTransactional,
  fenceable: explainFenceable,
  neither: explainNeither,
  efficiency: explainEfficiency,
};

/** The cases that the user asked about. */
export function requestedCases({ purpose, resource }: Parameters): readonly Case[] {
  if (purpose === "efficiency") return ["efficiency"];
  return resource === undefined ? CASES : [resource];
}

/** All cases, the requested ones first. */
export function answersOf(candidates: readonly CandidateResult[], parameters: Parameters): readonly Answer[] {
  return [...new Set([...requestedCases(parameters), ...CASES])].map((forCase) =>
    answerOf(candidates, forCase, parameters),
  );
}

export function answerOf(all: readonly CandidateResult[], forCase: Case, parameters: Parameters): Answer {
  const field = fieldOf(all, forCase, parameters);
  const [best] = bestOf(field);
  const head = {
    case: forCase,
    condition: CONDITIONS[forCase],
    choice: best?.name,
    next: nextCommand(field),
    assessments: field.pool.map(({ candidate, status, faults }) => ({ candidate, status, faults })),
  };
  if (best === undefined) {
    const { headline, reasons } = withoutChoice(field);
    const opening = forCase === "neither" ? `${FIRST_CHOICE} Among the locks: ` : "";
    return { ...head, headline: opening + headline, reasons, details: [], breakEvens: [], unpriced: [] };
  }
  const isDatabase = best.design === "database";
  const { headline, reasons, details } = EXPLANATIONS[isDatabase ? "transactional" : forCase](best, field);
  const breakEvens = breakEvensOf(best, field);
  const open = unlockedRival(best, field);
  const tiedWith = tiedRival(best, field);
  const smaller = field.pool.filter(({ servers }) => servers < best.servers);
  return {
    ...head,
    ...(open && { contenders: [open.name, best.name] }),
    tiedWith,
    headline,
    reasons: isDatabase
      ? reasons
      : [
          ...reasons,
          ...yearlyCost(best, field),
          ...(needsRepair(best) === true
            ? [sentence(`${best.title} stops until a failed server is repaired`)]
            : []),
          ...(best.settings.restartGuard === true ? [GUARD_ADVICE] : []),
          ...alternativesOf(best, field, breakEvens).map(
            ({ condition, choice }) => `Use ${choice.title} instead if ${condition}.`,
          ),
          ...limitMissedBy(smaller, parameters),
          ...judgementsAbout(best, field),
          ...doubtsAbout(best, field, tiedWith),
        ],
    details: [...unlockedText(field), ...details],
    breakEvens,
    unpriced: unpricedFaults(best, parameters),
  };
}

function withoutChoice(field: Field): Pick<Answer, "headline" | "reasons"> {
  const { forCase, parameters, locks, pool } = field;
  if (parameters.method === 1) {
    const reason = "An earlier version measured this, without controls. Run the evaluation again.";
    return { headline: "Undecided.", reasons: [reason] };
  }
  if (pool.length === 0 && forCase === "transactional") {
    const overlapped = locks.filter((lock) => unsafeFaults(lock).length > 0);
    const isShown = overlapped.length > 0 && !locks.some(({ cells }) => cells.some(isDamage));
    const where = parameters.backend === "simulated" ? "Use real servers to" : "Add postgres-row to";
    const rest = `${where} compare PostgreSQL's row lock and version column with the locks.`;
    return isShown
      ? {
          headline: "You need no separate lock for safety.",
          reasons: [
            "In the trials that had two holders, the database's own check kept the rows right.",
            rest,
          ],
        }
      : { headline: "Undecided.", reasons: [rest] };
  }
  if (pool.length === 0) return { headline: "Undecided.", reasons: ["No separate lock was measured."] };
  const intact = pool.filter(({ design, cells }) => design === "database" && !cells.some(isDamage));
  const slow = limitMissedBy(intact, parameters);
  if (slow.length > 0)
    return {
      headline: TRANSACTION,
      reasons: [...slow, "No lock can shorten that database's stop after a crash."],
    };
  const failed = grouped(
    pool.filter(({ status }) => status === "fails"),
    ({ faults }) => faultsText(faults) || "a bug",
  ).map(([faults, some]) => `Ruled out by ${faults}: ${namesText(some)}.`);
  const open = undecidedRivals(field, "would be the choice");
  const headline = open.length === 0 ? "No candidate qualifies." : "Undecided.";
  return { headline, reasons: [...open, ...limitMissedBy(pool, parameters), ...failed] };
}

function isDamage({ safety }: CandidateResult["cells"][number]): boolean {
  return safety === "damage";
}

function faultCount({ cells }: CandidateResult): string {
  return countText(
    cells.filter(({ fault, isUnsupported }) => fault !== "none" && !isUnsupported).length,
    "fault",
  );
}

function throughput(result: CandidateResult): string {
  const { title, contention } = result;
  const rate = `${figure(contention?.commitsPerSecond)} commits/s`;
  const wait = contention === undefined ? "?" : duration(contention.longestWaitMs);
  return `${capital(title)}: ${rate}, ${percent(wastedShare(result))} wasted, waits up to ${wait}`;
}

function explainTransactional(best: Assessed, { pool, locks, parameters }: Field): Explanation {
  const lossy = pool.filter(({ design, cells }) => design === "database" && cells.some(isDamage));
  return {
    headline: TRANSACTION,
    reasons: [
      `The best set-up that we measured is ${best.title}: its rows stayed right under ${faultCount(best)}.`,
      ...(needsRepair(best) === true
        ? [`It stops until a failed ${best.servers > 1 ? "standby is replaced" : "server is repaired"}.`]
        : []),
      ...(best.needsManager === true
        ? ["Its failover needs a manager, such as Patroni, which the lab stood in for."]
        : []),
      ...lossy.map((own) => sentence(`${own.title} lost acknowledged writes`)),
      ...wasteText(pool, parameters),
      ...undecidedRivals({ forCase: "transactional", pool, locks, parameters }, "may be as good or better"),
    ],
    details: [
      ...lossy.map((own) => sentence(`${own.title} lost writes under ${faultsText(unsafeFaults(own))}`)),
      ...[...pool, ...shortlist(locks, { forCase: "fenceable", parameters }).slice(0, 1)].map(
        (result) => `${throughput(result)}.`,
      ),
    ],
  };
}

function wasteText(pool: readonly CandidateResult[], { contenders }: Parameters): readonly string[] {
  const [first] = pool.filter(isWasteful);
  if (first === undefined) return [];
  const share = percent(wastedShare(first));
  return [
    `${capital(first.title)} wasted ${share} of its work with ${contenders} workers, so it suits rare conflicts.`,
  ];
}

function explainFenceable(best: Assessed, { pool }: Field): Explanation {
  const failures = ({ cells }: CandidateResult): readonly FaultName[] =>
    cells.flatMap(({ fault, verdict }) =>
      verdict === "token-regression" || verdict === "damage-despite-fencing" ? [fault] : [],
    );
  const issuers = pool.filter(({ hasTokens }) => hasTokens);
  const sound = issuers.filter(
    (own) => failures(own).length === 0 && own.status === "meets" && !own.brokenIn,
  );
  const unsound = issuers.filter((own) => failures(own).length > 0);
  const verdict =
    unsound.every(({ system }) => system === "redis") && sound.length === 0
      ? "Do not take the tokens from the Redis masters: such counters repeated or went back."
      : `In these trials, a lock's own tokens held for ${listText(sound.map(withGaps)) || "no candidate"}.`;
  return {
    headline: `Use ${best.title}, with tokens from the resource's own database.`,
    reasons: [
      "If reads check the token too, this is safe with any lock or none, so cost and downtime decide.",
      ...(unsound.length === 0 ? [] : [verdict]),
    ],
    details: [
      "Storing the lock's random value with the read, and checking it with the write, is as safe. If the work fits into one transaction, a row lock is simpler.",
      "That database must never lose a commit. Its cost and outages are the same for every option, and are left out. An advisory lock in it would need no further server.",
      ...grouped(unsound, (own) => faultsText(failures(own))).map(
        ([faults, some]) => `The own tokens of ${namesText(some)} failed under ${faults}.`,
      ),
    ],
  };
}

function gapsText({ faults, status }: Assessed): string {
  return status !== "fails" && faults.length > 0 ? ` (not measured under ${faultsText(faults)})` : "";
}

function withGaps(result: Assessed): string {
  return result.title + gapsText(result);
}

function explainNeither(best: Assessed, { pool, parameters }: Field): Explanation {
  const unsafe = unsafeFaults(best);
  const outside = unsafe.every((fault) => best.outsideAssumptions.includes(fault)) ? "outside" : "despite";
  const ranked = pool.toSorted((left, right) => left.risks - right.risks);
  return {
    headline: `${FIRST_CHOICE} If you cannot, use ${best.title}.`,
    reasons: [
      `Among the locks that the fewest ${pricesIncidents(parameters) ? "unpriced " : ""}faults break, ${best.title} ranks first.`,
      unsafe.length === 0
        ? `It had one holder under the ${faultCount(best)} tested; add a paused holder before you rely on it.`
        : `It had two holders under ${faultsText(unsafe)}, ${outside} its stated assumptions.`,
      ...pool.flatMap(scenarioText),
      ...(pool.some(({ design }) => design === "consensus") ? [] : ["No consensus lock was measured."]),
    ],
    details: grouped(ranked, (own) => safetyText(own) + gapsText(own)).map(
      ([text, some]) => `${text}: ${namesText(some)}.`,
    ),
  };
}

function safetyText(result: CandidateResult): string {
  const unsafe = unsafeFaults(result);
  return unsafe.length === 0 ? "One holder in every trial" : `Two holders under ${faultsText(unsafe)}`;
}

function scenarioText({ title, cells, brokenIn = {} }: CandidateResult): readonly string[] {
  return cells.flatMap(({ fault, safety }) => {
    const scenario = safety === "held" ? brokenIn[fault] : undefined;
    return scenario === undefined
      ? []
      : `${capital(title)} held under ${faultsText([fault])} here, but scenario ${scenario} breaks its design, and it is ranked as broken.`;
  });
}

function explainEfficiency(best: Assessed, { pool, parameters }: Field): Explanation {
  const ground = best.perYear.totalCost === undefined ? "fewest servers" : "lowest yearly cost";
  const share = wastedShare(best);
  const waste = share === undefined ? "" : `, and it wasted ${percent(share)} of its work under contention`;
  return {
    headline: `Use ${best.title}.`,
    reasons: [`Of those that resumed after every fault tested, it has the ${ground}${waste}.`],
    details: [...wasteText(pool, parameters), ...pool.map((result) => `${throughput(result)}.`)],
  };
}

function nextCommand({ parameters }: Field): string {
  const { backend, own } = parameters;
  if (own !== undefined && backend === "simulated")
    return `npx --no-install redlock-lab explore --strategy ${own.strategy}`;
  const hasPrices = isPriced(parameters);
  if (backend !== "simulated") {
    return hasPrices
      ? "npx --no-install redlock-lab chaos --help"
      : "npx --no-install redlock-lab evaluate --from DIR --profile FILE";
  }
  const words = [
    "--from",
    ...(parameters.resource === undefined ? [] : [`--resource ${parameters.resource}`]),
    ...(parameters.purpose === "efficiency" ? ["--purpose efficiency"] : []),
    `--profile ${hasPrices ? "FILE" : "examples/profile.json"}`,
  ];
  return `npx --no-install redlock-lab evaluate ${words.join(" ")}`;
}
