import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { InfrastructureError, InterruptedError } from "../../../model/errors.ts";
import type { Action } from "../../../model/faults/fault-scheduler.ts";
import type { EventBody } from "../../../model/history/event.ts";
import { after, at, planWorker } from "../../../model/plan/builders.ts";
import { resolvePlan } from "../../../model/plan/resolve-plan.ts";
import type { Timeline } from "../../../model/plan/run-plan.ts";
import { RunLoop } from "./run-loop.ts";

let nowMs = 0;

beforeEach(() => {
  nowMs = 0;
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
});

afterEach(() => {
  vi.useRealTimers();
});

const TIMELINE: Timeline = {
  workers: [],
  faults: [],
  staging: [],
  demands: { contention: false, events: [] },
  limitMs: 1000,
};

function runLoopOf(
  perform: (action: Action) => Promise<void>,
  signal = new AbortController().signal,
  faults: Timeline["faults"] = [],
) {
  const plan = resolvePlan({
    scenario: {
      id: "T01",
      title: "t",
      summary: "t",
      variants: [{ name: "plain", summary: "p", expect: {} }],
      story: (settings) => ({
        ...TIMELINE,
        workers: [planWorker("W1", settings, { startWhen: at(10) })],
        faults: [
          ...faults,
          {
            id: "pause",
            when: after({ kind: "worker-started", worker: "W1" }, 20),
            fault: { kind: "pause-worker", worker: "W1", forMs: 100 },
          },
        ],
      }),
    },
    variant: { name: "plain", summary: "p", expect: {} },
    overrides: {},
    seed: "1",
  });
  const loop = new RunLoop({ plan, nowMs: () => nowMs, perform, signal });
  let seq = 0;
  const sendToLab = (body: EventBody): void => loop.observe({ ...body, seq: seq++, atMs: nowMs });
  return { loop, sendToLab };
}

async function passTo(toMs: number): Promise<void> {
  const durationMs = toMs - nowMs;
  nowMs = toMs;
  await vi.advanceTimersByTimeAsync(durationMs);
}

describe("RunLoop", () => {
  test("starts a worker only when a link is as slow as the plan has it by then", async () => {
    const performed: string[] = [];
    const fault = {
      kind: "slow-link",
      workers: ["W1"],
      nodes: ["A"],
      direction: "reply",
      latencyMs: 9,
    } as const;
    const perform = async ({ kind }: Action): Promise<void> => {
      if (kind === "apply-fault") await new Promise((resolve) => setTimeout(resolve, 50));
      performed.push(kind);
    };
    const { loop } = runLoopOf(perform, undefined, [{ id: "slow", when: at(0), fault }]);
    const ended = loop.run();

    for (const toMs of [10, 50, 1000]) await passTo(toMs);
    await ended;

    expect(performed).toEqual(["apply-fault", "start-worker"]);
  });

  test("performs actions due by time or event, and ends with the last worker", async () => {
    const performed: string[] = [];
    const { loop, sendToLab } = runLoopOf((action) => {
      performed.push(`${nowMs} ${action.kind}`);
      return Promise.resolve();
    });
    const ended = loop.run();
    await passTo(9);
    expect(performed).toEqual([]);
    await passTo(10);
    sendToLab({ kind: "worker-started", worker: "W1" });
    await passTo(30);
    sendToLab({ kind: "fault-applied", fault: "pause", nodes: [], workers: ["W1"] });
    await passTo(130);
    expect(performed).toEqual(["10 start-worker", "30 apply-fault", "130 heal-fault"]);
    sendToLab({ kind: "fault-healed", fault: "pause", nodes: [], workers: ["W1"] });
    sendToLab({ kind: "worker-finished", worker: "W1" });
    expect(await ended).toBe("done");
    expect(vi.getTimerCount()).toBe(0);
  });

  test("the time limit ends a scenario that does not finish", async () => {
    const { loop, sendToLab } = runLoopOf(() => Promise.resolve());
    const ended = loop.run();
    await passTo(10);
    sendToLab({ kind: "worker-started", worker: "W1" });
    await passTo(999);
    await passTo(1001);
    expect(await ended).toBe("limit");
  });

  test("an action that cannot be performed ends the run with the reason", async () => {
    const { loop } = runLoopOf(() => Promise.reject(new InfrastructureError("no port")));
    const ended = loop.run();
    ended.catch(() => undefined);
    await passTo(10);
    await expect(ended).rejects.toThrow("no port");
  });

  test("an abort ends the run at once, even an abort before the start", async () => {
    const controller = new AbortController();
    const { loop } = runLoopOf(() => Promise.resolve(), controller.signal);
    const ended = loop.run();
    controller.abort();
    await expect(ended).rejects.toBeInstanceOf(InterruptedError);
    expect(vi.getTimerCount()).toBe(0);
    await expect(runLoopOf(() => Promise.resolve(), controller.signal).loop.run()).rejects.toBeInstanceOf(
      InterruptedError,
    );
  });

  test("finishes a running action before it ends", async () => {
    let finish: (() => void) | undefined;
    const { loop } = runLoopOf(
      () =>
        new Promise((resolve) => {
          finish = resolve;
        }),
    );
    let isOver = false;
    const ended = loop.run().then(() => {
      isOver = true;
    });
    await passTo(10);
    await passTo(1001);
    expect(isOver).toBe(false);
    finish?.();
    await ended;
  });

  test("an action that fails after the last worker is done still fails the run", async () => {
    let failAction: ((reason: Error) => void) | undefined;
    const { loop } = runLoopOf(
      () =>
        new Promise((_resolve, reject) => {
          failAction = reject;
        }),
    );
    const ended = loop.run();
    ended.catch(() => undefined);
    await passTo(10);
    await passTo(1001);
    failAction?.(new InfrastructureError("the proxy hangs"));
    await expect(ended).rejects.toThrow("the proxy hangs");
  });
});
