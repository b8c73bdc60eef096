/** Measures the stalls of real processes. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { Stalls } from "../../../harness/evidence/stalls.ts";
import { RunClock } from "../../../harness/execution/infra/run-clock.ts";
import { StallWatch } from "../../../harness/execution/infra/stalls/stall-watch.ts";
import { needsLinux } from "../../platform.ts";

/** Starts a child of a shell, as a service's start script does. It computes for as many milliseconds as a line says. */
async function watched(role: "worker" | "server" = "worker") {
  const code = `console.log(process.pid); process.stdin.on("data", (line) => {
    const start = process.cpuUsage();
    while (Object.values(process.cpuUsage(start)).reduce((a, b) => a + b) < Number(line) * 1000);
    console.log("done");
  });`;
  const shell = spawn("sh", ["-c", '"$0" -e "$1"; :', process.execPath, code], { detached: true });
  onTestFinished(() => void process.kill(-Number(shell.pid), "SIGKILL"));
  const pid = Number(await once(shell.stdout, "data"));
  const clock = new RunClock(process.hrtime.bigint());
  const watch = new StallWatch(randomUUID());
  watch.add({ role, process: "W1", pid: shell.pid });
  watch.start();
  // The sampler answers in order, so it has begun once it has answered for another run.
  const other = new StallWatch(randomUUID());
  other.start();
  await other.close();
  const compute = (forMs: number) => {
    shell.stdin.write(`${forMs}\n`);
    return once(shell.stdout, "data");
  };
  return { pid, clock, watch, compute };
}

async function stop(pid: number, clock: RunClock) {
  process.kill(pid, "SIGSTOP");
  const fromMs = clock.nowMs();
  await delay(1500);
  const toMs = clock.nowMs();
  process.kill(pid, "SIGCONT");
  return { fromMs, toMs };
}

test("a stop from outside is a stall", needsLinux("/proc"), async () => {
  const { pid, clock, watch } = await watched();

  const span = await stop(pid, clock);

  const { events, unwatched } = await watch.finish(clock, []);
  expect(unwatched).toBeUndefined();
  expect(new Stalls(events, { viaLab: false }).ownMs("W1", span)).toBeGreaterThan(1000);
});

test("a pause that the lab injects is no stall", needsLinux("/proc"), async () => {
  const { pid, clock, watch } = await watched();

  const { fromMs, toMs } = await stop(pid, clock);

  const { events } = await watch.finish(clock, [
    { kind: "worker-paused", worker: "W1", atMs: fromMs },
    { kind: "worker-resumed", worker: "W1", atMs: toMs },
  ]);
  const stops = events.filter(({ cause }) => cause === "stopped");
  expect(new Stalls(stops, { viaLab: false }).ownMs("W1", { fromMs, toMs })).toBe(0);
});

test("the pause of a worker does not hide the stop of a server", needsLinux("/proc"), async () => {
  const { pid, clock, watch } = await watched("server");

  const span = await stop(pid, clock);

  const { events } = await watch.finish(clock, [{ kind: "worker-paused", worker: "W2", atMs: 0 }]);
  expect(new Stalls(events, { viaLab: false }).delayMs("W3", span)).toBeGreaterThan(1000);
});

test("the wait for a CPU is a stall, and the work itself is none", needsLinux("/proc"), async () => {
  const { clock, watch, compute } = await watched();
  // Each has a session of its own, because Linux shares the CPU between sessions first.
  const rivals = Array.from({ length: Math.min(16, 2 * availableParallelism()) }, () =>
    spawn("timeout", ["60", "sh", "-c", "while :; do :; done"], { detached: true }),
  );
  onTestFinished(() => {
    for (const { pid } of rivals) process.kill(-Number(pid), "SIGKILL");
  });

  const fromMs = clock.nowMs();
  await compute(400);
  const span = { fromMs, toMs: clock.nowMs() };

  const { events } = await watch.finish(clock, []);
  const ownMs = new Stalls(events, { viaLab: false }).ownMs("W1", span);
  expect(span.toMs - span.fromMs - ownMs).toBeGreaterThan(300);
  if (availableParallelism() <= 8) expect(ownMs).toBeGreaterThan(100);
});

test("a process of another machine is named as unwatched", async () => {
  const watch = new StallWatch(randomUUID());
  watch.add({ role: "server", process: "your servers", pid: undefined });
  watch.start();

  const { unwatched } = await watch.finish(new RunClock(process.hrtime.bigint()), []);

  expect(unwatched).toEqual(["your servers"]);
});
