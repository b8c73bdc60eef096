/**
 * The shipped draw against a hostile scheduler. Every node grants every lock, as if each draw had a second holder, so only
 * the token's rule keeps the tokens apart and in order.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { AcquireCommand, Draw, NodeReply } from "../../ports/command.ts";
import type { Effect, Procedure, ReplyRecord, Resumption } from "../../ports/effect.ts";
import { askAll, awaitDecision } from "../asking.ts";
import type { IssuedToken } from "../effects.ts";
import { Round } from "../round.ts";
import { majorityOf, type Rules } from "../rules.ts";
import { drawQuorumToken, NEXT_COUNT } from "./quorum-token.ts";
import { floorAt } from "./token-scale.ts";

const TTL_MS = 1000;
const SPAN_MS = 6000;
const HOUR_MS = 3_600_000;
const EPOCH_MS = Date.UTC(2027, 0, 1);

interface Hostility {
  readonly nodeCount: number;
  readonly lossCount: number;
  /** The clocks that jump by up to an hour. The last one is that of all clients. */
  readonly wrongClocks: readonly number[];
}

class World {
  nowMs = 0;
  readonly draws: { fromMs: number; toMs: number; issued: IssuedToken; roundCount: number }[] = [];
  readonly nodes;
  readonly offsetsMs: number[];
  readonly #rules: Rules;
  readonly #random: () => number;
  readonly #queue: { atMs: number; act: () => void }[] = [];
  delayMs = () => (this.#random() < 0.1 ? 600 : 5) * this.#random();

  constructor(nodeCount: number, random: () => number) {
    const nodeNames = ["A", "B", "C", "D", "E"].slice(0, nodeCount);
    const guard = { membership: JSON.stringify(nodeNames), longestLifetimeMs: TTL_MS };
    this.#rules = {
      nodeNames,
      quorum: majorityOf(nodeCount),
      nodeTimeoutMs: TTL_MS,
      guard,
    } as unknown as Rules;
    this.#random = random;
    this.nodes = nodeNames.map(() => ({ count: 0, saved: 0, votesFromMs: 0 }));
    // Right clocks agree within half the maximum TTL.
    this.offsetsMs = Array.from({ length: nodeCount + 1 }, () => (random() < 0.5 ? 0 : 499));
  }

  at(atMs: number, act: () => void): void {
    this.#queue.push({ atMs, act });
  }

  run(): this {
    while (this.#queue.length > 0) {
      const next = this.#queue.sort((left, right) => left.atMs - right.atMs).shift()!;
      this.nowMs = next.atMs;
      next.act();
    }
    return this;
  }

  draw(): void {
    const { nodeNames, quorum } = this.#rules;
    const unreached = nodeNames.map((_, index) => [this.#random(), index] as const).sort(([a], [b]) => a - b);
    const reached = unreached.slice(0, quorum + Number(this.#random() < 0.5)).map(([, index]) => index);
    const fromMs = this.nowMs;
    const procedure = this.#attempt();
    let roundCount = 0;
    let wake = () => {};
    const advance = (resumption: Resumption): void => {
      wake = () => {};
      const step = procedure.next(resumption);
      if (step.done === true) {
        if (step.value && this.nowMs < fromMs + TTL_MS)
          this.draws.push({ fromMs, toMs: this.nowMs, issued: step.value, roundCount });
      } else perform(step.value);
    };
    const perform = (effect: Effect): void => {
      if (effect.kind === "receive") {
        const mine = (wake = () => advance({ kind: "reply" }));
        this.at(Math.max(this.nowMs, effect.untilMs), () => wake === mine && advance({ kind: "deadline" }));
      } else if (effect.kind === "send-all") {
        roundCount += 1;
        for (const index of reached)
          this.#send(index, (effect.command as AcquireCommand).draw!, effect.record, () => wake());
        advance({ kind: "done" });
      } else advance({ kind: "time", nowMs: this.nowMs });
    };
    advance({ kind: "done" });
  }

  *#attempt(): Procedure<IssuedToken | undefined> {
    const rules = this.#rules;
    const round = new Round(rules.nodeNames, this.nowMs);
    const deadlineMs = this.nowMs + TTL_MS;
    const command = { kind: "acquire", resource: "r", value: "v", ttlMs: TTL_MS, draw: NEXT_COUNT } as const;
    yield askAll(round, { command, untilMs: deadlineMs });
    const decide = () => (round.grantedCount >= rules.quorum ? "won" : "undecided");
    const decision = yield* awaitDecision(round, { untilMs: deadlineMs, grace: undefined }, decide);
    return decision === "won" ? yield* drawQuorumToken({ command, round, deadlineMs }, rules) : undefined;
  }

  #send(index: number, { floor, takesCount }: Draw, record: ReplyRecord, onReply: () => void): void {
    const node = this.nodes[index]!;
    const clockAt = (at: number) => EPOCH_MS + this.nowMs + this.offsetsMs.at(at)!;
    const clientMs = clockAt(-1);
    this.at(this.nowMs + this.delayMs(), () => {
      if (this.nowMs < node.votesFromMs) return;
      node.count = Math.max(node.count, floor) + (takesCount ? this.nodes.length : 0);
      const reply: NodeReply = {
        kind: "granted",
        counted: { count: node.count, clock: { serverMs: clockAt(index), clientMs } },
      };
      this.at(this.nowMs + this.delayMs(), () => {
        record.settle(index, reply, this.nowMs);
        onReply();
      });
    });
  }
}

function randomFrom(seed: number): () => number {
  let state = Math.imul(seed + 1, 2_654_435_761);
  return () => (state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32;
}

function hostileRun(seed: number, { nodeCount, lossCount, wrongClocks }: Hostility) {
  const random = randomFrom(seed);
  const world = new World(nodeCount, random);
  for (let count = 0; count < 30; count++) {
    const atMs = random() * SPAN_MS;
    world.at(atMs, () => world.draw());
    if (random() < 0.3) world.at(atMs + random(), () => world.draw());
  }
  for (let count = 0; count < lossCount; count++) {
    const node = world.nodes[Math.floor(random() * nodeCount)]!;
    const atMs = random() * SPAN_MS;
    if (random() < 0.5) world.at(atMs * random(), () => (node.saved = node.count));
    world.at(atMs, () => Object.assign(node, { count: node.saved, votesFromMs: atMs + TTL_MS }));
  }
  for (const index of [...wrongClocks, ...wrongClocks])
    world.at(random() * SPAN_MS, () => (world.offsetsMs[index] = (2 * random() - 1) * HOUR_MS));
  const drawn = world
    .run()
    .draws.flatMap(({ issued, ...times }) => ("token" in issued ? [{ ...issued, ...times }] : []));
  const isWrong = drawn.some((one) =>
    drawn.some(
      (other) =>
        one !== other && (one.token === other.token || (one.toMs < other.fromMs && one.token > other.token)),
    ),
  );
  return { isWrong, drawnCount: drawn.length };
}

const SEEDS = Array.from({ length: 150 }, (_, seed) => seed);

describe.each([1, 2, 3, 4, 5])("on %i nodes", (nodeCount) => {
  const all = Array.from({ length: nodeCount + 1 }, (_, index) => index);

  test.each([
    ["no loss, whatever the clocks do", 0, all],
    ["losses, and a wrong clock on a node", 2 * nodeCount, [0]],
    ["losses, and a wrong clock on the client", 2 * nodeCount, [nodeCount]],
  ])("tokens differ and grow with %s", (_, lossCount, wrongClocks) => {
    const runs = SEEDS.map((seed) => hostileRun(seed, { nodeCount, lossCount, wrongClocks }));

    expect(SEEDS.filter((seed) => runs[seed]!.isWrong)).toEqual([]);
    expect(runs.reduce((sum, { drawnCount }) => sum + drawnCount, 0)).toBeGreaterThan(3 * SEEDS.length);
  });
});

test("two wrong clocks and a loss can give a wrong token, as the manual says", () => {
  const hostility = { nodeCount: 3, lossCount: 6, wrongClocks: [0, 1] };

  expect(SEEDS.some((seed) => hostileRun(seed, hostility).isWrong)).toBe(true);
});

test("only the first of a series of draws takes a second round", () => {
  const world = new World(1, () => 0.6);
  for (const atMs of [0, 100, 200, 300]) world.at(atMs, () => world.draw());

  expect(world.run().draws.map(({ roundCount }) => roundCount)).toEqual([2, 1, 1, 1]);
});

test("a single master whose clock differs from the client's gives no token, and the error has the difference", () => {
  const world = new World(1, () => 0.6);
  world.delayMs = () => 0;
  world.offsetsMs.splice(0, 2, 0, 700);
  world.draw();

  expect(world.run().draws).toMatchObject([
    { issued: { cause: expect.stringContaining("differ by 700 ms") } },
  ]);
});

test("the floor grows, exceeds the microseconds of createRedisCounter, and stays below 2^53", async () => {
  const times = fc.integer({ min: EPOCH_MS, max: Date.UTC(2071, 0, 1) });

  await fc.assert(
    fc.property(times, (timeMs) => {
      expect(floorAt(timeMs + 1) - floorAt(timeMs)).toBe(5000);
      expect(floorAt(timeMs - 24 * HOUR_MS)).toBeGreaterThan(1000 * timeMs);
    }),
  );
  expect(floorAt(Date.UTC(9999, 0, 1))).toBeLessThan(2 ** 53 - 1e12);
});
