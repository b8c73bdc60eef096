/**
 * Records a service on a real server, both as `chaos` sees it and as a capture. The calls run one at a time, and the
 * recording has a clock of its own, so the result does not depend on the speed of the machine.
 */
import { expect } from "vitest";
import { Commands } from "../../harness/modes/chaos/watching/commands.ts";
import { Service } from "../../harness/modes/chaos/observations.fixture.ts";
import type { ChaosRecord } from "../../harness/modes/chaos/watching/record.ts";
import { NodeObserver } from "../../harness/execution/systems/redis/observer/node-observer.ts";
import { QUIET_START, START_MS } from "../../harness/modes/capture/capture.fixture.ts";
import type { useRig } from "../execution/local/lab-rig.fixture.ts";
import { type Held, openLock } from "./locks.fixture.ts";

type Rig = ReturnType<typeof useRig>;

const KEY = "lock:orders";
/** Longer than a test may take. */
const TTL_MS = 300_000;
const WORKERS = ["W1", "W2", "W3"];
export const TURN_COUNT = 15;

/** The workers take turns, and in each turn a rival is refused. W1 is then paused beyond its TTL, and the turns go on. */
export async function record(name: string, rig: Rig) {
  const { url, state, commands, sendAs, expireKey } = await observe(rig);
  const locks = new Map(WORKERS.map((worker) => [worker, openLock(name, url)]));
  for (const lock of locks.values()) rig.onClose(async () => lock.close());
  const service = new Service();
  const enter = async (worker: string) => {
    const lock = locks.get(worker)!;
    const held: Held | null = await sendAs(worker, () => lock.acquire(KEY, TTL_MS));
    const fromMs = state.atMs + 1;
    return async function leave() {
      if (held === null) return;
      await sendAs(worker, async () => lock.extend?.(held, TTL_MS));
      service.work(worker, [fromMs, state.atMs + 45]);
      await sendAs(worker, () => lock.release(held));
    };
  };
  const takeTurns = async () => {
    for (let turn = 0; turn < TURN_COUNT; turn++) {
      const leave = await enter(WORKERS[turn % 3]!);
      await enter(WORKERS[(turn + 1) % 3]!);
      await leave();
    }
  };

  await takeTurns();
  const calmCapture = state.capture;
  const leaveLate = await enter("W1");
  const pausedMs = state.atMs + 10;
  await expireKey();
  const leaveSuccessor = await enter("W2");
  service.pause("W1", pausedMs, state.atMs + 10);
  await leaveLate();
  const leaveThird = await enter("W3");
  await leaveSuccessor();
  await leaveThird();
  await takeTurns();
  const lines = service.recordAsIs("field");
  const chaos: ChaosRecord = { ...lines, ...commands.finish([]), endMs: state.atMs + 100 };
  return { chaos, calmCapture, capture: state.capture };
}

async function observe(rig: Rig) {
  const node = await rig.startedNode();
  const commands = new Commands();
  const state = { atMs: 100, worker: "", capture: QUIET_START };
  const sender = () => ({ sender: "worker", worker: state.worker }) as const;
  const observer = new NodeObserver({
    node: "A",
    server: node.address,
    clockOf: () => node.clock,
    originNs: process.hrtime.bigint(),
    keys: { prefix: "", resources: [], isObserved: () => true },
    onCommand: (command) => {
      if (state.worker === "") return;
      state.atMs += 0.01;
      commands.begin({ ...command, ...sender(), atMs: state.atMs });
      const words = command.args.map((word) => JSON.stringify(word)).join(" ");
      state.capture += `${((START_MS + state.atMs) / 1000).toFixed(6)} [0 ${command.client ?? "lua"}] ${words}\n`;
    },
    onEvent: (event) => {
      if (state.worker !== "")
        commands.record({ ...event, by: { ...event.by!, ...sender() }, atMs: state.atMs });
    },
  });
  rig.onClose(() => observer.close());
  await observer.watch();
  const sendAs = async <Result>(worker: string, send: () => Promise<Result>): Promise<Result> => {
    Object.assign(state, { worker, atMs: state.atMs + 50 });
    const result = await send();
    await observer.catchUp();
    return result;
  };
  /** Deletes the key off the record, so that it seems to have expired. */
  const expireKey = async () => {
    expect(await sendAs("", async () => (await rig.client(node.port)).del(KEY))).toBe(1);
    state.atMs += TTL_MS;
  };
  return { url: `redis://127.0.0.1:${node.port}`, state, commands, sendAs, expireKey };
}
