import { type ChildProcess, execFile, spawn } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { facts } from "../../../src/message-facts.fixture.ts";
import { packageRoot } from "../../../harness/execution/infra/paths.ts";
import { createRunFolder } from "../../../harness/execution/infra/run-folder.ts";
import { processStartTime } from "../../../harness/execution/infra/supervisor/supervised.ts";
import { Supervisor } from "../../../harness/execution/infra/supervisor/supervisor.ts";
import { PATIENCE_MS } from "../../../harness/model/patience.ts";
import { redisServer, useRig } from "./lab-rig.fixture.ts";

const rig = useRig();

/** A minimal lab: a supervisor, a node, two stopped children (one of them unknown to it), a folder. */
const LAB = `
import { spawn } from "node:child_process";
const [dist, program, port] = process.argv.slice(1);
const load = (path) => import(dist + "/harness/" + path);
const { Supervisor } = await load("execution/infra/supervisor/supervisor.js");
const { RedisProcess } = await load("execution/systems/redis/server/redis-process.js");
const { createRunFolder } = await load("execution/infra/run-folder.js");
const runLabel = "label-" + process.pid;
const supervisor = await Supervisor.start();
supervisor.watchRun(runLabel);
const folder = await createRunFolder(supervisor);
const node = new RedisProcess({ name: "A", port: Number(port), folder: folder.path + "/A", persistence: "none",
  program, runLabel, ledger: supervisor });
await node.start();
// Only Linux lets the supervisor find a process by its label.
const labels = ${process.platform === "linux"} ? [{}, { REDLOCK_LAB_RUN: runLabel }] : [{}];
const children = labels.map((label) => {
  const child = spawn("sleep", ["600"], { detached: true, stdio: "ignore", env: { ...process.env, ...label } });
  child.kill("SIGSTOP");
  return child.pid;
});
supervisor.watchProcess(children[0]);
console.log(JSON.stringify({ supervisor: supervisor.pid, pids: [node.pid, ...children], folder: folder.path }));
setInterval(() => undefined, 1000);
`;

interface SmallLab {
  readonly child: ChildProcess;
  readonly supervisor: number;
  readonly pids: readonly number[];
  readonly folder: string;
}

async function startLab(): Promise<SmallLab> {
  const [port] = await rig.ports(1);
  const dist = pathToFileURL(join(packageRoot(), "dist")).href;
  const child = spawn(
    process.execPath,
    ["--input-type=module", "-e", LAB, dist, await redisServer(), String(port)],
    { stdio: ["ignore", "pipe", "inherit"] },
  );
  rig.onClose(() => child.kill("SIGKILL"));
  const [line] = await Promise.all([
    new Promise<string>((resolve) => createInterface({ input: child.stdout }).once("line", resolve)),
  ]);
  return { child, ...(JSON.parse(line) as Omit<SmallLab, "child">) };
}

const running = (pids: readonly number[]) => pids.filter((pid) => processStartTime(pid) !== undefined);

async function expectGone(pids: readonly number[]): Promise<void> {
  await expect.poll(() => running(pids)).toEqual([]);
}

describe("the lab's supervisor", () => {
  test("of a killed lab ends its processes, even stopped and unregistered ones, and removes its folder", {
    tags: "extended",
  }, async () => {
    const lab = await startLab();
    expect(running([...lab.pids, lab.supervisor])).toHaveLength(process.platform === "linux" ? 4 : 3);
    lab.child.kill("SIGKILL");
    await expectGone([...lab.pids, lab.supervisor]);
    expect(existsSync(lab.folder)).toBe(false);
  });

  test("ignores terminal signals", async () => {
    const lab = await startLab();
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.kill(lab.supervisor, signal);
    await delay(100);
    expect(running([lab.supervisor])).toEqual([lab.supervisor]);
    lab.child.kill("SIGTERM");
    await expectGone([...lab.pids, lab.supervisor]);
    expect(existsSync(lab.folder)).toBe(false);
  });
});

describe("Supervisor", () => {
  test("leaves released and foreign processes alone", async () => {
    const supervisor = await Supervisor.start();
    rig.onClose(() => supervisor.close());
    const sleeper = spawn("sleep", ["600"], { stdio: "ignore" });
    rig.onClose(() => sleeper.kill("SIGKILL"));
    const foreign = join(await rig.folder(), "foreign");
    await mkdir(foreign);
    supervisor.watchProcess(sleeper.pid!);
    supervisor.forgetProcess(sleeper.pid!);
    supervisor.watchFolder(foreign);
    await supervisor.close();
    await supervisor.close();
    await expectGone([supervisor.pid]);
    expect(running([sleeper.pid!])).toEqual([sleeper.pid]);
    expect(existsSync(foreign)).toBe(true);
  });

  test("runs the remaining cleanups even if one fails", async () => {
    const supervisor = await Supervisor.start();
    rig.onClose(() => supervisor.close());
    const folder = await rig.folder();
    const module = join(folder, "cleanup.mjs");
    writeFileSync(
      module,
      `import { writeFileSync } from "node:fs";
       export const runCleanup = ({ path }) => writeFileSync(path, "done");`,
    );
    supervisor.watchCleanup("lost", { module: join(folder, "nowhere.mjs"), data: {} });
    supervisor.watchCleanup("left", { module, data: { path: join(folder, "left") } });
    supervisor.watchCleanup("done", { module, data: { path: join(folder, "done") } });
    supervisor.forgetCleanup("done");
    await supervisor.close();
    expect(readFileSync(join(folder, "left"), "utf8")).toBe("done");
    expect(existsSync(join(folder, "done"))).toBe(false);
  });

  test("does not keep a finished lab running", async () => {
    const script = `
      const { Supervisor } = await import(process.argv[1]);
      console.log((await Supervisor.start()).pid);`;
    const file = join(packageRoot(), "dist/harness/execution/infra/supervisor/supervisor.js");
    const { stdout } = await promisify(execFile)(
      process.execPath,
      ["--input-type=module", "-e", script, pathToFileURL(file).href],
      { timeout: PATIENCE_MS },
    );
    await expectGone([Number(stdout)]);
  });
});

describe("createRunFolder", () => {
  const noSupervisor = { watchFolder: () => undefined, forgetFolder: () => undefined };

  test("in a folder that cannot be written says what to do", async () => {
    await expect(createRunFolder(noSupervisor, "/proc")).rejects.toThrow(
      facts("temporary folder", "/proc", "TMPDIR"),
    );
  });

  test("is gone after remove, and remove is harmless when repeated", async () => {
    const folder = await createRunFolder(noSupervisor, await rig.folder());
    await mkdir(join(folder.path, "A"));
    await folder.remove();
    await folder.remove();
    expect(existsSync(folder.path)).toBe(false);
  });
});
