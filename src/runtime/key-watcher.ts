/** Wakes a waiter when a held key disappears, so that it finds the short pauses of `src/core/queue/turns.ts`. */
import type { Attempt, WakeUps } from "../core/acquisition.ts";
import type { Polls } from "../core/queue/polls.ts";
import { quorumTimeoutMs } from "../core/timeouts.ts";
import type { Rules } from "../core/rules.ts";
import { resourcesOf, type Target } from "../ports/command.ts";
import type { Waiter } from "../ports/effect.ts";
import type { LockNode } from "../ports/node.ts";
import type { World } from "./run.ts";
import { inThisContext } from "./system.ts";

/** Just under a pause. */
const INTERVAL_MIN_MS = 27;
/** A longer `retryCapMs` asks for less traffic. At its default, this share gives the shortest interval. */
const INTERVAL_SHARE = 0.135;

interface Shared {
  readonly rules: Rules;
  readonly polls: Polls;
}

/**
 * Reads the key on one node after the other, in place of attempts. A read is one command, and cannot split the votes.
 * Any free quorum shares a node with the quorum that it reads, so a release is never missed for long.
 * In a crowd of waiters it stops, and leaves the polling to their attempts, whose rate is bounded.
 */
export class KeyWatcher implements WakeUps {
  /** Each waiter reads at its own times, so no two wake together. */
  readonly spreadMs = 0;
  /** It wakes only a procedure that is waiting, so no notification is ever pending. */
  isNotified = false;
  waiter: Waiter | undefined;
  readonly #world: World;
  readonly #rules: Rules;
  readonly #polls: Polls;
  readonly #limitMs: number;
  /** The one that was last found held comes first. */
  #resources: readonly string[];
  #attempt: Attempt | undefined;
  #holding: readonly LockNode[] = [];
  #readCount = 0;
  #isReading = false;
  #hasReadFailed = false;
  #cancelTimer: (() => void) | undefined;

  constructor(target: Target & { readonly ttlMs: number }, world: World, { rules, polls }: Shared) {
    this.#resources = resourcesOf(target);
    this.#limitMs = quorumTimeoutMs(rules, target.ttlMs);
    this.#world = world;
    this.#rules = rules;
    this.#polls = polls;
  }

  get seesHolder(): boolean {
    return this.#isReading && this.#attempt !== undefined && this.#nodesHolding(this.#attempt).length > 0;
  }

  /** Call at the start of each attempt. */
  follow(attempt: Attempt): void {
    this.end();
    this.#attempt = attempt;
    this.#schedule(attempt);
  }

  end(): void {
    this.#cancelTimer?.();
    this.#attempt = undefined;
    this.#isReading = false;
  }

  /** Reads do not wait for each other, so a distant waiter reads as often as a near one. */
  #schedule(attempt: Attempt): void {
    const intervalMs = Math.max(INTERVAL_MIN_MS, INTERVAL_SHARE * this.#rules.backoff.capMs);
    const onDue = (): void => {
      if (this.#polls.isCrowded) {
        this.#stop({ mustWake: this.seesHolder });
        return;
      }
      this.#schedule(attempt);
      if (this.waiter !== undefined) this.#holding = this.#nodesHolding(attempt);
      // A distant waiter also reads during its attempt, or it could miss a whole pause.
      if (this.waiter !== undefined || !attempt.round.isDecided) void this.#read(attempt);
    };
    this.#cancelTimer = this.#world.timers.after(intervalMs, inThisContext(onDue), { keepAlive: false });
  }

  async #read(attempt: Attempt): Promise<void> {
    const node = this.#holding[this.#readCount++ % this.#holding.length];
    if (node === undefined) return;
    // The attempt's votes count until the read returns, or a distant waiter would often retry before that.
    this.#isReading ||= !this.#hasReadFailed;
    const state = await this.#stateOn(node);
    if (this.#attempt !== attempt) return;
    this.#hasReadFailed = state === "unknown";
    if (state === "found") {
      this.#isReading = true;
      return;
    }
    this.#stop({ mustWake: state === "missing" || this.seesHolder });
  }

  #stop({ mustWake }: { readonly mustWake: boolean }): void {
    this.end();
    if (mustWake) this.waiter?.wake();
  }

  /** The nodes that voted `held`, if a quorum did. After an outage or a split vote, the backoff must run its course. */
  #nodesHolding({ round }: Attempt): readonly LockNode[] {
    const held = round.refusers("held");
    const holding = this.#world.nodes.filter((_, nodeIndex) => held.includes(nodeIndex));
    return holding.length < this.#rules.quorum ? [] : holding;
  }

  /** `missing` only if every resource is. */
  async #stateOn(node: LockNode): Promise<"found" | "missing" | "unknown"> {
    const resources = this.#resources;
    for (const [index, resource] of resources.entries()) {
      const { kind = "unknown" } = (await node.look?.(resource, this.#limitMs, true)) ?? {};
      if (kind === "missing") continue;
      if (index > 0) this.#resources = [...resources.slice(index), ...resources.slice(0, index)];
      return kind;
    }
    return "missing";
  }
}
