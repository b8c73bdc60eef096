/**
 * Finds the rows for the table of a pass by experiment. For example, a run with a cut connection has two holders. The lab
 * runs the same workers without that fault. Only if this *control* is harmless does the fault get the row, and the lab
 * stores the run.
 *
 * The runs are the probes for safeguards and, in simulation, the trials (schedules/fault-trials.ts). If a fault gave no two
 * holders there, but a schedule of the search had two holders with only that fault, that schedule is tried too.
 */
import { join } from "node:path";
import { CAUSES } from "../../verdict/causes/cause-table.ts";
import type { CheckedSchedule } from "./check-schedule.ts";
import type { ExploreParameters, ExploreReport, Found } from "./output/explore-report.ts";
import type { FaultExperiment } from "../../report/summary/fault-table.ts";
import { type Harm, harmsOf } from "../../verdict/harms.ts";
import { adviceText, isSameOutcome, type Outcome } from "../../verdict/outcome.ts";
import type { Renewal } from "../../model/locks/renewal.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { SITUATIONS, type Situation, situationNamed } from "../../model/faults/situations.ts";
import type { SavePlace } from "./shrinking/save-counterexample.ts";
import type { Searched } from "./searcher.ts";
import { checkIndex } from "./schedules/search-schedule.ts";
import { type Fault, isTestOf } from "../../model/faults/fault.ts";
import { blockedStartIn } from "../../evidence/minority-outages.ts";
import { failuresIn } from "../../verdict/redis/minority-down.ts";
import { historyDigest } from "../../model/history/digest.ts";
import { incidentsOf, situationsOf } from "../../verdict/incidents.ts";
import { replayArguments } from "../flags.ts";
import { replayOf } from "../../runner/replay-command.ts";
import { resultFromHistory } from "../../verdict/check-run.ts";
import { runFolder } from "../../verdict/run-result.ts";
import { suspectOf } from "./explore-range.ts";
import { worstFirst } from "../../verdict/causes/cause.ts";
import { withoutAbsent } from "../../model/without-absent.ts";

/** A run that is stored already, if it has a place. */
export interface TriedRun {
  readonly checked: CheckedSchedule;
  readonly place?: Pick<Found, "folder" | "replay"> | undefined;
}

export interface ExperimentSetting extends Pick<Searched, "probe" | "tally"> {
  readonly question: ExploreParameters;
  readonly show: Omit<SavePlace, "index">;
}

const NEEDS_ALL_AT_START: Outcome = {
  result: "no lock",
  kind: "advice",
  remedy: "start once a majority has connected",
};

export async function faultExperiments(
  runs: readonly TriedRun[],
  setting: ExperimentSetting,
): Promise<NonNullable<ExploreReport["experiments"]>> {
  const experiments = new Experiments(setting);
  for (const run of runs) await experiments.add(run);
  for (const [name, index] of Object.entries(setting.tally.suspects ?? {})) {
    const plan = experiments.givesTwoHolders(name) ? undefined : suspectPlan(name, index, setting.question);
    const checked = plan && (await setting.probe(plan));
    if (checked !== undefined) await experiments.add({ checked }, { countsOnlyHarm: true });
  }
  return experiments.all.map(({ outcomes, ...experiment }) => ({
    ...experiment,
    outcomes: outcomes.map(({ tookMs, ...one }) => ({
      ...one,
      advice: adviceText(one),
      ...withoutAbsent({ tookMs }),
    })),
  }));
}

class Experiments {
  readonly all: FaultExperiment[] = [];
  readonly #setting: ExperimentSetting;
  /** By the JSON of the workers. Most runs share theirs. */
  readonly #controls = new Map<string, readonly Harm[] | undefined>();

  constructor(setting: ExperimentSetting) {
    this.#setting = setting;
  }

  /** Whether the fault, or its family, has shown the worst that a suspect could. */
  givesTwoHolders(fault: string): boolean {
    const names = [fault, situationNamed(fault)?.family];
    const outcomes = this.all.flatMap((one) => (names.includes(one.faults[0]) ? one.outcomes : []));
    return outcomes.some(({ result }) => result === "two holders");
  }

  async add({ checked, place }: TriedRun, { countsOnlyHarm = false } = {}): Promise<void> {
    const { history, plan, isVacuous } = checked;
    if (isTestOf("minority", plan)) {
      this.#addSilence(checked);
      this.#addAcceptedFailure(checked);
      this.#addBlockedStart(checked);
      return;
    }
    const all = this.#harmsIn(checked);
    // An accepted bug has its own row. But a run that shows it does not prove that the fault is safe.
    const harms = all.filter((harm) => !this.#isAccepted(harm));
    if (harms.length === 0 && all.length > 0) return;
    const met = situationsOf(incidentsOf({ history, plan }));
    if (harms.length === 0) {
      const isEvidence = met.length === 1 && !isVacuous && !countsOnlyHarm && !needsRival(met);
      if (isEvidence) this.all.push({ faults: met, outcomes: [] });
      return;
    }
    const faults = plan.faults.length === 0 && met.length === 0 ? ["long-work"] : met;
    const outcomes = this.#newOutcomes(faults, await this.#withoutControl(harms, checked));
    if (faults.length !== 1 || outcomes.length === 0) return;
    const { folder, replay } = place ?? this.#store(checked, harms);
    this.all.push({ faults, outcomes, folder, replay });
  }

  /** A fault on a minority says nothing about the same fault on all nodes. So such a trial adds only rows of "no lock". */
  #addSilence(checked: CheckedSchedule): void {
    const isSilence = ({ minority }: Outcome): boolean => minority !== undefined;
    const harms = this.#harmsIn(checked).filter(isSilence);
    if (harms.length === 0 || this.all.some(({ outcomes }) => outcomes.some(isSilence))) return;
    const faults = situationsOf(incidentsOf(checked));
    this.all.push({ faults, outcomes: this.#newOutcomes(faults, harms), ...this.#store(checked, harms) });
  }

  /** A fault is not safe if the lock fails when only a minority has it, even if that bug is accepted. */
  #addAcceptedFailure(checked: CheckedSchedule): void {
    // A witness may have failed before the trial's own worker.
    const failure = failuresIn(checked).at(-1);
    if (failure === undefined || failure.outage.isTaken === true) return;
    const harms = this.#harmsIn(checked).filter((harm) => this.#isAccepted(harm));
    if (harms[0] === undefined) return;
    const outcome = { result: "no lock", kind: "accepted", remedy: harms[0].code } as const;
    this.#addOnce(situationsLike(failure.outage.fault), outcome, () => this.#store(checked, harms));
  }

  /** These trials come last. If a running process got no lock either, a new one has the same reason. */
  #addBlockedStart(checked: CheckedSchedule): void {
    if (blockedStartIn(checked) === undefined) return;
    const known = this.all.flatMap(({ outcomes }) => outcomes).find(({ result }) => result === "no lock");
    // The row of a silent minority has a name of its own, which covers the start.
    if (known?.minority !== undefined) return;
    const outcome = known ?? NEEDS_ALL_AT_START;
    this.#addOnce(["start-outage"], outcome, () => this.#store(checked, []));
  }

  /** Gives the outcome to each of the faults that lacks it. */
  #addOnce(
    faults: readonly Situation[],
    outcome: Outcome,
    store: () => Pick<Found, "folder" | "replay">,
  ): void {
    const known = this.all.filter(({ outcomes }) => outcomes.some((one) => isSameOutcome(one, outcome)));
    const added = faults.filter((name) => !known.some((one) => one.faults.includes(name)));
    if (added.length === 0) return;
    const place = store();
    this.all.push(...added.map((name) => ({ faults: [name], outcomes: [outcome], ...place })));
  }

  #isAccepted({ code, result }: Harm): boolean {
    return result === "bug" && this.#setting.question.accept?.includes(code) === true;
  }

  get #renewal(): Renewal | undefined {
    return this.#setting.question.renewal ?? this.#setting.tally.exposure?.renewal;
  }

  #harmsIn({ history, plan, evaluation }: CheckedSchedule): readonly Harm[] {
    const { accept } = this.#setting.question;
    return harmsOf({ history, plan, checkers: evaluation.checkers, accept }, this.#renewal);
  }

  /** The harms that the fault has added. On real servers a control takes too long, so a proven cause takes its place. */
  async #withoutControl(harms: readonly Harm[], { plan }: CheckedSchedule): Promise<readonly Harm[]> {
    if (plan.faults.length === 0) return harms;
    if (this.#setting.question.backend !== undefined) return harms.filter(({ code }) => code in CAUSES);
    const key = JSON.stringify(plan.workers);
    if (!this.#controls.has(key)) {
      const control = await this.#setting.probe({ ...plan, faults: [] });
      this.#controls.set(key, control && this.#harmsIn(control));
    }
    return this.#controls.get(key)?.length === 0 ? harms : [];
  }

  /** One for each result that the fault has no row with yet. A proven cause adds its own advice, and a longer time its run. */
  #newOutcomes(faults: readonly string[], harms: readonly Harm[]): readonly Outcome[] {
    const known = this.all.flatMap((one) => (one.faults[0] === faults[0] ? one.outcomes : []));
    const outcomes: Outcome[] = [];
    for (const { code, severity: _severity, seqs: _seqs, ...outcome } of harms) {
      const isAlike = (other: Outcome): boolean =>
        code in CAUSES ? isSameOutcome(other, outcome) : other.result === outcome.result;
      const isKnown = known.some(
        (other) => isAlike(other) && (other.tookMs ?? Infinity) >= (outcome.tookMs ?? 0),
      );
      if (!isKnown && !outcomes.some(isAlike)) outcomes.push(outcome);
    }
    return outcomes;
  }

  /** The run is stored as one that fails on its mildest harm, so that its page and its replay can tell the story. */
  #store({ plan, history }: CheckedSchedule, harms: readonly Harm[]): Pick<Found, "folder" | "replay"> {
    const { folder: results, options } = this.#setting.show;
    const folder = runFolder({ ...plan, repetition: 1 });
    const replay = replayOf(join(results.path, folder), [
      history.header.backend,
      ...replayArguments(options),
    ]);
    const title = "One fault alone";
    const summary = "The same workers do no harm without the fault.";
    const failOn = worstFirst(harms).at(-1)?.severity;
    const digest = history.header.backend === "simulated" ? historyDigest(history) : undefined;
    results.writeRun({
      ...withoutAbsent({ renewal: this.#renewal }),
      ...resultFromHistory({
        plan,
        history,
        failOn,
        accept: this.#setting.question.accept,
        digest,
        replay,
        title,
        summary,
      }),
    });
    return { folder, replay };
  }
}

/** To a client, a crashed server looks like a refused connection, and a stalled one like a silent link. */
function situationsLike(fault: Fault): readonly Situation[] {
  if (fault.kind !== "cut-link") return [fault.kind === "errors" ? "errors" : "slow-link"];
  return fault.how === "refuse" ? ["server-crash", "cut-link"] : ["stall", "cut-link"];
}

/**
 * Whether a late holder harms the data depends on the resource, and not on the lock. But a delayed write makes no holder
 * late if the lock renews itself meanwhile.
 */
const needsRival = (faults: readonly Situation[]): boolean =>
  faults.some((name) => SITUATIONS[name].defeats === "holder" && name !== "slow-write");

/** The schedule of this index that made the fault a suspect, without its other faults and its jobs that throw. */
function suspectPlan(name: string, index: number, question: ExploreParameters): RunPlan | undefined {
  if (question.backend !== undefined) return undefined;
  const { systematic, ...generated } = checkIndex(index, question);
  const { plan } = [generated, ...systematic].find((one) => suspectOf(one) === name) ?? {};
  if (plan === undefined) return undefined;
  const workers = plan.workers.map(({ jobThrows: _throws, jobThrowsAtOnce: _atOnce, ...worker }) => worker);
  return { ...plan, variant: `${name}-${index}`, workers, faults: name === "long-work" ? [] : plan.faults };
}
