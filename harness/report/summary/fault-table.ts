/**
 * The table of a pass: one row for each fault, the worst first.
 *
 *     Fault                   Result       What to do
 *     Pause of over 5 s       two holders  Limit of every lease: use fencing tokens
 *     Small clock drift       no new harm  Harmless without a late holder
 *     Holder is killed        safe
 *     Failover                not tested   Add --allow failover
 *
 * A fault is `safe` only if it met a lock, and no violation occurred while it was active.
 */
import { type Situation, SITUATION_NAMES, SITUATIONS } from "../../model/faults/situations.ts";
import { groupBy } from "../../model/group-by.ts";
import { isRenewing } from "../../model/locks/renewal.ts";
import { timeText } from "../../model/time-text.ts";
import type { Exposure, HarmKind } from "../../verdict/exposure.ts";
import { type Circumstances, type Danger } from "./dangers.ts";
import {
  NEVER_TOLD,
  outcomeOfDelay,
  TOLD_TO_STOP,
  outcomeOfDanger,
  outcomeOfSituation,
  type Outcome,
  RESULTS,
  situationOfDanger,
} from "./fault-outcomes.ts";
import { type FaultRow, unmetIn } from "./summary.ts";

export interface TableFacts extends Pick<Circumstances, "isFenced" | "hasTokens" | "renewal" | "renewalGap"> {
  readonly exposure: Exposure | undefined;
  /** The dangers that the record shows. */
  readonly seen: readonly Danger[];
  /** The dangers of every lease, whether or not they showed. */
  readonly inherent: readonly Danger[];
  /** The lock may renew itself, although the record has no `renewal`. */
  readonly mayRenew?: boolean;
  /** Harmless here, but perhaps by luck. */
  readonly unproven?: readonly Situation[];
  /** The lock's servers cannot have these. */
  readonly impossible?: readonly Situation[];
  /** Experiments that belong to a situation, and did not run. */
  readonly skipped?: readonly { readonly situation: Situation | undefined; readonly name: string }[];
  /** How to test a situation that met no lock. */
  readonly howToTest: (name: Situation) => string;
}

interface Fault {
  readonly name: string;
  /** The worst first. Empty if the fault gets no row. */
  readonly outcomes: readonly Outcome[];
}

export function faultRows(facts: TableFacts): readonly FaultRow[] {
  const outcomes = new Map(SITUATION_NAMES.map((name) => [name, outcomesOf(name, facts)]));
  const shown = SITUATION_NAMES.filter((name) => !isCovered(name, outcomes));
  const others = facts.seen.filter((danger) => situationOf(danger, facts) === undefined);
  const faults: readonly Fault[] = [
    ...shown.map((name) => ({ name: nameOf(name, facts), outcomes: outcomes.get(name) ?? [] })),
    ...[...groupBy(others, nameOfOther)].map(([name, dangers]) => ({
      name,
      outcomes: worstOfEachRemedy(dangers.map((danger) => outcomeOfDanger(danger, facts))),
    })),
  ];
  return faults
    .toSorted((left, right) => rankOf(left.outcomes[0]) - rankOf(right.outcomes[0]))
    .flatMap(({ name, outcomes: own }) => own.map((one, at) => ({ fault: at === 0 ? name : "", ...one })));
}

/** Without renewals, a pause and long work end a lease alike, so they share a row. */
const situationOf = (danger: Danger, { renewal }: TableFacts): Situation | undefined =>
  danger.code === "long-work" && !isRenewing(renewal) ? "long-pause" : situationOfDanger(danger);

function worstOfEachRemedy(outcomes: readonly Outcome[]): readonly Outcome[] {
  const worstFirst = outcomes.toSorted((left, right) => rankOf(left) - rankOf(right));
  const byRemedy = groupBy(worstFirst, ({ advice }) => advice.split(": ").at(-1));
  return [...byRemedy.values()].flatMap((same) => same.slice(0, 1));
}

const rankOf = (outcome: Outcome | undefined): number =>
  outcome === undefined ? RESULTS.length : RESULTS.indexOf(outcome.result);

/** A minor situation needs no row if the row of its family already gives it a result that is no better. */
function isCovered(name: Situation, all: ReadonlyMap<Situation, readonly Outcome[]>): boolean {
  const family = SITUATION_NAMES.find((other) => other === SITUATIONS[name].family);
  const [lead] = family === undefined ? [] : (all.get(family) ?? []);
  const [own] = all.get(name) ?? [];
  return lead !== undefined && lead.result !== "not tested" && rankOf(lead) <= rankOf(own);
}

function outcomesOf(name: Situation, facts: TableFacts): readonly Outcome[] {
  const dangers = facts.seen.filter((danger) => situationOf(danger, facts) === name);
  const skipped = (facts.skipped ?? []).filter(({ situation }) => situation === name);
  const ofDangers = [
    ...dangers.map((danger) => outcomeOfDanger(danger, facts)),
    ...skipped.map((one): Outcome => ({ result: "not known", advice: `Not tested: ${one.name}` })),
  ];
  const counted = countedOutcome(name, facts);
  if (counted === undefined) return worstOfEachRemedy(ofDangers);
  // A cause says more than a count, unless the count shows a worse harm.
  const isWorse = ofDangers.every((one) => rankOf(counted) < rankOf(one));
  return worstOfEachRemedy(isWorse ? [counted, ...ofDangers] : ofDangers);
}

/** What the counts of the exposure say about a situation. */
function countedOutcome(name: Situation, facts: TableFacts): Outcome | undefined {
  const { exposure, inherent, unproven = [], impossible = [], renewal } = facts;
  const counts = exposure?.situations[name];
  const [limit] = inherent.filter((danger) => situationOfDanger(danger) === name);
  if (counts === undefined) {
    if (!unmetIn(exposure).includes(name) || impossible.includes(name)) return undefined;
    return { result: "not tested", advice: facts.howToTest(name) };
  }
  if (counts.harmed > 0) return harmfulOutcome(name, counts, facts);
  if (counts.expired !== undefined) return { result: "not known", advice: "The lab expired the key early" };
  // A longer outage would have failed the renewals.
  if (renewal === "reported" && SITUATIONS[name].stopsRenewal) return { ...TOLD_TO_STOP, result: "not seen" };
  if (renewal === "silent" && SITUATIONS[name].stopsRenewal) return { ...NEVER_TOLD, result: "not seen" };
  if (limit !== undefined) return { result: "not seen", advice: outcomeOfDanger(limit, facts).advice };
  if (unproven.includes(name)) return { result: "not seen", advice: "One run can miss it: try more seeds" };
  // Whether a late holder harms the data depends on the resource, and not on the lock.
  return SITUATIONS[name].defeats === "holder" ? undefined : { result: "safe", advice: "" };
}

type Counts = Exposure["situations"][string];

function harmfulOutcome(name: Situation, counts: Counts, facts: TableFacts): Outcome {
  const { harms = { other: counts.harmed }, met, harmed } = counts;
  const kinds = Object.keys(harms);
  const has = (kind: HarmKind): boolean => kinds.includes(kind);
  // Only a fault between a holder and its servers can itself fail a renewal.
  const isOutage = SITUATIONS[name].stopsRenewal === true;
  if (isOutage && has("cut-off") && facts.renewal === "silent") return NEVER_TOLD;
  if (has("alone")) return outcomeOfSituation(name, facts);
  if (isOutage && has("cut-off") && facts.renewal === "reported") return TOLD_TO_STOP;
  if (has("other")) return { result: "check fails", advice: "For the evidence, open the report" };
  if (has("delay")) return outcomeOfDelay(facts.seen);
  const partners = [...new Set(kinds.map((kind) => partnerText(kind, facts)))].sort();
  const others = partners
    .join(" or ")
    .replace("an outage", isOutage ? "another outage" : "$&")
    .replace(/ or an? /, " or ");
  return harmed < met
    ? { result: "no new harm", advice: `Harmless without ${others}` }
    : { result: "not known", advice: `Always came with ${others}` };
}

/** The other fault that the harm needed. */
function partnerText(kind: string, { renewal }: TableFacts): string {
  const situation = SITUATION_NAMES.find((name) => name === kind && name !== "long-pause");
  if (situation !== undefined) return SITUATIONS[situation].words;
  if (kind === "outage" || (kind === "cut-off" && isRenewing(renewal))) return "an outage";
  return "a late holder";
}

function nameOf(name: Situation, { exposure, renewal, renewalGap, mayRenew = false }: TableFacts): string {
  if (name !== "long-pause" || mayRenew) return SITUATIONS[name].row;
  const [shortestMs, longestMs] = exposure?.ttlsMs ?? [0, Infinity];
  const hasOneTtl = shortestMs === longestMs;
  if (!isRenewing(renewal) || renewal === "hidden")
    return hasOneTtl ? `Pause or work over ${timeText(longestMs)}` : "Pause or work past TTL";
  if (renewalGap === undefined) return SITUATIONS[name].row;
  // Just before a renewal, the key has less than one TTL left.
  const share = 1 - renewalGap.intervalMs / renewalGap.ttlMs;
  if (!hasOneTtl) return `Pause over ${Math.max(0, 5 * Math.floor(20 * share))}% of TTL`;
  return `Pause of over ${timeText(Math.max(0, Math.round((share * longestMs) / 100) * 100))}`;
}

/** For a danger that no particular fault brings about. */
function nameOfOther({ code, severity }: Danger): string {
  if (severity === "bug") return "A bug that is allowed";
  if (code === "missing-release") return "A release fails";
  return ["long-work", "stopped-renewal", "unnoticed-expiry", "ignored-signal"].includes(code)
    ? "Work outlasts the lock"
    : "Other";
}
