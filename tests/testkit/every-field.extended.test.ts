/** A correct lock does not notice every fault, so each lock lists the rows that leave its history as it is. */
import { expect, test } from "vitest";
import { createBackend } from "../../harness/execution/create-backend.ts";
import { ignoredRows } from "./every-field.fixture.ts";
import { releaseTest } from "../sample.ts";

const backend = await createBackend("simulated", {});

releaseTest("each field changes a run of the coordinator, unless the lab refuses it", async () => {
  expect(await ignoredRows({ backend, strategy: "coordinator" })).toEqual([
    // It reads no wall clock, and sends its scripts in full. The lock below shows these fields.
    "jump-worker-clock.worker",
    "jump-worker-clock.byMs",
    "flush-scripts.node",
    // These matter only in rarer failovers, which tests/execution/whole-stack/failovers.test.ts has.
    "fail-over.keepsConnections",
    "fail-over.strandsReplicas",
    "fail-over.isChained",
    "hold-sentinels.forgetsEpoch",
    // It does not wait for replicas.
    "replicaCount",
  ]);
});

test("each field changes a run of a user's lock, unless the lab refuses it", async () => {
  const strategy = `${import.meta.dirname}/attentive-lock.fixture.ts`;
  // This lock reads no replication ID, clock or eviction count, waits for no replica, kills no connection and has no `withLock`.
  // The lab refuses the two job options only after a run, which ignored-jobs.test.ts checks.
  expect(await ignoredRows({ backend, strategy })).toEqual([
    "back-up-node.node",
    "configure-node.node",
    "configure-node.to",
    "replicaCount",
    "endsConnections",
    "workload.jobThrows",
    "workload.jobThrowsAtOnce",
  ]);
});
