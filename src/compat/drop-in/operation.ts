/** One call of redlock 5: runs the core procedures under its retry policy, and records the votes of every attempt. */
import { propertyOf, targetFrom } from "../../arguments.ts";
import { acquire } from "../../core/acquire.ts";
import { extend } from "../../core/extend.ts";
import { PATIENCE_SHARE } from "../../core/late-votes.ts";
import { trustFirstUse } from "../../core/readiness.ts";
import { type Held, deleteAndConfirm } from "../../core/release.ts";
import { deadlineOf, driftAllowanceMs, type Rules } from "../../core/rules.ts";
import { countsAtMs } from "../../core/votes.ts";
import type { RedlockErrorCode } from "../../errors.ts";
import { CLOCK_REMEDY, closedError, codeOfExtension, EVICTION_REMEDY } from "../../failures.ts";
import { assertTtl, rulesFrom } from "../../options.ts";
import { GRANTED, type LockCommand, type SentCommand, type Target } from "../../ports/command.ts";
import type { Procedure, Timers } from "../../ports/effect.ts";
import type { GivenAs, LockNode, ServerClaims } from "../../ports/node.ts";
import { assertNames } from "../../redis/address/endpoint.ts";
import { defaultNodeName } from "../../redis/address/node-list.ts";
import { afterInput } from "../../runtime/global-timers.ts";
import { type Abort, Driver, whenAborted } from "../../runtime/driver.ts";
import { surveyGuards } from "../../runtime/survey-guards.ts";
import { inThisContext, systemClock, systemWorld } from "../../runtime/system.ts";
import {
  type Client,
  ExecutionError,
  type ExecutionStats,
  noQuorumError,
  refusalError,
  ResourceLockedError,
  type Scripts,
  type Settings,
} from "./api.ts";
import { type ClientLink, type ClientReply, linkOf } from "./client-link.ts";

/** The inputs of one call. */
interface Call {
  readonly clients: ReadonlySet<Client>;
  readonly settings: Settings;
  readonly scripts: Scripts;
  readonly keys: readonly string[];
  readonly ttlMs: number;
  readonly timers: Timers;
  readonly onVoteAgainst: (error: Error) => void;
}

/** The restart guard's knowledge of one list of clients. It outlives a `Redlock` that is created per request. */
interface GuardState {
  readonly conflicts: Rules["conflicts"];
  readonly claims: ServerClaims;
  isFirstUse: boolean;
  hasLocked: boolean;
}

/** Keyed by the first client of a list, then by the whole list. */
const guardStates = new WeakMap<ClientLink, Map<string, GuardState>>();

type OnReply = (client: Client, command: SentCommand, reply: ClientReply) => void;

const NODE_TIMEOUT = { shareOfTtl: 0.1, minMs: 1000, maxMs: 5000, perThousandKeysMs: 100 };
/** A `retryCount` above `retriesMax` counts as unlimited, and only the latest attempts are kept. */
const KEPT = { retriesMax: 10_000, attemptCount: 100 };
const SILENT = "The server has not answered.";
/** Failures that another attempt cannot repair. */
const FINAL_CODES: readonly RedlockErrorCode[] = ["misuse", "lost", "aborted"];

/**
 * Validates the settings and returns the rules for one TTL. If the guard is on, it also opens the dedicated connections.
 *
 * @throws RedlockError `misuse`.
 */
export function prepare(call: Pick<Call, "clients" | "settings" | "keys" | "ttlMs">): Rules {
  const { clients, settings } = call;
  const { driftFactor, restartGuard = "off", names } = settings;
  const { nodeTimeoutMs = defaultTimeoutMs(call) } = settings;
  if (names !== undefined) assertNames(names, clients.size);
  const nodes = [...clients].map((client, index) => ({
    name: names?.[index] ?? defaultNodeName(index),
    givenAs: kindOf(client),
  }));
  const rules = rulesFrom(nodes, { driftFactor, nodeTimeoutMs, restartGuard });
  const { guard } = rules;
  if (guard === undefined) return rules;
  const links = [...clients].map(linkOf);
  links.forEach((link, index) => link.openDedicated(names?.[index] ?? defaultNodeName(index)));
  const state = guardStateOf(links, rules);
  const terms = {
    ...guard,
    driftFactor,
    survey: () => surveyGuards(links, guard),
    isInUse: () => state.hasLocked,
  };
  if (!state.hasLocked) for (const link of links) link.watchUnder(terms, state.claims);
  const awaitsReconnect = settings.nodeTimeoutMs === undefined;
  return { ...rules, ...(state.conflicts && { conflicts: state.conflicts }), awaitsReconnect, guard: terms };
}

function kindOf(client: Client): GivenAs {
  if (propertyOf(client, "isCluster") === true) return "cluster";
  return Array.isArray(propertyOf(propertyOf(client, "options"), "sentinels")) ? "sentinel" : "server";
}

/** redlock 5 has no timeout, so a server must get the time to run a script on very many keys. */
function defaultTimeoutMs({ keys, ttlMs }: Pick<Call, "keys" | "ttlMs">): number {
  const { shareOfTtl, minMs, maxMs, perThousandKeysMs } = NODE_TIMEOUT;
  const forKeysMs = Math.floor(keys.length / 1000) * perThousandKeysMs;
  return Math.min(maxMs, Math.max(minMs, ttlMs * shareOfTtl)) + forKeysMs;
}

/** An acquire, an extension or a release. Each throws `ExecutionError` if its last attempt fails. */
export class Operation {
  readonly attempts: Promise<ExecutionStats>[] = [];
  readonly #call: Call;
  readonly #rules: Rules;
  readonly #links: readonly ClientLink[];
  readonly #guardState: GuardState | undefined;
  #afterReply: (() => void) | undefined;
  #attemptCount = 0;
  #latest: ExecutionStats | undefined;
  /** Only an acquire can be aborted. */
  #abort: Abort | undefined;
  /** Set by the release of a lock that was still valid. */
  #isRepeatGranted = false;

  constructor(call: Call) {
    this.#call = call;
    this.#links = [...call.clients].map(linkOf);
    this.#rules = prepare(call);
    this.#guardState = this.#rules.guard && guardStateOf(this.#links, this.#rules);
  }

  async acquire(): Promise<Held> {
    const { keys, ttlMs } = this.#call;
    const rules = this.#rules;
    if (rules.guard !== undefined) assertTtl(ttlMs, rules);
    const target = rules.guard === undefined ? uncheckedTarget(keys) : targetFrom(keys);
    const { signal } = this.#call.settings;
    const reasonOf = (cause: unknown): Error =>
      new ExecutionError("The operation was aborted.", this.attempts, "aborted", cause);
    this.#abort = signal && { signal, reasonOf };
    const state = this.#guardState;
    if (state !== undefined) await Promise.all(this.#links.map((link) => link.untilLoaded()));
    if (state?.isFirstUse === true && rules.guard !== undefined && rules.firstUse === "trust") {
      await this.#run(trustFirstUse(rules.guard, rules), this.#abort);
    }
    for (;;) {
      if (signal?.aborted === true) throw reasonOf(signal.reason);
      const outcome = await this.#attempt("acquire", acquire({ ttlMs, waitMs: 0, ...target }, rules));
      if (state?.isFirstUse === true) {
        // Wait for every vote once: the slowest server may be the one that is guarded for another node list.
        await this.attempts.at(-1);
        state.isFirstUse = false;
      }
      if (outcome.kind === "failed") {
        this.#throwIfTooShort(outcome.code);
        await this.#pauseOrThrow(outcome.code);
        continue;
      }
      if (state !== undefined) state.hasLocked = true;
      const held = { lease: outcome.lease, acquired: outcome.round, longestTtlMs: ttlMs };
      if (!held.lease.isOver(systemClock.nowMs())) return held;
      await this.#run(deleteAndConfirm(held, { wasOver: true }, rules));
      await this.#pauseOrThrow(outcome.round.hasConflict ? "misuse" : "expired");
    }
  }

  /** @returns the monotonic time until which this extension is valid. */
  async extend({ lease }: Held): Promise<number> {
    const { ttlMs } = this.#call;
    const rules = this.#rules;
    if (rules.guard !== undefined) assertTtl(ttlMs, rules);
    while (!lease.isOver(systemClock.nowMs())) {
      const outcome = await this.#attempt("extend", withoutRetries(extend(lease, { ttlMs }, rules)));
      if (outcome === undefined) {
        await this.#pauseOrThrow("unavailable");
        continue;
      }
      if (outcome.kind !== "extended") throw this.#failure(codeOfExtension(outcome));
      const deadlineMs = deadlineOf({
        startedAtMs: outcome.round.startedAtMs,
        ttlMs,
        driftFactor: rules.driftFactor,
      });
      if (systemClock.nowMs() < deadlineMs) return deadlineMs;
      break;
    }
    throw this.#failure("expired");
  }

  async release(held: Held): Promise<void> {
    const rules = this.#rules;
    const wasOver = held.lease.isOver(systemClock.nowMs());
    held.lease.end("released");
    this.#isRepeatGranted = !wasOver;
    const keysExpireAtMs = systemClock.nowMs() + held.longestTtlMs;
    for (;;) {
      const { kind, round } = await this.#attempt(
        "delete",
        deleteAndConfirm(held, { wasOver: false }, rules),
      );
      if (kind === "unconfirmed") {
        await this.#pauseOrThrow("unavailable", keysExpireAtMs);
        continue;
      }
      // On a retry a missing key is not a loss: the unanswered delete before it may have run.
      if (round.grantedCount >= rules.quorum || (this.#attemptCount > 1 && !wasOver)) return;
      const isLost = (): boolean => round.nodeCount - round.refusedCount("missing", "foreign") < rules.quorum;
      await this.#untilDecided(() => round.grantedCount >= rules.quorum || isLost());
      if (!isLost()) return;
      throw this.#failure(wasOver ? "expired" : "lost");
    }
  }

  /** Waits for further votes of the latest attempt, but not for those that cannot change its outcome. */
  async #untilDecided(isDecided: () => boolean): Promise<void> {
    const decided = new Promise<void>((resolve) => {
      this.#afterReply = () => {
        if (isDecided()) resolve();
      };
    });
    if (!isDecided()) await Promise.race([decided, this.attempts.at(-1)]);
  }

  /** No retry can get a lock whose TTL the drift allowance uses up. */
  #throwIfTooShort(code: RedlockErrorCode): void {
    const { ttlMs } = this.#call;
    const driftMs = driftAllowanceMs(Math.max(0, ttlMs), this.#rules.driftFactor);
    if (ttlMs > driftMs) return;
    const message = `A duration (TTL) of ${ttlMs} ms is too short, because the drift allowance alone is ${driftMs} ms. Pass a longer duration, in milliseconds.`;
    throw new ExecutionError(message, this.attempts, code);
  }

  /** Waits for the next attempt, if one is left. Unlimited retries end at `untilMs`, or when too few clients remain open. */
  async #pauseOrThrow(code: RedlockErrorCode, untilMs = Infinity): Promise<void> {
    const { retryCount, retryDelay, retryJitter } = this.#call.settings;
    const mayRetry =
      retryCount === -1 || retryCount === Infinity
        ? systemClock.nowMs() < untilMs &&
          this.#links.filter((link) => !link.isClosed).length >= this.#rules.quorum
        : this.#attemptCount <= retryCount;
    if (!mayRetry || FINAL_CODES.includes(code)) throw this.#failure(code);
    const delayMs = retryDelay - retryJitter + 2 * retryJitter * Math.random();
    await pause(Math.max(0, delayMs), this.#abort?.signal);
  }

  /** The error's cause is a vote of the last attempt: a refusal if another client has the lock, or else a failure. */
  #failure(code: RedlockErrorCode): ExecutionError {
    const { votesFor, votesAgainst } = this.#latest ?? {};
    const causes = this.#links
      .filter(({ client }) => votesFor?.has(client) === false)
      .map((link) => link.explain(votesAgainst?.get(link.client) ?? new Error(SILENT)));
    const isRefusal = code === "contended" || code === "lost";
    const rank = (cause: Error): number =>
      cause instanceof ResourceLockedError ? (isRefusal ? 0 : 3) : cause.message === SILENT ? 2 : 1;
    return noQuorumError(this.attempts, code, causes.sort((one, other) => rank(one) - rank(other))[0]);
  }

  /** Runs one round. Its entry in `attempts` resolves when every client has voted, or at the node timeout. */
  #attempt<Result>(kind: LockCommand["kind"], procedure: Procedure<Result>): Promise<Result> {
    const { clients, keys, settings, ttlMs } = this.#call;
    const { quorum, nodeTimeoutMs } = this.#rules;
    const silent = new Set(clients);
    const stats: ExecutionStats = {
      membershipSize: silent.size,
      quorumSize: quorum,
      votesFor: new Set(),
      votesAgainst: new Map(),
    };
    let complete: (stats: ExecutionStats) => void;
    this.attempts.push(new Promise((resolve) => (complete = resolve)));
    this.#attemptCount += 1;
    this.#latest = stats;
    const isUnlimited = settings.retryCount === -1 || settings.retryCount > KEPT.retriesMax;
    if (isUnlimited && this.attempts.length > KEPT.attemptCount) void this.attempts.shift();
    const mayBeKept = kind === "extend" && this.#rules.guard?.keepsHeldLocks === true;
    const vote = (client: Client, error: Error | undefined): void => {
      if (!silent.delete(client)) return;
      if (error === undefined) stats.votesFor.add(client);
      else stats.votesAgainst.set(client, error);
      if (error !== undefined) this.#reportVote(stats, client, mayBeKept ? running : Promise.resolve());
      if (silent.size > 0) return;
      cancelTimeout();
      complete(stats);
    };
    const timeOut = (): void => {
      for (const client of silent)
        vote(client, new Error(`The server did not answer within ${nodeTimeoutMs} ms.`));
    };
    // Replies that arrived during a process pause are read first.
    const onDue = inThisContext(() => afterInput(timeOut));
    const cancelTimeout = this.#call.timers.after(nodeTimeoutMs, onDue, { keepAlive: true });
    const running = this.#run(procedure, this.#abort, (client, command, reply) => {
      // The second answer of a quarantined server replaces its refusal.
      if ("despiteQuarantine" in command && stats.votesAgainst.delete(client)) silent.add(client);
      const isAwaited =
        kind === "acquire" && countsAtMs(reply) <= systemClock.nowMs() + PATIENCE_SHARE * ttlMs;
      if (command.kind === kind)
        vote(client, isAwaited ? undefined : (reply.error ?? errorOf(reply, keys.length)));
    });
    return running;
  }

  /**
   * Reports a vote against, unless a second answer has replaced it by the time that it is final. The report is always
   * deferred, so that a listener that throws cannot interrupt the count.
   */
  #reportVote({ votesAgainst }: ExecutionStats, client: Client, whenFinal: Promise<unknown>): void {
    const error = votesAgainst.get(client);
    const report = (): void => {
      if (error !== undefined && votesAgainst.get(client) === error) this.#call.onVoteAgainst(error);
    };
    void whenFinal.then(report, report);
  }

  #run<Result>(procedure: Procedure<Result>, abort?: Abort, onReply?: OnReply): Promise<Result> {
    let closing: Promise<void> | undefined;
    const nodes = this.#links.map(
      (link, index): LockNode => ({
        name: defaultNodeName(index),
        send: (...[command, untilMs, settle, isAwaited]) => {
          const sent =
            this.#guardState === undefined
              ? link.send(command, this.#call)
              : link.sendGuarded({ command, untilMs, isAwaited }, this.#guardState.claims);
          void sent.then((answer) => {
            const wasDone = this.#isRepeatGranted && answer.kind === "refused" && answer.mayBeRepeat === true;
            const reply = wasDone ? GRANTED : answer;
            onReply?.(link.client, command, reply);
            settle(reply);
            this.#afterReply?.();
            // Stop repeating deletes: closed clients cannot deliver them.
            if (reply.kind === "unknown" && this.#links.every(({ isClosed }) => isClosed)) {
              closing ??= driver.close(closedError(), 0);
            }
          });
        },
        close: () => link.closeDedicated(),
      }),
    );
    const driver = new Driver(systemWorld(nodes, this.#call.timers));
    return driver.run(procedure, { abort });
  }
}

/** Resolves after the delay, or when the signal aborts. */
function pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      forget?.();
      resolve();
    };
    const timer = setTimeout(end, signal?.aborted === true ? 0 : delayMs);
    const forget = signal && whenAborted(signal, end);
  });
}

function guardStateOf(links: readonly ClientLink[], { guard, conflicts }: Rules): GuardState {
  const fresh = { conflicts, claims: new Map(), isFirstUse: true, hasLocked: false };
  const [first] = links;
  if (first === undefined) return fresh;
  const states = guardStates.get(first) ?? new Map<string, GuardState>();
  const key = links.map(({ id }) => id).join() + (guard?.membership ?? "");
  const state = states.get(key) ?? fresh;
  guardStates.set(first, states.set(key, state));
  return state;
}

/** Builds a target without validating it: redlock 5 takes names of any length, and any number of them. */
export function uncheckedTarget([resource = "", ...others]: readonly string[]): Target {
  return others.length === 0 ? { resource } : { resource, others };
}

/** Runs a procedure, but returns `undefined` when it would sleep before a retry. */
function* withoutRetries<Result>(procedure: Procedure<Result | undefined>): Procedure<Result | undefined> {
  let step = procedure.next();
  while (step.done !== true) {
    step = step.value.kind === "sleep" ? procedure.return(undefined) : procedure.next(yield step.value);
  }
  return step.value;
}

function quarantineText({
  leftMs,
  hasEvicted,
  clockGainMs,
}: Extract<ClientReply, { reason: "quarantined" }>): string {
  const wait = `It can vote again in ${Math.ceil(leftMs)} ms.`;
  if (hasEvicted === true) return `The server has evicted keys. ${wait} ${EVICTION_REMEDY}.`;
  if (clockGainMs !== undefined)
    return `The server's clock may have gained ${Math.round(clockGainMs)} ms, and an acquire waits for at most half of its duration. ${CLOCK_REMEDY}.`;
  return `The server is new or may have lost keys. ${wait}`;
}

function errorOf(reply: ClientReply, keyCount: number): Error | undefined {
  if (reply.kind === "granted") return undefined;
  if (reply.kind === "unknown") return new Error(reply.cause);
  switch (reply.reason) {
    case "quarantined":
      return new Error(quarantineText(reply));
    case "mismatched":
      return new Error(
        `The server is guarded for ${reply.found}. Use the same nodes, names and restartGuard in every client.`,
      );
    default:
      return refusalError(0, keyCount);
  }
}
