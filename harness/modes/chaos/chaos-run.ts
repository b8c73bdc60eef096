/**
 * Start here to read `harness/modes/chaos`. This folder tests a whole service, and needs no access to its code. It
 * starts several copies of the service, called *instances*, and injects faults while they take their locks.
 *
 * The lab cannot see the service's calls to its lock library. It has two other sources:
 * - The commands that each instance sends to Redis. From these it derives *leases* (watching/leases.ts). A
 *   lease here is one instance's value under one key. It lasts from the write that reached a majority of the nodes
 *   until the release or the expiry.
 * - The enter and leave lines that each instance prints. Each pair is a *section*, short for critical section: the time
 *   in which the instance did the protected work (watching/service-log.ts).
 *
 * For example, with one node:
 *
 *      100 ms  W1 sends SET lock:orders a NX PX 1000
 *      101 ms  W1 prints {"lock":"enter","resource":"orders"}
 *      120 ms  the lab pauses W1 until 1400 ms
 *     1200 ms  W2 sends SET lock:orders b NX PX 1000
 *     1201 ms  W2 prints its enter line
 *     1249 ms  W2 prints its leave line
 *     1250 ms  W2 releases
 *     1450 ms  W1 prints its leave line
 *
 *     instance   lease          section
 *     W1         100 to 1100    101 to 1450
 *     W2         1200 to 1250   1201 to 1249
 *
 * The user names `lock:orders` as the lock, and the lab follows no other key (watching/lock-choice.ts). It matches each
 * section to its lease (judging/grants.ts). A section with its lease is a *hold*, the unit that the checkers work on.
 *
 * Here W2's section lies inside W1's, so the `actual` checker reports an overlap. W1's lease expired during the pause,
 * so the cause is `holder-paused`. That is a limit of every lease, and not a bug of the service.
 *
 * A run has five steps:
 *
 * 1. Start the servers and the instances, and wait for the first lock (watching/instances.ts).
 * 2. Inject one fault at a time (faults/nemesis.ts). A fault tests little while nobody holds the lock, so each is aimed
 *    at a lease (faults/aim.ts). The lab may expire a key early, so as not to wait for its TTL (faults/early-expiry.ts).
 * 3. Check that every instance locks again after the faults (faults/recovery.ts). If a section outlasted its lease, a
 *    stall of the machine may be to blame. Then go on without faults, to see whether it happens again (faults/calm.ts).
 * 4. Stop the instances, and run the user's `--verify` command (judging/verify.ts).
 * 5. Turn the record into a history, and have `harness/verdict` check it (judging/verdict.ts). A run that has tested
 *    too little has a *gap*, and is inconclusive (judging/coverage.ts).
 *
 * A run that has proved a bug goes on to step 4 once `--duration` is over, or at once with `--fail-on bug` (faults/proof-watch.ts).
 *
 * This file drives those steps, and cleans up afterwards. watching/service-watch.ts keeps the record, and
 * judging/reasons.ts says why a run could not start or finish.
 */
import { channel } from "node:diagnostics_channel";
import { listText } from "../../model/list-text.ts";
import { countText } from "../../model/number-text.ts";
import { timeText } from "../../model/time-text.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import { LiveCluster } from "../../execution/backends/real/live/live-cluster.ts";
import type { RunEvaluation } from "../../verdict/check-run.ts";
import { unknown, VALID, type Verdict } from "../../verdict/checker.ts";
import { Closers } from "../../execution/infra/async.ts";
import { closedPortNotes } from "../../execution/infra/closed-ports.ts";
import { ServerSet } from "../../execution/infra/server-set.ts";
import { addressesInVariables } from "../../execution/infra/variable-servers.ts";
import type { MeasuredStalls } from "../../execution/infra/stalls/stall-watch.ts";
import { InfrastructureError, InterruptedError } from "../../model/errors.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import type { ClientCommand } from "../../execution/systems/system.ts";
import type { AimParts } from "./faults/aim.ts";
import { keepCalm } from "./faults/calm.ts";
import { afterEarlyExpiry } from "./judging/caveats.ts";
import type { Commands } from "./watching/commands.ts";
import { EarlyExpiry } from "./faults/early-expiry.ts";
import { affects, backOffMs } from "./watching/fault-period.ts";
import type { Injections } from "./faults/injections.ts";
import { Instances, type ServiceOptions } from "./watching/instances.ts";
import { BugProvedError, IncompleteRunError } from "./watching/processes.ts";
import { isGranted, type TimedEvent } from "./watching/leases.ts";
import { JobQueue } from "./judging/job-queue.ts";
import { Mismatches } from "./judging/mismatches.ts";
import { Nemesis } from "./faults/nemesis.ts";
import { Progress } from "./progress.ts";
import { QuarantineWatch } from "./judging/quarantines.ts";
import { type ChaosRecord, settledPart, withRestartsEnded, RECORD_CHANNEL } from "./watching/record.ts";
import { watchForProof } from "./faults/proof-watch.ts";
import { ReleasePauses } from "./faults/release-pause.ts";
import { awaitRecovery } from "./faults/recovery.ts";
import { type Rerun, skippedExperiments, skippedNote } from "./judging/skipped.ts";
import { LISTING_MS, type LockChoice } from "./watching/lock-choice.ts";
import { evaluateChaos, provesBug } from "./judging/verdict.ts";
import { ServiceWatch } from "./watching/service-watch.ts";
import { Reasons } from "./judging/reasons.ts";
import { runVerify } from "./judging/verify.ts";

export interface ChaosRequest extends ServiceOptions, Rerun {
  readonly backend: Backend;
  readonly say: (sentence: string) => void;
}

export type ChaosOutcome = Pick<
  RunResult,
  | "outcome"
  | "reason"
  | "checkers"
  | "header"
  | "events"
  | "plan"
  | "summary"
  | "durationMs"
  | "notes"
  | "remarks"
  | "replay"
  | "skippedExperiments"
> &
  Pick<RunEvaluation, "stallDoubt">;

/** Further rounds of faults are skipped after this many key events, to bound memory. */
const KEY_EVENTS_MAX = 500_000;
/** The faults may have used up `KEY_EVENTS_MAX`, so the calm period after them has a higher limit. */
const CALM_KEY_EVENTS_MAX = 2 * KEY_EVENTS_MAX;
/** Judging a longer record during a fault would hold up the lab for too long. */
const WATCHED_KEY_EVENTS_MAX = 10_000;
const INTERRUPTED = "The run was interrupted.";
/** A service may take this long to give up on its connection and shut down. */
const EXIT_DELAY_MS = 5000;
/** An instance that has sent nothing this long after the first lock misses faults, which the user should know. */
const START_LAG_MS = 3000;

/** @throws InfrastructureError, UsageError or InterruptedError, after cleaning up. */
export async function runChaos(request: ChaosRequest): Promise<ChaosOutcome> {
  const {
    backend,
    settings: {
      instances: instanceCount,
      nodes: nodeCount,
      persistence,
      topology,
      tls,
      password,
      allowServers,
    },
  } = request;
  const closers = new Closers();
  let run: ChaosRun | undefined;
  await new ServerSet(addressesInVariables(request.env({}))).lookUpNewNames();
  try {
    const cluster = await LiveCluster.open(
      {
        backend,
        instanceCount,
        nodeCount,
        persistence,
        topology,
        tls,
        password,
        allowServers,
        replicaCount: request.settings.faults.includes("failover") ? 1 : 0,
        onEvent: (event) => run?.record(event),
        onCommand: (command) => run?.begin(command),
        onMismatch: (mismatch, instance) => run?.mismatches.note(mismatch, instance),
      },
      closers,
    );
    run = new ChaosRun(request, cluster, closers);
    closers.add(() => run?.quarantines.close());
    const [outcome] = await Promise.allSettled([run.execute()]);
    // A refused connection may have caused any other result, even a failure of --verify.
    const refusal = await cluster.refusal.whole();
    if (refusal !== undefined) throw refusal;
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  } finally {
    await closers.closeAll();
  }
}

class ChaosRun {
  /** What the service expects and the servers lack, such as Sentinels. It puts its hints before other explanations. */
  readonly mismatches: Mismatches;
  readonly quarantines = new QuarantineWatch((sentence) => this.#progress.say(sentence));
  readonly #request: ChaosRequest;
  readonly #cluster: LiveCluster;
  readonly #instances: Instances;
  readonly #injections: Injections;
  readonly #expiry: EarlyExpiry;
  readonly #nemesis: Nemesis;
  readonly #releasePauses: ReleasePauses;
  readonly #progress = new Progress(
    (sentence) => this.#request.say(sentence),
    (): string | undefined => this.#nemesis.forecast.rest(),
  );
  readonly #aimParts: AimParts;
  readonly #commands: Commands;
  readonly #choice: LockChoice;
  readonly #watch: ServiceWatch;
  readonly #queue = new JobQueue((sentence) => this.#progress.say(sentence));
  readonly #reasons: Reasons;
  readonly #notes: string[] = [];
  readonly #gaps: string[] = [];
  #calmFromMs: number | undefined;
  #hasEndedEarly = false;
  #isInterrupted = false;

  constructor(request: ChaosRequest, cluster: LiveCluster, closers: Closers) {
    this.#request = request;
    this.#cluster = cluster;
    this.#instances = new Instances(cluster, {
      ...request,
      nowMs: () => cluster.clock.nowMs(),
      progress: this.#progress,
      refusal: () => this.#refusal(),
      followsFault: (id, bornMs) => this.#followsFault(id, bornMs),
      onEnd: (worker) => this.record({ kind: "worker-finished", worker, atMs: cluster.clock.nowMs() }),
    });
    closers.add(() => this.#instances.close());
    const { lockKey, seed } = request.settings;
    const backend = request.backend.name;
    this.#watch = new ServiceWatch({ cluster, instances: this.#instances, lockKey, backend, seed });
    closers.add(() => this.#watch.close());
    this.#commands = this.#watch.commands;
    this.#choice = this.#watch.choice;
    this.#injections = this.#watch.injections;
    this.mismatches = new Mismatches({
      setup: request.settings,
      hasLocked: () => this.#hasLocked(),
      say: (sentence) => this.#progress.say(sentence),
    });
    closers.add(() => this.mismatches.close());
    const { leases, pace } = this.#commands;
    const parts = { instances: this.#instances, leases, nowMs: () => cluster.clock.nowMs() };
    this.#aimParts = parts;
    const shared = { ...parts, cluster, settings: request.settings, injections: this.#injections };
    const record = (event: TimedEvent): void => this.record(event);
    const [commands, { periods }] = [this.#commands, this.#injections];
    this.#reasons = this.#createReasons();
    this.#expiry = new EarlyExpiry({ ...shared, commands, periods, record });
    this.#releasePauses = new ReleasePauses({ ...shared, commands });
    this.#nemesis = new Nemesis({
      ...shared,
      pace,
      expiry: this.#expiry,
      releasePauses: this.#releasePauses,
      progress: this.#progress,
      record,
      beforeFaults: () => this.#confirmLock(),
      isFull: () => this.#commands.keyEvents.length > KEY_EVENTS_MAX,
      provesBug: async () => provesBug(await this.#recordSoFar()),
    });
  }

  #createReasons(): Reasons {
    return new Reasons({
      request: this.#request,
      cluster: this.#cluster,
      instances: this.#instances,
      injections: this.#injections,
      commands: this.#commands,
      choice: this.#choice,
      mismatches: this.mismatches,
      queue: this.#queue,
      hasLocked: () => this.#hasLocked(),
    });
  }

  begin(command: ClientCommand): void {
    this.mismatches.noteCommand(command.worker);
    this.#queue.note(command, { faults: this.#request.settings.faults, leases: this.#commands.leases });
    if (command.sender === "lab") this.#expiry.noteCommand(command);
    else this.#commands.begin(command);
  }

  record(event: TimedEvent): void {
    this.#expiry.noteEvent(event);
    this.quarantines.note(event);
    this.#watch.record(event);
  }

  async execute(): Promise<ChaosOutcome> {
    const { stalls, clock } = this.#cluster;
    stalls.start();
    try {
      await this.#start();
      await this.#expiry.during(() => this.#untilProof(() => this.#injectAndRecover()));
    } catch (cause) {
      await this.#noteEarlyEnd(cause);
    }
    await this.#instances.stop();
    await this.#watch.notifications.look();
    await this.#cluster.finish();
    const refusal = this.#refusal() ?? (this.#hasCrashed() ? undefined : this.#choice.question());
    if (refusal !== undefined) throw refusal;
    const stalled = await stalls.finish(clock, this.#watch.events);
    const outcome = this.#evaluate(await this.#verify(), stalled);
    if (this.#isInterrupted && outcome.outcome !== "violated") throw new InterruptedError(INTERRUPTED);
    return outcome;
  }

  #refusal(): Error | undefined {
    const waitMs = this.#injections.periods.length === 0 ? LISTING_MS : 0;
    const question = this.#choice.questionAfter(waitMs, this.#cluster.clock.nowMs());
    return this.#cluster.refusal.error ?? this.#watch.notifications.refusal ?? question;
  }

  /** @throws UsageError unless the lab knows the lock. A named key may still appear later, beside another. */
  async #confirmLock(): Promise<void> {
    if (this.#request.settings.lockKey !== undefined) return;
    await this.#instances.until(2 * LISTING_MS, () => (this.#choice.isAmbiguous ? undefined : true));
    const question = this.#choice.question();
    if (question !== undefined) throw question;
  }

  async #untilProof(body: () => Promise<void>): Promise<void> {
    const isSmall = (): boolean => this.#commands.keyEvents.length <= WATCHED_KEY_EVENTS_MAX;
    const watch = {
      durationMs: this.#request.settings.duration,
      endsAtFirst: this.#request.settings.failOn === "bug",
      provesBug: async () =>
        isSmall() && provesBug(settledPart(await this.#recordSoFar(), this.#instances.openSections())),
      onProof: () => void (this.#instances.isBugProved = true),
    };
    await watchForProof(watch, body).finally(() => (this.#instances.isBugProved = false));
  }

  /** @throws the cause, unless the record so far is still worth a verdict. */
  async #noteEarlyEnd(cause: unknown): Promise<void> {
    if (this.#cluster.refusal.error !== undefined) throw this.#cluster.refusal.error;
    if (cause instanceof BugProvedError) {
      this.#hasEndedEarly = true;
      this.#progress.say("The run has proved a bug, so it ends here.");
    } else if (cause instanceof InterruptedError && this.#hasLocked()) {
      this.#isInterrupted = true;
      // Stopping the service in good order takes some seconds, which only a bug is worth.
      if (!provesBug(settledPart(await this.#recordSoFar(), []))) throw cause;
      this.#gaps.push(INTERRUPTED);
    } else if (cause instanceof IncompleteRunError) {
      if (this.#hasCrashedAtStart())
        throw new InfrastructureError(this.#reasons.whyNotStarted(cause.message));
      this.#gaps.push(this.#reasons.gapText(cause.message));
    } else throw cause;
  }

  #hasLocked(): boolean {
    return this.#commands.leases.recent().length > 0;
  }

  #hasCrashed(): boolean {
    return this.#instances.crash !== undefined;
  }

  #hasCrashedAtStart(): boolean {
    const hasStarted = this.#hasLocked() || this.#instances.hasLines();
    return this.#hasCrashed() && !hasStarted;
  }

  /** @throws IncompleteRunError unless the service takes a lock on the lab's servers. */
  async #start(): Promise<void> {
    this.#startInstances();
    const { timeout, duration } = this.#request.settings;
    const findLease = (): true | undefined => (this.#hasLocked() ? true : undefined);
    await this.#instances.until(timeout, () => (this.#instances.hasLines() ? true : findLease()));
    // A service that prints lines but takes no lock still runs for the duration, because its sections may overlap.
    // Without lines there is nothing more to wait for, so the lab looks only once.
    const wait = {
      what: "a lock behind the enter lines",
      limitMs: this.#instances.hasLines() ? duration : 0,
    };
    if ((await this.#instances.waitFor(wait, findLease)) === undefined)
      throw new IncompleteRunError(this.#reasons.whyNotStarted(this.#reasons.noLockText()));
  }

  #startInstances(): void {
    const { settings } = this.#request;
    for (const id of this.#cluster.instances) this.#instances.start(id);
    this.#progress.say(
      `Started ${settings.instances} instances. Waiting up to ${timeText(settings.timeout)} for the first lock.`,
    );
  }

  async #injectAndRecover(): Promise<void> {
    const startTimer = setTimeout(() => {
      const starting = this.mismatches.stillStarting(this.#cluster.instances);
      if (starting !== undefined) this.#progress.say(starting);
    }, START_LAG_MS);
    try {
      if ((await this.#nemesis.run()) === "outage-skipped") this.#hasEndedEarly = true;
    } finally {
      clearTimeout(startTimer);
    }
    await this.#awaitRecovery();
  }

  async #awaitRecovery(): Promise<void> {
    const last = this.#injections.periods.at(-1);
    const notes = await awaitRecovery({
      ...this.#aimParts,
      ids: this.#cluster.instances,
      timeoutMs: this.#request.settings.timeout + this.#commands.pace.ms,
      backOffMs: last === undefined ? 0 : backOffMs(last),
      progress: this.#progress,
      queueAdvice: this.#queue.advice,
      onLocking: () => this.#keepCalm(),
    });
    this.#notes.push(...notes);
  }

  async #keepCalm(): Promise<void> {
    if (!this.#instances.hasLines()) return;
    const { settings, say } = this.#request;
    const judge = async (calmFromMs: number): Promise<RunEvaluation> =>
      evaluateChaos({ ...(await this.#recordSoFar()), calmFromMs });
    const isFull = (): boolean => this.#commands.keyEvents.length > CALM_KEY_EVENTS_MAX;
    this.#calmFromMs = await keepCalm({ ...this.#aimParts, settings, say, judge, isFull });
  }

  async #recordSoFar(): Promise<ChaosRecord> {
    const { stalls, clock } = this.#cluster;
    // `--verify` has not run yet. If it fails later, the run fails whatever this record shows.
    const verified = this.#request.settings.verify === undefined ? undefined : VALID;
    return withRestartsEnded(this.#recordOf(verified, await stalls.soFar(clock, this.#watch.events)));
  }

  /**
   * Whether a recent fault can explain why this instance exited. The exit may come well after the fault, because an
   * instance may notice it only at its next command, when its lease ends, or when it reconnects.
   */
  #followsFault(id: string, bornMs: number): boolean {
    const sinceMs = this.#cluster.clock.nowMs() - this.#commands.pace.ms - this.#watch.ttlMs - EXIT_DELAY_MS;
    return this.#injections.periods.some(
      (period) => affects(period, id) && period.toMs >= bornMs && period.toMs + backOffMs(period) >= sinceMs,
    );
  }

  async #verify(): Promise<Verdict | undefined> {
    const { verify } = this.#request.settings;
    if (verify === undefined) return undefined;
    if (this.#isInterrupted) return unknown("--verify was not run, because the run was interrupted.");
    if (this.#hasCrashed() || this.#nemesis.ledger.hitCount === 0)
      return unknown("--verify was not run, because the service crashed or no fault hit a lock holder.");
    const verdict = await runVerify(verify, {
      request: this.#request,
      cluster: this.#cluster,
      instances: this.#instances,
    });
    return verdict.kind === "invalid" && this.#mayExpiryHaveDamagedData()
      ? afterEarlyExpiry(verdict, this.#commands.leases.recent())
      : verdict;
  }

  /**
   * A key that the lab expires early can let a second holder in. The exception is an *abandoned* key, which an instance
   * set at its start and never worked under. The lab can be sure of that only if the service prints lines.
   */
  #mayExpiryHaveDamagedData(): boolean {
    const harmlessCount = this.#instances.hasLines() ? this.#expiry.abandoned.length : 0;
    return this.#expiry.count > harmlessCount;
  }

  #evaluate(verified: Verdict | undefined, stalls: MeasuredStalls): ChaosOutcome {
    const record = { ...this.#recordOf(verified, stalls), hasEndedEarly: this.#hasEndedEarly };
    const { lockKeys, calmShare: _calmShare, notes, ...result } = evaluateChaos(record);
    const summary = this.#countsText(record) + (lockKeys === "" ? "" : ` Lock keys: ${lockKeys}.`);
    const commandWith: Rerun["commandWith"] = (changes) =>
      this.#request.commandWith({ lockKey: this.#choice.patterns, ...changes });
    const skipped =
      result.outcome === "matched"
        ? skippedExperiments(this.#nemesis.omissions(), { ...this.#request, commandWith })
        : [];
    const outcome = {
      ...result,
      ...(skipped.length > 0 && { skippedExperiments: skipped }),
      replay: commandWith({}),
      plan: this.#watch.plan(),
      summary,
      durationMs: record.endMs,
      notes: [...this.#runNotes(), ...skipped.map(skippedNote), ...notes],
    };
    channel(RECORD_CHANNEL).publish({ record, outcome });
    return outcome;
  }

  #countsText({ leases, sections }: ChaosRecord): string {
    const { hitCount, attemptCount } = this.#nemesis.ledger;
    const leaseCount = leases.filter(isGranted).length;
    const faults =
      hitCount === 0 && attemptCount > 0
        ? `${countText(attemptCount, "fault")} that missed or did not finish`
        : countText(hitCount, "fault");
    return `${countText(leaseCount, "lease")}, ${countText(sections.length, "critical section")} and ${faults}.`;
  }

  #recordOf(verified: Verdict | undefined, stalls: MeasuredStalls): ChaosRecord {
    const { ledger } = this.#nemesis;
    const { image, settings } = this.#request;
    const watched = this.#watch.recordUntil(this.#cluster.clock.nowMs(), stalls);
    return {
      ...watched,
      verified,
      expiresEarly: this.#expiry.isOn,
      hasRunOut: ledger.firstPartition.kind === "ran-out",
      // The lines of a container come through its engine, which may delay them.
      isRelayed: image !== undefined,
      failOn: settings.failOn,
      accept: settings.accept,
      pauses: ledger.pauses,
      gaps: [...this.#gaps, ...watched.gaps],
      keysPausedAtRelease: this.#releasePauses.hits.map(({ key }) => key),
      calmFromMs: this.#calmFromMs,
    };
  }

  #runNotes(): readonly string[] {
    const { exits } = this.#instances;
    const exited = `Instances exited ${countText(exits.length, "time")} after a fault and were started again, with these exit codes: ${listText([...new Set(exits.map(({ id, status }) => `${id} (${status})`))].sort())}.`;
    return [
      ...this.#expiry.abandoned.map(
        ({ worker, key }) =>
          `${worker} set ${key} at its start and then asked for it again, as if its first command had timed out. The key blocked every instance, so the lab expired it.`,
      ),
      ...this.#nemesis.ledger.notes,
      ...(exits.length > 0 ? [exited] : []),
      ...this.#notes,
      ...closedPortNotes(this.#cluster.closedPorts),
      ...(this.#commands.keyEvents.length > KEY_EVENTS_MAX
        ? [`Faults stopped after ${KEY_EVENTS_MAX} key changes.`]
        : []),
    ];
  }
}
