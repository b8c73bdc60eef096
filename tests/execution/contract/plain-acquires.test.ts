/**
 * Why a guard may be read behind the SET and not before it (see guard-keys.ts): the coordinator's own
 * code against the simulated node, where anything may happen between any two of its commands.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { runIdOf, SimulatedNode } from "../../../harness/execution/simulation/redis/simulated-node.ts";
import { Future } from "../../../src/core/future.ts";
import type { Voter } from "../../../src/core/guard/ballot.ts";
import { serverOf, TestNode } from "../../../src/core/guard/gate.fixture.ts";
import type { AcquireCommand, NodeReply } from "../../../src/ports/command.ts";
import { replyFromWire } from "../../../src/redis/commands/replies.ts";

const LONGEST_MS = 100;
const guard = { membership: '["A"]', longestLifetimeMs: LONGEST_MS };

/** An event between two commands of the client under test. */
type Between =
  | { readonly kind: "pass"; readonly durationMs: number }
  | { readonly kind: "flush-all" }
  /** Another client's guarded acquire, of the same resource or another. */
  | { readonly kind: "rival"; readonly resource: "orders" | "stock" };

const between: fc.Arbitrary<Between> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant("pass"), durationMs: fc.constantFrom(1, 40, 99, 100, 101) }),
  },
  { weight: 2, arbitrary: fc.constant({ kind: "flush-all" } as const) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant("rival"), resource: fc.constantFrom("orders", "stock") }),
  },
);

/** One node, and a client whose commands wait on their way to it. */
class Environment {
  plainCount = 0;
  grantedCount = 0;
  /** An exception would only fail the gate's future. */
  wrongCount = 0;
  #nowMs = 0;
  #forgotAtMs = -Infinity;
  #rivalCount = 0;
  readonly #node: SimulatedNode;
  readonly #onTheWay: (() => void)[] = [];
  readonly #server = serverOf(runIdOf("A", 1));
  readonly #client = new TestNode();

  constructor() {
    this.#node = new SimulatedNode({
      name: "A",
      persistence: "none",
      nowMs: () => this.#nowMs,
      record: () => undefined,
      guard,
    });
    const { port } = this.#client;
    const read = (resource: string): unknown => this.#node.answer({ kind: "read", resource });
    port.readGuardKeys = () => this.#later(() => ["redlock:guard", "redlock:quarantine"].map(read));
    port.checkGuard = (_server, { value }) => this.#later(() => this.#checkGuard(value));
  }

  happen(event: Between): void {
    if (event.kind === "pass") {
      this.#nowMs += event.durationMs;
    } else if (event.kind === "flush-all") {
      this.#node.answer(event);
      this.#forgotAtMs = this.#nowMs;
    } else {
      this.#rivalCount += 1;
      const value = `rival ${String(this.#rivalCount)}`;
      this.#node.answer({ kind: "acquire", resource: event.resource, value, ttlMs: LONGEST_MS, guard });
    }
  }

  /** One command reaches the node, and its answer the client. */
  deliver(): void {
    this.#onTheWay.shift()?.();
  }

  /** Sends an acquire as a node does, and checks the vote when it comes. */
  acquire(command: AcquireCommand): void {
    const sentAtMs = this.#nowMs;
    const ballot = this.#client.open(command, this.#server, sentAtMs);
    const isPlain = ballot.clearance.kind === "plain";
    const count = (vote: NodeReply): void => {
      if (!isPlain || vote.kind !== "granted") return;
      this.grantedCount += 1;
      // The value is there, or the holder's deadline has passed.
      const isThere = this.#node.answer({ kind: "read", resource: command.resource }) === command.value;
      const isSound = isThere || this.#nowMs - sentAtMs >= command.ttlMs;
      // Every lease on a lost key has expired by now.
      if (!isSound || this.#nowMs - this.#forgotAtMs < LONGEST_MS) this.wrongCount += 1;
    };
    const voter: Voter = { command, untilMs: Infinity, reply: undefined, count };
    ballot.voters.push(voter);
    if (isPlain) this.plainCount += 1;
    const answered = this.#later(() => {
      voter.reply = replyFromWire(
        "acquire",
        this.#node.answer(isPlain ? { ...command, guard: undefined } : command),
      );
    });
    this.#client.gate.judge(ballot, answered);
  }

  /** Runs when it is delivered. */
  #later<Value>(run: () => Value): Future<Value> {
    const answer = new Future<Value>();
    this.#onTheWay.push(() => answer.resolve(run()));
    return answer;
  }

  #checkGuard(value: string): NodeReply {
    const probe = { kind: "acquire", resource: "looked at", value, ttlMs: 1, guard } as const;
    const answer = this.#node.answer(probe);
    this.#node.answer({ ...probe, kind: "delete" });
    return replyFromWire("acquire", Array.isArray(answer) ? answer : ["quarantined", "0"]);
  }
}

test("a plain acquire gets no vote from a node that may have lost a live lock", async () => {
  let [plainCount, grantedCount] = [0, 0];
  const moves = fc.array(fc.oneof(between, fc.constantFrom("acquire", "deliver", "deliver")), {
    minLength: 10,
    maxLength: 40,
    size: "max",
  });
  await fc.assert(
    fc.property(moves, (generated) => {
      const environment = new Environment();
      // A first script and its read make the next acquires plain.
      environment.acquire({ kind: "acquire", resource: "first", value: "first", ttlMs: 1, guard });
      environment.deliver();
      environment.deliver();
      for (const [index, move] of generated.entries()) {
        if (move === "deliver") environment.deliver();
        else if (move !== "acquire") environment.happen(move);
        else
          environment.acquire({
            kind: "acquire",
            resource: "orders",
            value: String(index),
            ttlMs: LONGEST_MS,
            guard,
          });
      }
      expect(environment.wrongCount).toBe(0);
      plainCount += environment.plainCount;
      grantedCount += environment.grantedCount;
    }),
    { numRuns: 3000 },
  );
  expect(plainCount).toBeGreaterThan(1000);
  expect(grantedCount).toBeGreaterThan(100);
});
