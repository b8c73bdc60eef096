import { expect, test } from "vitest";
import { createBackend } from "../../harness/execution/create-backend.ts";
import * as kit from "../../harness/testkit/vitest.ts";
import { ignoredRows } from "./every-field.fixture.ts";

const NODES = ["A", "B", "C", "D", "E"];

async function verdictOf(options: kit.LabOptions, ...faults: kit.Injection[]): Promise<kit.RunResult> {
  const lab = await kit.useLab({ restartGuard: false, ...options });
  lab.inject(...faults);
  return await lab.verdict();
}

test("each field changes a run of the procedures, unless the lab refuses it", {
  tags: "extended",
}, async () => {
  const backend = await createBackend("simulated", {});
  // Textbook Redlock reads no clock and no count of evictions. The coordinator shows these fields.
  expect(await ignoredRows({ backend, strategy: "redlock" })).toEqual([
    "configure-node.node",
    "configure-node.to",
  ]);
});

test.each([1, 2, 3])(
  "a failover that outruns replication loses the lock, unless the lock waits for its replica (seed %i)",
  async (seed) => {
    const failover = kit.failOver("A", { outrunsReplication: true });
    const options = { seed, nodes: 1, replicaCount: 1 };

    expect(await verdictOf(options, failover)).not.toHoldMutualExclusion();
    expect(await verdictOf({ ...options, strategy: "replicated-wait" }, failover)).toHoldMutualExclusion();
  },
);

test("a delayed restart keeps crashed nodes down for the longest TTL", async () => {
  const crashes = NODES.map((node) => kit.crashNode(node, { downForMs: 100 }));
  const workload = { ttlMs: 3000 };

  expect(await verdictOf({ workload }, ...crashes)).not.toHoldMutualExclusion();
  expect(await verdictOf({ workload, delayedRestart: true }, ...crashes)).toHoldMutualExclusion();
});

test("a snapshot from before the first lock lacks that lock", async () => {
  const restarts = (snapshotAgeMs: number) =>
    NODES.map((node) => kit.crashNode(node, { downForMs: 100, snapshotAgeMs }));

  expect(await verdictOf({}, ...restarts(500))).not.toHoldMutualExclusion();
  expect(await verdictOf({}, ...restarts(0))).toHoldMutualExclusion();
});

test("a defence that the lock does not get fails the test", async () => {
  const refusal = "The option fenceReads has no effect: no read carries a token.";
  await expect(verdictOf({ fenceReads: true })).rejects.toThrow(refusal);

  const options = { fenceReads: true, fencing: true, workload: { readsFirst: true } };
  expect(await verdictOf(options)).toHoldMutualExclusion();
});

test("a fault that the lock does not get fails the test", async () => {
  const crash = kit.crashNode("A", { snapshotAgeMs: 500 });
  await expect(verdictOf({}, crash)).rejects.toThrow("snapshotAgeMs of crash-node has no effect");

  expect(await verdictOf({ restartAfterMs: 100, restartGuard: true }, crash)).toHoldMutualExclusion();
});

test("outage is no option of the kit, because each fault says how it works", async () => {
  await expect(verdictOf({ outage: "kill" } as kit.LabOptions)).rejects.toThrow("outage");
});
