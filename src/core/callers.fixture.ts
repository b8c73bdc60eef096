/** One process with its lines, in the virtual world; each caller has a number. */
import type { AcquireRequest } from "./acquisition.ts";
import { acquireQueued, type QueuedGrant, type QueuedOutcome, releaseQueued } from "./queue/queueing.ts";
import type { ReleaseOutcome } from "./release.ts";
import { rulesOf } from "./rules.fixture.ts";
import type { Rules } from "./rules.ts";
import { type FateOf, PROMPT, VirtualWorld } from "./virtual-world.fixture.ts";
import { Waiters } from "./queue/waiters.ts";

export const TTL_MS = 1000;

export class Callers {
  readonly world: VirtualWorld;
  readonly waiters = new Waiters();
  readonly outcomes = new Map<number, QueuedOutcome & { readonly atMs: number }>();
  readonly granted: number[] = [];
  readonly releases: ReleaseOutcome[] = [];
  /** Each ends the caller's waiting, as an abort does. */
  readonly aborts = new Map<number, () => void>();
  onGrant: (caller: number, grant: QueuedGrant) => void = () => undefined;

  readonly #rules: Rules;

  constructor(fateOf: FateOf = () => PROMPT, rules: Partial<Rules> = {}) {
    this.world = new VirtualWorld({ nodeCount: 5, fateOf });
    this.#rules = rulesOf(rules);
  }

  acquire(caller: number, { atMs = 0, ...wanted }: Partial<AcquireRequest> & { atMs?: number } = {}): void {
    this.world.at(atMs, () => {
      const request = { resource: "orders", ttlMs: TTL_MS, waitMs: 0, ...wanted };
      const acquiring = acquireQueued(request, this.#rules, this.waiters);
      const abort = this.world.start(1, acquiring, (outcome) => {
        this.outcomes.set(caller, { ...outcome, atMs: this.world.nowMs });
        if (outcome.kind === "failed") return;
        this.granted.push(caller);
        this.onGrant(caller, outcome);
      });
      this.aborts.set(caller, abort);
    });
  }

  release({ lease, round, ticket }: QueuedGrant): void {
    const held = { lease, acquired: round, longestTtlMs: TTL_MS };
    this.world.start(1, releaseQueued(held, { ticket, waiters: this.waiters }, this.#rules), (outcome) => {
      this.releases.push(outcome);
    });
  }

  /** Each holder releases this long after its grant. */
  releaseAfter(holdMs: number): void {
    this.onGrant = (_caller, grant) => {
      this.world.at(this.world.nowMs + holdMs, () => this.release(grant));
    };
  }

  outcomeOf(caller: number): string | undefined {
    const outcome = this.outcomes.get(caller);
    return outcome?.kind === "failed" ? outcome.code : outcome?.kind;
  }

  acquiresSent(): number {
    return this.world.sent.filter(({ command, nodeIndex }) => command.kind === "acquire" && nodeIndex === 0)
      .length;
  }
}
