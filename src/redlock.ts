/**
 * The coordinator's public class. It checks the arguments of a call, has the driver run a procedure of `core/`, and turns
 * the outcome into a `Lock` or an error. To follow an acquire, read `acquire`, `#acquire` and `#run`.
 */
import { resourceFrom, type Resources, targetFrom, targetText } from "./arguments.ts";
import type { AcquireRequest, Attempt } from "./core/acquisition.ts";
import { quarantineMsOf } from "./core/guard/guard-record.ts";
import { acquireQueued, type QueuedOutcome } from "./core/queue/queueing.ts";
import { awaitQuorum, countVoters, trustFirstUse } from "./core/readiness.ts";
import type { Rules } from "./core/rules.ts";
import { releaseTransfer, resume, type ResumeOutcome } from "./core/transfer.ts";
import { Turns } from "./core/queue/turns.ts";
import { Waiters } from "./core/queue/waiters.ts";
import { DataWarning, explainContention } from "./diagnostics/contention.ts";
import {
  observeAcquire,
  observeRelease,
  type Observer,
  Observers,
  reportFinding,
  reportNodeEvent,
} from "./diagnostics/events.ts";
import { type Finding, sentinelListFinding } from "./diagnostics/findings.ts";
import { guardFindings } from "./diagnostics/guard-findings.ts";
import { type Inspection, inspectionFrom, inspectNodes } from "./diagnostics/inspection.ts";
import { MasterWait } from "./operations/master-wait.ts";
import { type Reconfiguration, reconfigure } from "./operations/reconfigure.ts";
import { StartUpProbe } from "./operations/start-up-probe.ts";
import { WaitWarning } from "./diagnostics/wait-warning.ts";
import { misuse, RedlockError } from "./errors.ts";
import { abortedError, acquireError, closedError, notReadyError, resumeError } from "./failures.ts";
import {
  assertTransferable,
  type FencedLock,
  Lock,
  type LockContext,
  refuseUnclearToken,
  type Release,
} from "./lock.ts";
import {
  type AcquireOptions,
  assertAcquireOptions,
  assertBody,
  assertKeepAliveOptions,
  assertObserver,
  assertReadyOptions,
  assertTtl,
  type FencedAcquireOptions,
  readLimitMsFrom,
  type InspectOptions,
  oneAttemptFrom,
  type ReadyOptions,
  type RedlockOptions,
  rulesFrom,
  type TryAcquireOptions,
  type UsingOptions,
  usingOptionsFrom,
} from "./options.ts";
import type { GuardVerdict, Target } from "./ports/command.ts";
import type { Procedure } from "./ports/effect.ts";
import type { LockNode, ServerClaims } from "./ports/node.ts";
import { membersFrom } from "./redis/create-nodes.ts";
import type { NodeAddress } from "./redis/address/endpoint.ts";
import { Driver } from "./runtime/driver.ts";
import { KeyWatcher } from "./runtime/key-watcher.ts";
import { ReleaseListener } from "./runtime/release-listener.ts";
import type { World } from "./runtime/run.ts";
import { surveyGuards } from "./runtime/survey-guards.ts";
import { inThisContext, isClockFaked, SystemTimers, systemWorld } from "./runtime/system.ts";
import { transferFromText } from "./transfer-text.ts";
import { HoldingBodies, type LockBody, useLock } from "./using.ts";

/** Time that `ready` allows for connecting, on top of one quarantine. */
const READY_MARGIN_MS = 10_000;

const TOKENS_NEED_GUARD =
  'fencing: true needs the restart guard, because a restarted node could otherwise repeat a token. Remove restartGuard: "off". In tests, use restartGuard: { firstUse: "trust" } or createMemoryNodes()';

type Call = Pick<AcquireRequest, "ttlMs" | "skipsPause"> & { readonly options: AcquireOptions };

/**
 * Acquires locks on a quorum of independent Redis masters. `await using` closes it at the end of the block.
 *
 * docs/reference/guarantees.md has the time bounds of most calls. `release(string)` ends within 20 node timeouts, and
 * `resume` adds the time of its token source to that. `ready` ends within `waitMs`, two node timeouts and 1 s.
 *
 * These cases add to the bounds:
 * - The first `acquire`, `release`, `resume` or `ready` takes one node timeout for the start-up probe. It takes 1 s more
 *   while no quorum is connected, and up to 4 s more with `firstUse: "trust"`.
 * - If that probe has found a replica, a call takes one node timeout to probe again.
 * - The first failure with `misuse` takes 1 s to probe the silent nodes again.
 * - An acquire waits for the round of another local caller that is acquiring the same resource.
 * - An acquire may pause for up to 120 ms for `turnTaking`.
 * - While renewals are behind, an acquire waits for them for up to 2 s, even if `waitMs` is shorter.
 * - An `acquire` that fails as `contended` takes one reply timeout to read the key, and another if the key has a label.
 * - A paused process or a blocked event loop adds that time, and up to one reply timeout for each round. `extend` still
 *   ends at the lock's deadline.
 * @example
 * const redlock = new Redlock(["redis://10.0.0.1", "redis://10.0.0.2", "redis://10.0.0.3"]);
 * await redlock.ready();
 * await redlock.using("orders", 10_000, (signal) => updateOrders(signal));
 * await redlock.close();
 */
export class Redlock implements AsyncDisposable {
  readonly #nodes: readonly LockNode[];
  readonly #rules: Rules;
  readonly #timers = new SystemTimers();
  readonly #world: World;
  readonly #label: string | undefined;
  readonly #driver: Driver;
  readonly #observers = new Observers();
  readonly #waiters: Waiters;
  readonly #lockContext: LockContext;
  /** Every call surveys the nodes until one survey has finished. */
  #isFirstUse: boolean;
  readonly #startUp: StartUpProbe;
  readonly #masters: MasterWait;
  readonly #waitWarning: WaitWarning;
  readonly #dataWarning: DataWarning;
  readonly #holdingBodies: HoldingBodies | undefined;
  /** A lock was granted, or `ready` has resolved. */
  #isInUse = false;
  #closing: Promise<void> | undefined;

  /**
   * @param members the result of `createNodes`, or addresses and ioredis clients; the same list in every client. The
   *   coordinator owns the nodes and closes them, even if this constructor throws.
   * @throws RedlockError `misuse` for an invalid option or node.
   */
  constructor(members: Iterable<LockNode | NodeAddress>, options: RedlockOptions = {}) {
    const nodes = membersFrom(members);
    try {
      const roundTripMs = (): number => longestRoundTripMs(nodes);
      const state = { roundTripMs, blockingDeletes: new Set<(nowMs: number) => boolean>() };
      this.#rules = this.#withSurvey({ ...rulesFrom(nodes, options), ...state });
    } catch (error) {
      for (const node of nodes) void node.close();
      throw error;
    }
    this.#nodes = nodes;
    const claims: ServerClaims = new Map();
    for (const node of nodes) node.join?.(claims, this.#rules.guard);
    this.#label = options.label;
    const turns = options.turnTaking === false ? undefined : new Turns(isClockFaked);
    this.#waiters = new Waiters(turns, isClockFaked);
    this.#world = systemWorld(nodes, this.#timers);
    this.#driver = new Driver(this.#world, (count) => this.#observers.emit({ kind: "orphaned", count }));
    this.#lockContext = {
      nodes,
      waiters: this.#waiters,
      rules: this.#rules,
      driver: this.#driver,
      observers: this.#observers,
      clock: this.#world.clock,
      timers: this.#world.timers,
      inThisContext,
    };
    this.#waitWarning = new WaitWarning(this.#lockContext);
    this.#dataWarning = new DataWarning(this.#lockContext);
    for (const node of nodes) {
      node.observe?.((event) => reportNodeEvent(event, this.#lockContext));
      node.restWhen?.(() => !this.#driver.isBusy && !this.#waiters.hasHolder(this.#world.clock.nowMs()));
    }
    this.#holdingBodies =
      options.reentrant === true ? new HoldingBodies(this.#world.afterArrivals) : undefined;
    this.#isFirstUse = this.#rules.firstUse === "trust";
    this.#startUp = new StartUpProbe({
      nodes,
      clock: this.#world.clock,
      quorum: this.#rules.quorum,
      firstLimitMs: this.#rules.nodeTimeoutMs,
      isAutomatic: options.startUpProbe !== "off",
      isInUse: () => this.#isInUse,
      conflicts: this.#rules.conflicts,
      emit: (finding) => reportFinding(finding, this.#observers, this.#rules.guard !== undefined),
    });
    this.#masters = new MasterWait({ ...this.#lockContext, probe: this.#startUp });
  }

  /**
   * Resolves when a quorum of nodes can vote. On new servers that takes one maximum TTL (30 s by default), once. A wait
   * of more than 1.5 s causes one warning.
   *
   * @throws RedlockError `unavailable` after `waitMs`, `misuse` at once if waiting cannot help, or `aborted`. An
   *   address that leads to a replica is `misuse` after `waitMs`, or after 10 s without that option. A sharded server
   *   that needs a `keyPrefix` with a hash tag is `unavailable` at once.
   */
  async ready(options: ReadyOptions = {}): Promise<void> {
    assertReadyOptions(options);
    this.#throwIfClosed();
    const { guard, conflicts } = this.#rules;
    const quarantineMs = guard === undefined ? 0 : quarantineMsOf(guard) + this.#waitLeftMs();
    const { waitMs = quarantineMs + READY_MARGIN_MS, signal } = options;
    const reasonOf = (cause: unknown): Error =>
      new RedlockError("aborted", "the caller's signal aborted the wait for a quorum", { cause });
    if (signal?.aborted === true) throw reasonOf(signal.reason);
    const abort = signal && { signal, reasonOf };
    const watched = this.#waitWarning.watch("ready()", waitMs);
    try {
      const giveUpAtMs = this.#world.clock.nowMs() + waitMs;
      const masterWaitMs = options.waitMs ?? READY_MARGIN_MS;
      const checking = this.#masters.check(masterWaitMs, abort);
      const leftMs = checking === undefined ? waitMs : waitMs - (await checking);
      const waiting = this.#afterFirstUse(awaitQuorum(leftMs, this.#rules, watched?.onRound));
      const { kind, round } = await this.#driver.run(waiting, { isInterruptible: true, abort });
      watched?.end();
      // Nodes may have come up during the wait, and may be replicas or duplicates.
      const restMs = Math.min(masterWaitMs, giveUpAtMs - this.#world.clock.nowMs());
      await this.#masters.waitForMasters(this.#startUp.checkAgain(), restMs, abort);
      this.#isInUse ||= kind === "ready";
      if (kind !== "ready") throw notReadyError(kind, round.votes, conflicts?.reason);
    } finally {
      watched?.end();
    }
  }

  /**
   * Moves the nodes to this coordinator's node list and maximum TTL, and quarantines them until every earlier lock has
   * expired. If a majority has this configuration already, only the other nodes change, unless they are a quorum of
   * another list. It also makes the guard of a node without the `durable` option volatile, which costs no quarantine.
   * Stop all clients with the old configuration first, and start the new ones when this coordinator's
   * `ready` has resolved.
   *
   * @param options `limitMs` bounds each of its steps; default 2000.
   * @throws RedlockError `unavailable` unless every node takes part (it is safe to call again), `misuse` or `aborted`.
   */
  async reconfigure(options: InspectOptions = {}): Promise<Reconfiguration> {
    const limitMs = readLimitMsFrom("reconfigure", options);
    const { guard, conflicts } = this.#rules;
    if (guard === undefined)
      throw misuse('reconfigure rewrites the restart guard: remove restartGuard: "off"');
    this.#throwIfClosed();
    const refusal = (await this.#startUp.run(limitMs)).find(({ severity }) => severity === "refusal");
    if (refusal !== undefined) throw misuse(refusal.message);
    if (this.#isFirstUse)
      await this.#driver.run(trustFirstUse(guard, this.#rules), { isInterruptible: true });
    const waitOut = (forMs: number): void => conflicts?.waitUntil(this.#world.clock.nowMs() + forMs);
    return await reconfigure(this.#nodes, { terms: guard, limitMs, waitOut });
  }

  /**
   * Acquires one resource, or several atomically. It makes one attempt unless `waitMs` is set, and undoes failed
   * attempts.
   * @param resources a name or a list of names; order and duplicates do not matter.
   * @param ttlMs whole milliseconds, more than the drift allowance (`ttlMs` times `driftFactor`, plus 2 ms).
   * @throws RedlockError `contended`, `unavailable`, `expired`, `aborted` or `misuse`, with each node's vote.
   */
  acquire(resources: Resources, ttlMs: number, options: FencedAcquireOptions): Promise<FencedLock>;
  acquire(resources: Resources, ttlMs: number, options?: AcquireOptions): Promise<Lock>;
  async acquire(resources: Resources, ttlMs: number, options: AcquireOptions = {}): Promise<Lock> {
    const target = targetFrom(resources);
    const outcome = await this.#acquire(target, { ttlMs, options });
    if (outcome.kind === "failed") {
      let error = acquireError(target, outcome, this.#rules.conflicts?.reason);
      if (outcome.isShed === true) throw error;
      const explaining = explainContention(error, { ttlMs, ...target }, this.#lockContext).then(
        (explained) => void (error = explained),
      );
      const { signal } = options;
      // The acquire has failed already, so an abort or `close` only cuts the explanation short.
      await this.#driver.wait(explaining, signal && { signal, reasonOf: () => error }).catch(() => undefined);
      throw error;
    }
    return refuseUnclearToken(new Lock(outcome, ttlMs, this.#lockContext), resources);
  }

  /**
   * Makes one attempt to acquire, at once: it never pauses for `turnTaking`.
   * @returns `undefined` if the resource is held, or another local caller is already waiting for it.
   * @throws RedlockError as `acquire` does, except `contended`.
   */
  tryAcquire(
    resources: Resources,
    ttlMs: number,
    options: Omit<FencedAcquireOptions, "waitMs">,
  ): Promise<FencedLock | undefined>;
  tryAcquire(resources: Resources, ttlMs: number, options?: TryAcquireOptions): Promise<Lock | undefined>;
  async tryAcquire(
    resources: Resources,
    ttlMs: number,
    options: TryAcquireOptions = {},
  ): Promise<Lock | undefined> {
    const target = targetFrom(resources);
    const outcome = await this.#acquire(target, {
      ttlMs,
      options: oneAttemptFrom(options),
      skipsPause: true,
    });
    if (outcome.kind === "granted")
      return refuseUnclearToken(new Lock(outcome, ttlMs, this.#lockContext), resources);
    if (outcome.code !== "contended") throw acquireError(target, outcome, this.#rules.conflicts?.reason);
    this.#dataWarning.check(target, outcome.round.votes);
    return undefined;
  }

  /**
   * Acquires a lock, renews it while the body runs, then releases it. The body's signal aborts when the lock is lost or
   * expires.
   * @returns the body's result.
   * @throws the body's error, with the loss of the lock, if any, as its `cause`.
   * @throws RedlockError as `acquire` does: then the body never ran. `lost` if the lock ended before the body returned, unless
   *   `failIfLost` is false. That includes a loss that only the release finds.
   */
  using<Result>(resources: Resources, ttlMs: number, body: LockBody<Result>): Promise<Result>;
  // oxlint-disable-next-line max-params -- The options stand before the body, as a body is long.
  using<Result>(
    resources: Resources,
    ttlMs: number,
    options: UsingOptions | undefined,
    body: LockBody<Result>,
  ): Promise<Result>;
  // oxlint-disable-next-line max-params -- As above.
  async using<Result>(
    resources: Resources,
    ttlMs: number,
    optionsOrBody: UsingOptions | LockBody<Result> | undefined,
    lastBody?: LockBody<Result>,
  ): Promise<Result> {
    const isBodyFirst = typeof optionsOrBody === "function";
    // Refuse options that are passed after the body.
    const body = isBodyFirst && lastBody === undefined ? optionsOrBody : lastBody;
    assertBody(body);
    const { acquiring, keeping, failIfLost } = usingOptionsFrom(isBodyFirst ? undefined : optionsOrBody);
    assertKeepAliveOptions(keeping, this.#rules);
    const holding = this.#holdingBodies?.around(targetFrom(resources));
    if (holding !== undefined) {
      this.#assertAcquirable(targetFrom(resources), ttlMs, acquiring);
      return await holding.enter(body, {
        resources,
        failIfLost,
        wantsToken: Boolean(acquiring.fencing),
      });
    }
    const lock = await this.acquire(resources, ttlMs, acquiring);
    lock.keepAlive(keeping);
    return await useLock(lock, this.#holdingBodies?.outer(body) ?? body, { failIfLost });
  }

  /**
   * Takes over a lock that `lock.transfer()` gave up, with a fresh value, deadline and fencing token. Each string resumes
   * at most once. It makes one attempt, and a failed attempt may destroy the lock.
   * @param ttlMs replaces the time that the keys have left, even if it is shorter.
   * @throws RedlockError `lost` if the lock has expired, was resumed or released, or the token source failed. A string
   *   from other servers or another key prefix is `lost` too.
   *   `unavailable` if too few nodes answered: it is safe to call again. `misuse` for a malformed string; otherwise as `acquire` does.
   */
  resume(
    transferred: string,
    ttlMs: number,
    options: Omit<FencedAcquireOptions, "waitMs">,
  ): Promise<FencedLock>;
  resume(transferred: string, ttlMs: number, options?: TryAcquireOptions): Promise<Lock>;
  async resume(transferred: string, ttlMs: number, options: TryAcquireOptions = {}): Promise<Lock> {
    const transfer = transferFromText(transferred, this.#rules);
    assertTransferable(this.#nodes);
    this.#assertAcquirable(transfer, ttlMs, oneAttemptFrom(options, "resume"));
    const outcome = await this.#run(
      { resource: transfer.resource, others: transfer.others },
      { ttlMs, options },
      (request) => resume(transfer, request, this.#rules),
    );
    if (outcome.kind === "failed") throw resumeError(transfer, outcome, this.#rules.conflicts?.reason);
    const grant = { ...outcome, ticket: this.#waiters.outside(outcome.lease) };
    return refuseUnclearToken(new Lock(grant, ttlMs, this.#lockContext), undefined);
  }

  /**
   * Releases a lock that `lock.transfer()` gave up, without resuming it. The kind is `expired` if the lock has expired, or
   * was resumed or released; a resumed lock is not affected. It is `unconfirmed` after 20 node timeouts at the latest.
   * @throws RedlockError `misuse` for a malformed string, or `aborted` after `close`.
   */
  async release(transferred: string): Promise<Release> {
    const transfer = transferFromText(transferred, this.#rules);
    this.#throwIfClosed();
    const checking = this.#masters.check(0);
    if (checking !== undefined) await checking;
    const releasing = this.#driver.run(releaseTransfer(transfer, this.#rules));
    if (this.#observers.areListening) observeRelease(this.#lockContext, transfer, releasing);
    const { kind, round } = await releasing;
    return { kind, votes: round.votes };
  }

  /**
   * Adds a synchronous event listener, whose exceptions are ignored. Locks that are already held report only extensions
   * and releases.
   * @returns a function that removes it.
   * @throws RedlockError `misuse` unless it is a function.
   */
  observe(observer: Observer): () => void {
    assertObserver(observer);
    return this.#observers.add(observer);
  }

  /**
   * Checks each node's role, configuration and guard within `limitMs` (default 2000). While a refusal applies, acquires throw
   * `misuse`.
   * @returns the findings, refusals first.
   * @throws RedlockError `misuse` for an invalid limit, or `aborted` after `close`.
   */
  async probe(options: InspectOptions = {}): Promise<readonly Finding[]> {
    const limitMs = readLimitMsFrom("probe", options);
    this.#throwIfClosed();
    const { guard } = this.#rules;
    const [findings, ofGuards = [], ...ofSentinels] = await Promise.all([
      this.#startUp.run(limitMs),
      guard && guardFindings(this.#nodes, guard, limitMs),
      ...this.#nodes.map(async (node) => {
        const problems = (await node.checkSentinels?.(limitMs)) ?? [];
        return problems.map((problem) => sentinelListFinding(node.name, problem));
      }),
    ]);
    return [...findings, ...ofGuards, ...ofSentinels.flat()];
  }

  /**
   * Reads one resource's key on every node within `limitMs` (default 2000). Use the snapshot for diagnosis, never for
   * mutual exclusion.
   * @throws RedlockError `misuse`, or `aborted` after `close`.
   */
  async inspect(resource: string, options: InspectOptions = {}): Promise<Inspection> {
    const name = resourceFrom(resource);
    const limitMs = readLimitMsFrom("inspect", options);
    this.#throwIfClosed();
    return inspectionFrom(name, await inspectNodes(this.#nodes, name, limitMs), this.#rules.quorum);
  }

  /** The names of the configured nodes. */
  get nodeNames(): readonly string[] {
    return this.#rules.nodeNames;
  }

  /**
   * Counts the nodes that can vote now, with one round of `ready`. It resolves to 0 while the start-up probe refuses the
   * nodes. With `firstUse: "trust"` it resolves to `undefined` before the first call, whose trust it must not use up.
   * @throws RedlockError `aborted` after `close`.
   */
  async countVoters(): Promise<number | undefined> {
    this.#throwIfClosed();
    if (this.#isFirstUse) return undefined;
    try {
      await this.#masters.check(0);
    } catch (error) {
      if (error instanceof RedlockError && error.code === "misuse") return 0;
      throw error;
    }
    return await this.#driver.run(countVoters(this.#rules), { isInterruptible: true });
  }

  /** The number of deletes that were never confirmed. Their keys may remain until they expire. */
  get orphanCount(): number {
    return this.#driver.orphanCount;
  }

  /**
   * Aborts waiting acquires, gives pending deletes one node timeout, and closes the connections. It waits up to 2 s more
   * while an undeleted key would block other clients. It neither releases held locks nor stops bodies of `using`. Never
   * rejects.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #acquire(target: Target, call: Call): Promise<QueuedOutcome> {
    this.#assertAcquirable(target, call.ttlMs, call.options);
    this.#holdingBodies?.refuseWithin(target);
    return this.#run(target, call, (request) => acquireQueued(request, this.#rules, this.#waiters));
  }

  /** Runs an acquire or a resume after the start-up probe, with its abort, wake-ups and events. */
  async #run<Outcome extends ResumeOutcome>(
    target: Target,
    { ttlMs, options, skipsPause }: Call,
    procedureFor: (request: AcquireRequest) => Procedure<Outcome>,
  ): Promise<Outcome> {
    const { waitMs = 0, fencing, signal, label = this.#label } = options;
    let latest: Attempt | undefined;
    const abort = signal && { signal, reasonOf: (cause: unknown) => abortedError(target, cause, latest) };
    const releases = waitMs > 0 ? this.#wakeUpsFor(target, ttlMs) : undefined;
    const watched = this.#waitWarning.watch("an acquire", waitMs);
    const onAttempt =
      (signal ?? releases ?? watched) &&
      ((attempt: Attempt): void => {
        latest = attempt;
        watched?.onRound(attempt.round);
        if (releases instanceof KeyWatcher) releases.follow(attempt);
      });
    const request = {
      ttlMs,
      waitMs,
      skipsPause,
      tokenSource: fencing === false ? undefined : fencing,
      label,
      releases,
      onAttempt,
      resource: target.resource,
      others: target.others,
    };
    try {
      const checking = this.#masters.check(waitMs, abort);
      if (checking !== undefined) request.waitMs = waitMs - (await checking);
      this.#throwIfClosed();
      const observe = this.#observers.areListening
        ? observeAcquire(this.#lockContext, { resource: targetText(target), ttlMs })
        : undefined;
      const procedure = this.#afterFirstUse(procedureFor(request));
      const acquiring = this.#driver.run(procedure, { isInterruptible: true, abort });
      observe?.(acquiring);
      const outcome = await acquiring;
      this.#isInUse ||= outcome.kind === "granted";
      const isMisuse = outcome.kind === "failed" && outcome.code === "misuse";
      if (isMisuse) await this.#driver.wait(this.#startUp.checkAgain(), abort);
      return outcome;
    } finally {
      releases?.end();
      watched?.end();
    }
  }

  /** Ends a backoff early if the resource becomes free. */
  #wakeUpsFor(target: Target, ttlMs: number): ReleaseListener | KeyWatcher | undefined {
    if (this.#nodes.some((node) => node.listen !== undefined))
      return new ReleaseListener(this.#nodes, target, this.#rules.quorum);
    const { turns, polls } = this.#waiters;
    if (turns === undefined || isClockFaked()) return undefined;
    return new KeyWatcher({ ttlMs, ...target }, this.#world, { rules: this.#rules, polls });
  }

  /** Lets each node ask the others before it gets a guard. */
  #withSurvey(rules: Rules): Rules {
    const { guard } = rules;
    if (guard === undefined) return rules;
    const survey = async (): Promise<GuardVerdict> => {
      // A node that has shown another list is awaited for as long as the survey lasts.
      const verdict = await surveyGuards(
        this.#nodes,
        guard,
        rules.conflicts?.isEmpty === false ? undefined : rules.nodeTimeoutMs,
      );
      return "longestLifetimeMs" in verdict ? { ...verdict, quarantineMs: this.#waitLeftMs() } : verdict;
    };
    const isInUse = (): boolean => this.#isInUse && this.#closing === undefined;
    const { driftFactor, quorum } = rules;
    return { ...rules, guard: { ...guard, driftFactor, quorum, survey, isInUse } };
  }

  /** The time for which locks from before `reconfigure` may outlive a quarantine. */
  #waitLeftMs(): number {
    return this.#rules.conflicts?.waitLeftMs(this.#world.clock.nowMs()) ?? 0;
  }

  #assertAcquirable(target: Target, ttlMs: number, options: AcquireOptions): void {
    assertTtl(ttlMs, this.#rules);
    assertAcquireOptions(options);
    if (options.fencing === true && this.#rules.guard === undefined) throw misuse(TOKENS_NEED_GUARD);
    this.#throwIfClosed();
    const { signal } = options;
    if (signal?.aborted === true) throw abortedError(target, signal.reason);
  }

  /** Later calls get no wrapper, because every effect passes through each enclosing generator. */
  #afterFirstUse<Result>(procedure: Procedure<Result>): Procedure<Result> {
    return this.#isFirstUse ? this.#withFirstUse(procedure) : procedure;
  }

  *#withFirstUse<Result>(procedure: Procedure<Result>): Procedure<Result> {
    const { guard } = this.#rules;
    if (this.#isFirstUse && guard !== undefined) {
      yield* trustFirstUse(guard, this.#rules);
      this.#isFirstUse = false;
    }
    return yield* procedure;
  }

  #throwIfClosed(): void {
    if (this.#closing !== undefined) throw closedError();
  }

  async #close(): Promise<void> {
    // If a listener calls `close` during a release, let the deletes be sent first.
    await Promise.resolve();
    this.#waiters.close();
    const { nodeTimeoutMs, blockingDeletes = [] } = this.#rules;
    const isBlocking = (): boolean => [...blockingDeletes].some((test) => test(this.#world.clock.nowMs()));
    await this.#driver.close(closedError(), nodeTimeoutMs, isBlocking);
    await Promise.all(this.#nodes.map((node) => node.close()));
    this.#timers.close();
  }
}

function longestRoundTripMs(nodes: readonly LockNode[]): number {
  return nodes.reduce((most, node) => Math.max(most, node.roundTripMs ?? 0), 0);
}
