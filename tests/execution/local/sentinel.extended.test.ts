import { expect, test } from "vitest";
import { createLocalBackend } from "../../../harness/execution/backends/local/local-backend.ts";
import { after, healed } from "../../../harness/model/plan/builders.ts";
import { onceGranted, runOnServers } from "./run-on-servers.fixture.ts";
import { ISOLATE_LEADER, ONLY_W2, runFailover, tokensOf } from "./sentinel.fixture.ts";

const backend = await createLocalBackend();
const LIMIT_MS = 120_000;

test(
  "an isolated primary and its successor issue the same token",
  async () => {
    expect(tokensOf(await runFailover(backend, "sentinel", ISOLATE_LEADER))).toEqual({ W1: "1", W2: "1" });
  },
  LIMIT_MS,
);

test(
  "with WAIT, only the successor grants the lock",
  async () => {
    expect(tokensOf(await runFailover(backend, "sentinel-wait", ISOLATE_LEADER))).toEqual(ONLY_W2);
  },
  LIMIT_MS,
);

test(
  "two Sentinels replace a crashed primary",
  async () => {
    const events = await runFailover(backend, "sentinel-wait", { kind: "crash-node", node: "leader" });
    expect(Object.keys(tokensOf(events))).toContain("W2");
  },
  LIMIT_MS,
);

test(
  "a release that finds no connection is repeated after the reconnection",
  async () => {
    const nodes = ["A", "B", "C"];
    const { all } = await runOnServers({
      system: "sentinel",
      settings: { nodeCount: 3, ttlMs: 30_000, nodeTimeoutMs: 400 },
      workers: [
        { id: "W1", waitMs: 5000, workMs: 1000 },
        { id: "W2", startWhen: after(healed("cut")), waitMs: 15_000 },
      ],
      faults: [onceGranted({ kind: "cut-link", how: "refuse", workers: ["W1"], nodes, forMs: 2000 }, "cut")],
      limitMs: 25_000,
    });
    expect(all("acquire-granted")).toMatchObject([{ worker: "W1" }, { worker: "W2" }]);
  },
  LIMIT_MS,
);
