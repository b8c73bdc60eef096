/** The `recommendation` field of evaluation.json: one verdict on Redlock, derived from the answers. */
import { answerOf, requestedCases } from "./answers.ts";
import { isPriced } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import { assess, type Assessment } from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";

interface Recommendation {
  readonly purpose: Parameters["purpose"];
  readonly rule: string;
  readonly redlock: "use" | "do-not-use" | "undecided";
  /** The choice, and the choice among separate locks. */
  readonly cheapest: string | undefined;
  readonly cheapestLock: string | undefined;
  /** Fewest servers first. */
  readonly assessments: readonly Assessment[];
  readonly text: string;
}

const RULES = {
  fenceable: "no damage if the resource's database issues and checks the tokens",
  neither: "the fewest faults that give two holders",
  efficiency: "no damage without a fault, and work resumes after every fault",
};

export function recommend(candidates: readonly CandidateResult[], parameters: Parameters): Recommendation {
  const { purpose, resource } = parameters;
  const lockCase = purpose === "efficiency" ? purpose : resource === "neither" ? resource : "fenceable";
  const answers = requestedCases(parameters).map((forCase) => answerOf(candidates, forCase, parameters));
  const lock = answerOf(candidates, lockCase, {
    ...parameters,
    resource: resource === "neither" ? resource : undefined,
  });
  const redlocks = candidates.filter(({ name }) => name.startsWith("redlock-")).map(({ name }) => name);
  const chosen = candidates.find(({ name }) => name === lock.choice);
  const verdict = redlocks.includes(lock.choice ?? "") ? "use" : "do-not-use";
  const hasConsensus = candidates.some((own) => own.design === "consensus" && own.notMeasured === undefined);
  const weighsDowntime = parameters.maxRecoveryMs !== undefined || isPriced(parameters);
  // Redlock must beat a consensus lock for correctness, and one server must win on more than its size.
  const isDecided =
    verdict === "use" ? purpose === "efficiency" || hasConsensus : chosen?.servers !== 1 || weighsDowntime;
  return {
    purpose,
    rule: `${RULES[lockCase]}. Cheapest: least waste, then lowest yearly cost, fewest servers, shortest stop.`,
    redlock: chosen === undefined || redlocks.length === 0 || !isDecided ? "undecided" : verdict,
    cheapest: answers[0]?.choice ?? lock.choice,
    cheapestLock: lock.choice,
    assessments: candidates
      .filter(({ failsOpen }) => failsOpen !== true || resource !== "neither")
      .toSorted((left, right) => left.servers - right.servers)
      .map((result) => assess(result, lockCase, parameters)),
    text: answers
      .flatMap(({ condition, headline, reasons }) => [`${condition}: ${headline}`, ...reasons])
      .join(" "),
  };
}
