/** The shop workload and the PostgreSQL clients on real servers. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  after,
  createLocalBackend,
  type Fault,
  formatHistory,
  parseHistory,
} from "../../../harness/index.ts";
import { processStartTime } from "../../../harness/execution/infra/supervisor/supervised.ts";
import { UnsupportedError } from "../../../harness/model/errors.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import { shopTotals } from "../../../harness/model/workload/shop.ts";
import { startLab } from "../../cli/redlock-lab.fixture.ts";
import { faultBetweenSales, shopPlan } from "./postgres.fixture.ts";
import { sample } from "../../sample.ts";

vi.setConfig({ maxConcurrency: 3 });

const backend = await createLocalBackend();

async function run(plan: RunPlan) {
  expect(backend.whyNot(plan)).toBeUndefined();
  const played = await backend.play(plan, { signal: new AbortController().signal });
  const { header, events } = played;
  expect(parseHistory(formatHistory(played))).toMatchObject({ history: { header, events } });
  const { unfenced, fenced, databaseFenced } = events.find((event) => event.kind === "rows-counted")!;
  if (fenced !== undefined) expect({ unfenced, fenced, databaseFenced }).toEqual(shopTotals(events));
  const accepted = events.filter((event) => event.kind === "write-returned" && event.accepted).length;
  return { unfenced, fenced, accepted };
}

const undamaged = (sales: number) => ({
  stock: { sales, lostUpdates: 0, oversold: 0 },
  jobs: { runs: sales, duplicates: 0 },
});

/** W1 reads and outlasts its lease. W2 sells out the item before W1 writes. */
function lateWriter(strategy: string, read: "read-judged" | "acquire-granted"): RunPlan {
  return shopPlan(strategy, [
    { workMs: 4000 },
    { acquireCount: 2, startWhen: after({ kind: read, worker: "W1" }) },
  ]);
}

function contended(strategy: string): RunPlan {
  const worker = { acquireCount: 40, workMs: 2, ttlMs: 10_000 };
  return shopPlan(strategy, [worker, worker, worker]);
}

test.concurrent("without a lock, updates are lost, items are oversold and jobs repeat", async () => {
  const { unfenced } = await run(contended("no-lock"));
  expect(unfenced.stock?.sales).toBe(120);
  expect(unfenced.stock?.lostUpdates).toBeGreaterThan(0);
  expect(unfenced.stock?.oversold).toBeGreaterThan(0);
  expect(unfenced.jobs?.duplicates).toBeGreaterThan(0);
});

test.concurrent.each(sample(["postgres-advisory"], ["postgres-advisory", "postgres-row"]))(
  "%s completes the same load undamaged",
  async (client) => {
    expect((await run(contended(client))).unfenced).toEqual(undamaged(120));
  },
);

test.concurrent.each(sample(["postgres-optimistic"], ["postgres-optimistic", "postgres-unique"]))(
  "%s rejects conflicting writes",
  async (client) => {
    const { unfenced, accepted } = await run(contended(client));
    const { stock, jobs } = undamaged(accepted);
    expect(unfenced).toEqual(client === "postgres-unique" ? { jobs } : { stock, jobs });
    // A commit invalidates at most one reading of each other worker.
    expect(accepted).toBeGreaterThanOrEqual(40);
    expect(accepted).toBeLessThan(120);
  },
);

test.concurrent.each(sample(["redlock"], ["redlock", "postgres-advisory"]))(
  "only fencing stops a late writer under %s",
  async (client) => {
    expect(await run(lateWriter(client, "read-judged"))).toMatchObject({
      unfenced: { stock: { sales: 3, lostUpdates: 2, oversold: 1 }, jobs: { runs: 3, duplicates: 1 } },
      fenced: undamaged(2),
    });
  },
);

test.concurrent("a late writer loses its transaction with its row lock", async () => {
  expect(await run(lateWriter("postgres-row", "acquire-granted"))).toEqual({
    unfenced: undamaged(2),
    accepted: 2,
  });
});

test.concurrent.each<Fault>([
  { kind: "lose-power", node: "A", downForMs: 0 },
  { kind: "jump-clock", node: "A", byMs: 60_000 },
])("tokens keep growing after $kind", async (fault) => {
  expect((await run(faultBetweenSales("postgres-advisory", fault))).fenced).toEqual(undamaged(4));
});

test.concurrent("a restart without data loses acknowledged rows", async () => {
  const plan = faultBetweenSales("postgres-optimistic", { kind: "exchange-node", node: "A" });
  expect(await run(plan)).toEqual({ unfenced: undamaged(1), accepted: 4 });
});

test.concurrent("committed rows are counted even if the run ends with the server down", async () => {
  const plan = shopPlan(
    "postgres-row",
    [{ ttlMs: 10_000 }, { startWhen: after({ kind: "fault-applied" }), waitMs: 0 }],
    [{ id: "crash", when: after({ kind: "worker-finished" }), fault: { kind: "crash-node", node: "A" } }],
  );
  expect(await run(plan)).toEqual({ unfenced: undamaged(1), accepted: 1 });
});

test("a plan that does not fit is refused", async () => {
  const { workload, ...plan } = contended("postgres-row");
  await expect(run(plan)).rejects.toThrow(UnsupportedError);
  await expect(run({ ...contended("postgres-row"), nodes: ["A", "B"] })).rejects.toThrow(UnsupportedError);
});

const childrenOf = (pid: string) =>
  spawnSync("ps", ["-o", "pid=", "--ppid", pid], { encoding: "utf8" }).stdout.match(/\d+/g) ?? [];
const argumentsOf = (pid: string) => readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");

/** The creators of System V shared memory segments, among these processes. */
function segmentOwners(pids: readonly string[]): readonly string[] {
  const segments = readFileSync("/proc/sysvipc/shm", "utf8").split("\n");
  return pids.filter((pid) => segments.some((line) => line.trim().split(/\s+/)[4] === pid));
}

test("a killed lab leaves no process, shared memory or data", async () => {
  const folder = mkdtempSync(join(tmpdir(), "postgres-test-"));
  const schedule = join(folder, "schedule.json");
  writeFileSync(schedule, JSON.stringify(shopPlan("postgres-advisory", [{ workMs: 50_000 }])));
  const lab = startLab(["replay", schedule, "--backend", "local"]);
  onTestFinished(() => {
    lab.child.kill("SIGKILL");
    lab.remove();
    rmSync(folder, { recursive: true });
  });
  const servers = await vi.waitFor(
    () => {
      const children = childrenOf(String(lab.child.pid));
      expect(children.flatMap(argumentsOf).join(), lab.text()).toContain("worker-main");
      return segmentOwners(children);
    },
    { timeout: 60_000, interval: 300 },
  );
  expect(servers).toHaveLength(2);
  const processes = [...servers, ...servers.flatMap(childrenOf)].map(Number);
  const dataFolders = servers.map((pid) => argumentsOf(pid)[2]!);
  expect(dataFolders.filter(existsSync)).toHaveLength(2);

  lab.child.kill("SIGKILL");

  await vi.waitFor(() => {
    expect(processes.filter((pid) => processStartTime(pid) !== undefined)).toEqual([]);
    expect(segmentOwners(servers)).toEqual([]);
    expect(dataFolders.filter(existsSync)).toEqual([]);
  }, 60_000);
});
