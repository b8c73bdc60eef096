import { MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { caught } from "./caught.fixture.ts";
import type { RedlockEvent } from "./diagnostics/events.ts";
import { fakeNodes } from "./fake-node.fixture.ts";
import { createMemoryNodes } from "./memory-nodes.ts";
import { type MetricsOptions, recordMetrics } from "./opentelemetry.ts";
import { Redlock } from "./redlock.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "hrtime"] });
});

afterEach(() => {
  vi.useRealTimers();
});

/** Reads when it is asked to: the SDK's own readers have timers. */
class PromptReader extends MetricReader {
  protected onForceFlush(): Promise<void> {
    return Promise.resolve();
  }

  protected onShutdown(): Promise<void> {
    return Promise.resolve();
  }
}

/** The real SDK; `read` gives each series as `name attributes`: its sum, or the sum and count of a histogram. */
function metered() {
  const reader = new PromptReader();
  const provider = new MeterProvider({ readers: [reader] });
  const read = async (): Promise<Record<string, unknown>> => {
    const { resourceMetrics } = await reader.collect();
    const metrics = resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics);
    const points = metrics.flatMap(({ descriptor, dataPoints }) =>
      dataPoints.map(({ attributes, value }) => ({ name: descriptor.name, attributes, value })),
    );
    return Object.fromEntries(
      points.map(({ name, attributes, value }) => [
        [name, ...Object.values(attributes)].join(" "),
        typeof value === "number"
          ? value
          : { count: value.count, sum: "sum" in value ? value.sum : undefined },
      ]),
    );
  };
  return { meter: provider.getMeter("test"), read };
}

describe("recordMetrics", () => {
  test("records waits, attempts, holds, remaining validity, margins and a gauge", async () => {
    const { meter, read } = metered();
    const redlock = new Redlock(fakeNodes());
    recordMetrics(redlock, meter);
    const lock = await redlock.acquire("orders", 1000);
    expect(await read()).toMatchObject({ "redlock.held": 1 });
    await redlock.acquire("orders", 1000).catch(() => undefined);
    await vi.advanceTimersByTimeAsync(400);
    await lock.extend(1000);
    await lock.release();
    expect(await read()).toMatchObject({
      "redlock.acquire.duration acquired": { count: 1, sum: 0 },
      "redlock.acquire.duration contended": { count: 1, sum: 0 },
      "redlock.acquire.attempts acquired": { count: 1, sum: 1 },
      "redlock.extensions extended": 1,
      "redlock.hold.duration released": { count: 1, sum: 400 },
      "redlock.hold.validity_left released": { count: 1, sum: 988 },
      "redlock.hold.quorum_margin": { count: 1, sum: expect.any(Number) },
      "redlock.release.duration released": { count: 1, sum: 0 },
      "redlock.held": 0,
    });
  });

  test("an interrupted acquire has a wait and no attempts", async () => {
    const { meter, read } = metered();
    const nodes = fakeNodes();
    for (const node of nodes) node.mode = "silent";
    const redlock = new Redlock(nodes);
    recordMetrics(redlock, meter);
    const acquiring = redlock.acquire("orders", 1000).catch(() => undefined);
    await Promise.all([redlock.close(), vi.advanceTimersByTimeAsync(51)]);
    await acquiring;
    const series = await read();
    expect(series).toHaveProperty(["redlock.acquire.duration aborted"]);
    expect(series).not.toHaveProperty(["redlock.acquire.attempts aborted"]);
  });

  test("counters start at 0, the gauge follows the nodes, and each loss counts once", async () => {
    const { meter, read } = metered();
    const nodes = createMemoryNodes(3);
    const redlock = new Redlock(nodes);
    recordMetrics(redlock, meter);
    expect(await read()).toMatchObject({
      "redlock.node.losses A": 0,
      "redlock.hold.losses lost": 0,
      "redlock.acquire.failures unavailable": 0,
      "redlock.nodes.voting 1": 3,
    });

    const loseKeys = () => nodes.forEach((node) => node.loseKeys());
    await caught(redlock.using("orders", 1000, loseKeys));
    await caught(redlock.using("orders", 1000, (_, lock) => (loseKeys(), lock.extend(1000))));
    nodes[0]!.stop();

    expect(await read()).toMatchObject({ "redlock.hold.losses lost": 2, "redlock.nodes.voting 1": 2 });
  });

  test("each coordinator has its own gauges, and a collection leaves the first use alone", async () => {
    const { meter, read } = metered();
    recordMetrics(new Redlock(createMemoryNodes(1)), meter);
    recordMetrics(new Redlock(createMemoryNodes(5), { restartGuard: { firstUse: "trust" } }), meter);

    const series = await read();

    expect(series).toMatchObject({ "redlock.nodes.voting 1": 1, "redlock.nodes.configured 2": 5 });
    expect(series).not.toHaveProperty(["redlock.nodes.voting 2"]);
  });

  test("node events are counted per node", async () => {
    const { read, emit } = recording();
    emit({ kind: "orphaned", count: 2 });
    emit({ kind: "node-quarantined", node: "A", leftMs: 30_000 });
    emit({ kind: "node-away", node: "B", cause: "ECONNREFUSED" });
    emit({ kind: "node-back", node: "B" });
    emit({ kind: "node-warning", node: "C", message: "evicts keys" });
    emit({
      kind: "extend-failed",
      resource: "orders",
      value: "v1",
      isRenewal: true,
      code: "lost",
      votes: [],
    });
    const risen = Object.entries(await read()).filter(([, value]) => value !== 0);
    expect(Object.fromEntries(risen)).toEqual({
      "redlock.nodes.configured 1": 3,
      "redlock.orphans": 2,
      "redlock.node.quarantines A": 1,
      "redlock.node.losses B": 1,
      "redlock.node.warnings C": 1,
      "redlock.extensions lost": 1,
    });
  });

  test("labels resources only by the groups that the user names", async () => {
    const { meter, read } = metered();
    const redlock = new Redlock(fakeNodes());
    recordMetrics(redlock, meter, { groupOf: (resource) => resource.split("/")[0] });
    await redlock.acquire("orders/1", 1000);
    await redlock.acquire("orders/2", 1000);
    await redlock.acquire("invoices/1", 1000);
    expect(await read()).toMatchObject({ "redlock.held orders": 2, "redlock.held invoices": 1 });
  });

  test("a lock that was held before the recording began is not taken off the gauge", async () => {
    const { meter, read } = metered();
    const redlock = new Redlock(fakeNodes());
    redlock.observe(() => undefined);
    const before = await redlock.acquire("orders", 1000);
    const stop = recordMetrics(redlock, meter);
    const since = await redlock.acquire("invoices", 1000);
    await before.release();
    expect(await read()).toMatchObject({ "redlock.held": 1 });
    await since.release();
    stop();
    expect(await read()).toMatchObject({ "redlock.held": 0 });
  });

  test("a lock being acquired when recording began is not taken off the gauge", async () => {
    const { meter, read } = metered();
    const redlock = new Redlock(fakeNodes());
    const acquiring = redlock.acquire("orders", 1000);
    recordMetrics(redlock, meter);
    await (await acquiring).release();
    expect(await read()).not.toHaveProperty(["redlock.held"]);
  });

  test("stopping it removes held locks from the gauge and records nothing more", async () => {
    const { meter, read } = metered();
    const redlock = new Redlock(fakeNodes());
    const stop = recordMetrics(redlock, meter);
    const lock = await redlock.acquire("orders", 1000);
    stop();
    await lock.release();
    const series = await read();
    expect(series).toMatchObject({ "redlock.held": 0 });
    expect(series).not.toHaveProperty(["redlock.hold.duration released"]);
  });
});

/** The adapter on a coordinator whose events the test makes up. */
function recording(options: MetricsOptions = {}) {
  const { meter, read } = metered();
  let emit: (event: RedlockEvent) => void = () => undefined;
  const redlock = {
    nodeNames: ["A", "B", "C"],
    countVoters: () => Promise.reject(new Error("closed")),
    observe: (observer: (event: RedlockEvent) => void) => {
      emit = observer;
      return () => undefined;
    },
  };
  recordMetrics(redlock, meter, options);
  return { read, emit };
}
