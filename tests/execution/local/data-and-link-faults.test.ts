/** Faults on nodes, links and the resource other than crashes and clock faults, on real servers. */
import { describe, expect, test } from "vitest";
import { after, applied, at, healed } from "../../../harness/model/plan/builders.ts";
import { beforeGrantReturns, onceGranted, runOnServers } from "./run-on-servers.fixture.ts";

const ON_A = { node: "A" } as const;
/** Every node has the key when the lock is granted. */
const ALL_NODES = { quorum: 5 };
const LINKS = { workers: ["W1"], nodes: ["A", "B", "C", "D", "E"] };

describe("an outside client", () => {
  test("flushes a node, deletes a key, and flushes a script cache", async () => {
    const { all } = await runOnServers({
      settings: ALL_NODES,
      faults: [
        beforeGrantReturns({ kind: "flush-node", node: "A" }),
        beforeGrantReturns({ kind: "delete-key", node: "B", resource: "orders" }),
        beforeGrantReturns({ kind: "flush-scripts", node: "C" }),
      ],
    });
    const [granted] = all("acquire-granted");
    const ended = all("key-deleted").map(({ node, value, claimedValue, cause }) => ({
      node,
      cause,
      claimed: claimedValue,
      isOfW1: value === granted?.value,
    }));

    expect(all("fault-applied")).toHaveLength(3);
    expect(ended).toContainEqual({ node: "A", cause: "flushed", claimed: undefined, isOfW1: true });
    expect(ended).toContainEqual({ node: "B", cause: "command", claimed: undefined, isOfW1: true });
    // The release reaches C although its scripts are gone, and the two nodes without the key say so.
    expect(ended).toContainEqual({ node: "C", cause: "command", claimed: granted?.value, isOfW1: true });
    const senders = all("key-deleted").map(({ node, by }) => `${node} ${by?.worker ?? by?.sender}`);
    expect(senders.toSorted()).toEqual(["A lab", "B lab", "C W1", "D W1", "E W1"]);
    expect(all("key-found")).toEqual([]);
  });

  test.each(["none", "aof-always"] as const)(
    "replaces a node with persistence %s by an empty server",
    { tags: "extended" },
    async (persistence) => {
      const { all } = await runOnServers({
        settings: { persistence },
        faults: [beforeGrantReturns({ kind: "exchange-node", ...ON_A })],
      });

      expect(all("node-down")).toMatchObject([{ ...ON_A, cause: "killed" }]);
      expect(all("node-up")).toMatchObject([ON_A]);
      expect(all("key-set").filter(({ cause }) => cause === "recovered")).toEqual([]);
      expect(all("key-deleted").some(({ node }) => node === "A")).toBe(false);
      expect(all("worker-finished")).toHaveLength(1);
    },
  );
});

describe("a node that goes down and comes back", () => {
  test("can be flushed and replaced at any moment during the outage", { tags: "extended" }, async () => {
    const emptied = [0, 3, 10, 30, 60, 90].map((delayMs) => ({
      id: `empty-${delayMs}`,
      fault: { kind: "flush-node", ...ON_A } as const,
      when: after({ kind: "acquire-granted", worker: "W1" }, delayMs),
    }));
    const { all } = await runOnServers({
      workers: [{ id: "W1", workMs: 300 }],
      faults: [
        onceGranted({ kind: "crash-node", ...ON_A, downForMs: 20 }),
        onceGranted({ kind: "exchange-node", ...ON_A }),
        ...emptied,
      ],
    });

    expect(all("fault-applied")).toHaveLength(8);
    expect(all("node-down").length).toBe(all("node-up").length);
    expect(all("worker-finished")).toHaveLength(1);
  });
});

describe("a reset of all links", () => {
  test("closes connections but loses no lock, and later commands use new ones", {
    tags: "extended",
  }, async () => {
    const { all } = await runOnServers({
      settings: ALL_NODES,
      // The worker reconnects while it works.
      workers: [{ id: "W1", workMs: 3000, extendMs: 60_000 }],
      faults: [beforeGrantReturns({ kind: "reset-link", ...LINKS }, "reset")],
    });

    expect(all("fault-applied")).toMatchObject([{ fault: "reset", ...LINKS }]);
    expect(all("fault-healed")).toMatchObject([{ fault: "reset" }]);
    expect(all("extend-granted")).toHaveLength(1);
    expect(new Set(all("key-raised").map(({ node }) => node))).toEqual(new Set(LINKS.nodes));
    expect(all("release-returned")).toMatchObject([{ outcome: "released" }]);
    expect(all("key-found")).toEqual([]);
  });

  test("does not cancel commands in flight, which still run on the node", { tags: "extended" }, async () => {
    const { all } = await runOnServers({
      settings: { nodeTimeoutMs: 300, endsConnections: false },
      faults: [
        {
          id: "hold-up",
          when: at(0),
          fault: { kind: "slow-link", ...LINKS, direction: "request", latencyMs: 60_000, forMs: 3000 },
        },
        {
          id: "reset",
          when: after({ kind: "acquire-failed", worker: "W1" }),
          fault: { kind: "reset-link", ...LINKS },
        },
      ],
      workers: [
        { id: "W1", startWhen: after(applied("hold-up")) },
        // The heal delivers the commands. As long as this worker works, the nodes are watched.
        { id: "W2", resource: "another", startWhen: after(healed("hold-up")) },
      ],
    });
    const [failed] = all("acquire-failed");
    const late = all("key-set").filter(({ resource }) => resource === "orders");

    expect(failed).toMatchObject({ code: "unavailable" });
    expect(new Set(late.map(({ node }) => node))).toEqual(new Set(LINKS.nodes));
    // Still on their way when the links were reset.
    const resetFromMs = failed?.atMs ?? Infinity;
    expect(all("fault-applied").map(({ fault }) => fault)).toEqual(["hold-up", "reset"]);
    expect(late.every(({ atMs }) => atMs >= resetFromMs)).toBe(true);
    expect(all("acquire-granted").filter(({ worker }) => worker === "W1")).toEqual([]);
  });
});

describe("the protected resource", () => {
  test("is slow for one worker until it is healed, and checks writes on arrival", {
    tags: "extended",
  }, async () => {
    const { all } = await runOnServers({
      workers: [{ id: "W1", workMs: 50, acquireCount: 2, grantsMax: 2 }],
      faults: [
        beforeGrantReturns({ kind: "slow-resource", worker: "W1", latencyMs: 2000, forMs: 1900 }, "slow"),
      ],
    });
    const tookMs = all("write-judged").map(
      ({ write, atMs }) =>
        atMs - (all("write-invoked").find((invoked) => invoked.write === write)?.atMs ?? Number.NaN),
    );

    expect(tookMs).toHaveLength(2);
    expect(tookMs[0]).toBeGreaterThanOrEqual(1995);
    expect(tookMs[1]).toBeLessThan(1995);
  });

  test("is read before it is written to, and records what each write was based on", {
    tags: "extended",
  }, async () => {
    const reads = { readsFirst: true, workMs: 20 };
    const { all } = await runOnServers({
      workers: [
        { id: "W1", ...reads },
        { id: "W2", ...reads, startWhen: after({ kind: "worker-finished", worker: "W1" }) },
      ],
    });

    expect(all("read-judged")).toMatchObject([
      { worker: "W1", accepted: true, saw: null },
      { worker: "W2", accepted: true, saw: "W1/1.1" },
    ]);
    expect(all("write-judged")).toMatchObject([
      { worker: "W1", accepted: true, basedOn: null },
      { worker: "W2", accepted: true, basedOn: "W1/1.1" },
    ]);
  });

  test("refuses the write of a worker whose stamp is gone", { tags: "extended" }, async () => {
    const { all } = await runOnServers({
      settings: ALL_NODES,
      workers: [
        { id: "W1", stampsFirst: true, workMs: 3000 },
        {
          id: "W2",
          resource: "orders",
          stampsFirst: true,
          waitMs: 30_000,
          workMs: 0,
          startWhen: after({ kind: "section-entered", worker: "W1" }),
        },
      ],
      faults: LINKS.nodes.map((node) =>
        beforeGrantReturns({ kind: "delete-key", node, resource: "orders" }, `loss-${node.toLowerCase()}`),
      ),
    });

    expect(all("write-judged")).toMatchObject([
      { worker: "W2", accepted: true },
      { worker: "W1", accepted: false },
    ]);
  });
});

describe("workers with their own node lists", () => {
  test("know only their own nodes, under the shared names", { tags: "extended" }, async () => {
    const { all } = await runOnServers({ workers: [{ id: "W1", membership: ["C", "D", "E"] }] });

    expect(all("acquire-granted")[0]?.votes?.map(({ node }) => node)).toEqual(["C", "D", "E"]);
    expect(new Set(all("key-set").map(({ node }) => node))).toEqual(new Set(["C", "D", "E"]));
  });
});
