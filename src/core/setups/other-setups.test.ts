/** One test for each check of the gate, and one for each proof that lets a suspicion lapse. */
import { describe, expect, test, vi } from "vitest";
import { FOREIGN, GRANTED, HELD, MISSING, type NodeReply } from "../../ports/command.ts";
import type { NodeLook, ServerClaims } from "../../ports/node.ts";
import { ClaimHolder } from "../configuration/server-claims.ts";
import { Future } from "../future.ts";
import {
  ACQUIRE,
  answered,
  guardOf,
  MASTER,
  serverOf,
  TERMS,
  TestNode,
  TTL_MS,
} from "../guard/gate.fixture.ts";
import type { ReplicationAnswers } from "./replicas/promotions.ts";
import { judgeProxiedGrant } from "./proxy/proxied-grant.ts";
import { guardToWrite, type Server } from "../guard/server.ts";
import type { Replication } from "./replicas/replication.ts";

const [M, R] = [serverOf("m"), serverOf("r", { replication: { ...MASTER, id: "second", offset: 50 } })];
const REPLICA = serverOf("r", { replication: { ...MASTER, isReplica: true, isReadOnly: true } });
const durable = (runId: string, changes: Partial<Server> = {}) =>
  serverOf(runId, { durability: "durable", ...changes });

/** Connects to each server in turn, at the given times, and hears from it at that time only. */
function meeting(visits: readonly (readonly [Server, number])[], gate = new TestNode()): TestNode {
  for (const [server, atMs] of visits) gate.connect(server, atMs);
  return gate;
}

/** The ruling on an acquire, right after the last of these visits. */
function clearedAfter(...visits: (readonly [Server, number])[]): string {
  const [server, atMs] = visits.at(-1)!;
  return meeting(visits).clear(ACQUIRE, server, atMs).kind;
}

describe("a server that was a read-only replica at the handshake", () => {
  const command = { kind: "delete", resource: "orders", value: "v1" } as const;

  test.each([MISSING, FOREIGN, HELD, GRANTED])("casts no vote with %o while it is one", (reply) => {
    expect(meeting([[REPLICA, 0]]).vote(command, REPLICA, { reply })).toMatchObject({ kind: "unknown" });
  });

  test("votes after its promotion, which is read once", () => {
    const gate = meeting([[REPLICA, 0]]);
    const read = vi.spyOn(gate.port, "readRole").mockReturnValue(answered(MASTER));
    expect([1, 2].map(() => gate.vote(command, REPLICA, { reply: MISSING }))).toEqual([MISSING, MISSING]);
    expect(read).toHaveBeenCalledTimes(1);
  });
});

describe("two nodes that reach one server", () => {
  const holders = () =>
    [new ClaimHolder("A", () => undefined), new ClaimHolder("B", () => undefined)] as const;

  function joined(): readonly [ClaimHolder, ClaimHolder] {
    const claims: ServerClaims = new Map();
    const both = holders();
    for (const holder of both) holder.join(claims);
    expect(both[0].take("m 0")).toBeUndefined();
    return both;
  }

  test("count once, unless their key spaces differ", () => {
    const [, second] = joined();
    expect([second.take("m 0"), second.take("m 1")]).toMatchObject([{ node: "A", isOpen: true }, undefined]);
  });

  test("a server that was just left is refused once", () => {
    const [first, second] = joined();
    first.leave();
    expect([second.take("m 0")?.node, second.take("m 0")]).toEqual(["A", undefined]);
  });

  test("so is a server whose node has moved on, except to that node", () => {
    const [first, second] = joined();
    first.take("r 0");
    expect(second.take("m 0")?.node).toBe("A");
    first.leave();
    expect([first.take("m 0"), first.take("r 0")]).toEqual([undefined, undefined]);
  });

  test("are found out when they join a coordinator", () => {
    const claims: ServerClaims = new Map();
    const both = holders();
    for (const holder of both) holder.take("m 0");
    expect(both.map((holder) => holder.join(claims)?.node)).toEqual([undefined, "A"]);
  });
});

describe("a server that is back at its address", () => {
  const promoted = (promotedFrom: Replication["promotedFrom"]) =>
    serverOf("m", { replication: { ...MASTER, id: "third", promotedFrom } });

  test("votes after a plain reconnect", () => {
    expect(clearedAfter([M, 0], [M, 9 * TTL_MS])).toBe("write");
  });

  test("is quarantined after another master, however late the client returns, and only once", () => {
    const gate = meeting([
      [M, 0],
      [R, 1],
      [M, 2],
      [M, 3],
    ]);
    expect(gate.clear(ACQUIRE, M, 9 * TTL_MS).kind).toBe("admit");
    gate.setups.noteQuarantined(M);
    expect(gate.clear(ACQUIRE, M, 4).kind).toBe("write");
  });

  test.each([
    [0.98, "write"],
    [0.99, "admit"],
  ])("after a read-only replica and %d of the maximum TTL gets the ruling %s", (share, kind) => {
    expect(clearedAfter([M, 0], [REPLICA, 1], [M, share * TTL_MS])).toBe(kind);
  });

  test("is quarantined if a master stood between two glimpses of the replica, or the replica took writes", () => {
    const writable = serverOf("r", { replication: { ...REPLICA.replication, isReadOnly: false } });
    expect(clearedAfter([M, 0], [REPLICA, 1], [R, 2], [REPLICA, 3], [M, 4])).toBe("admit");
    expect(clearedAfter([M, 0], [writable, 1], [M, 2])).toBe("admit");
  });

  test("is not excused by a short glimpse after a long one", () => {
    expect(clearedAfter([M, 0], [REPLICA, 1], [M, TTL_MS], [REPLICA, TTL_MS], [M, TTL_MS + 1])).toBe("admit");
  });

  describe("after a failback", () => {
    const COPIED = { id: "second", offset: 60 };
    const DEMOTED = REPLICA.replication;
    const later = (changes: Partial<Replication>) => ({ ...R.replication, ...changes });

    /** The client has these readings of R under one connection, and is back on M at `backAtMs`. */
    function clearedBack(
      from: Replication["promotedFrom"],
      readings: readonly Replication[],
      backAtMs = 3,
    ): string {
      const gate = meeting([
        [M, 0],
        [R, 1],
      ]);
      for (const reading of readings) gate.readRole(R, reading, 2);
      return meeting([[promoted(from), backAtMs]], gate).clear(ACQUIRE, M, backAtMs).kind;
    }

    test("votes if it has copied all that the client saw on the other master, which is now a replica", () => {
      expect(clearedBack(COPIED, [later({ offset: 60 }), DEMOTED])).toBe("write");
      expect(clearedAfter([M, 0], [R, 1], [REPLICA, 2], [promoted(COPIED), 3])).toBe("write");
    });

    test.each([
      ["it had stopped copying when the client met the other", { id: "second", offset: 50 }, [DEMOTED]],
      ["it has copied a third server", { id: "another", offset: 60 }, [DEMOTED]],
      ["the other had writes that it has not copied", COPIED, [later({ offset: 61 }), DEMOTED]],
      ["the other was promoted again", COPIED, [DEMOTED, later({ id: "fourth" }), DEMOTED]],
      ["the other was never seen as a replica", COPIED, []],
      ["the other has taken writes since", COPIED, [DEMOTED, later({})]],
    ])("is quarantined if %s", (_why, from, readings) => {
      expect(clearedBack(from, readings)).toBe("admit");
    });

    test("is quarantined if the other has had time for a promotion and its quarantine", () => {
      expect(clearedBack(COPIED, [DEMOTED], 2 + TTL_MS)).toBe("admit");
    });
  });

  test("is not suspected because of a connection whose run_id came late", () => {
    const unreported = { ...M, runId: undefined, identity: "connection 2" };
    const gate = meeting([
      [M, 0],
      [unreported, 1],
    ]);
    gate.setups.history.forget(unreported);
    expect(meeting([[M, 2]], gate).clear(ACQUIRE, M, 2).kind).toBe("write");
  });
});

describe("a durable server", () => {
  const [first, second] = [
    durable("d1"),
    durable("d2", { guard: guardOf("d1", "durable"), uptimeMs: 9 * TTL_MS }),
  ];
  const found = (value: string, leftMs: number): NodeLook => ({ kind: "found", node: "A", value, leftMs });

  function holding(): TestNode {
    const gate = meeting([[first, 0]]);
    gate.vote(ACQUIRE, first);
    return gate;
  }

  function reconnect(gate: TestNode, key: NodeLook): void {
    gate.port.readLocks = () => answered([key]);
    gate.screen(second, 1000);
  }

  test.each([
    ["still has its lock", found("v1", 9000), "write"],
    ["lacks its lock", { kind: "missing", node: "A" }, "admit"],
    ["has another value", found("v0", 9000), "admit"],
    ["lacks the latest extension", found("v1", 5000), "admit"],
    ["hides the key", { kind: "unknown", node: "A", cause: "NOPERM" }, "admit"],
  ] as const)("that %s after a restart gets the ruling for that, whatever its uptime", (_what, key, kind) => {
    const gate = holding();
    reconnect(gate, key);
    expect(gate.clear(ACQUIRE, second, 9 * TTL_MS).kind).toBe(kind);
  });

  test("is not asked for a lock that was released, transferred or has expired", () => {
    const [released, transferred, expired] = [holding(), holding(), holding()];
    released.clear({ kind: "delete", resource: "orders", value: "v1" }, first, 0);
    transferred.setups.grants.noteTransfer(ACQUIRE);
    const kinds = [released.screen(second, 1), transferred.screen(second, 1), expired.screen(second, TTL_MS)];
    expect(kinds).toEqual(Array(3).fill(undefined));
  });

  test("does not repair its loss by another restart", () => {
    const gate = holding();
    reconnect(gate, { kind: "missing", node: "A" });
    const third = durable("d3");
    expect(meeting([[third, 2 * TTL_MS]], gate).clear(ACQUIRE, third, 2 * TTL_MS).kind).toBe("admit");
  });

  test.each([
    ["has run for one maximum TTL", { uptimeMs: TTL_MS }, "write"],
    ["has run for less", { uptimeMs: TTL_MS - 1 }, "admit"],
    ["reports no uptime", {}, "admit"],
    ["claims to be older than its predecessor's last answer", { uptimeMs: 3 * TTL_MS }, "admit"],
    ["has the guard of another process", { uptimeMs: TTL_MS, guard: first.guard }, "admit"],
  ])("that follows a server without an AOF and %s gets the ruling for that", (_what, facts, kind) => {
    expect(clearedAfter([M, 0], [durable("d2", facts), 2 * TTL_MS])).toBe(kind);
  });

  test("that has just loaded its data gives the holders a lead, unless this client has a loss to report", () => {
    const [other, holder] = [new TestNode(), holding()];
    for (const gate of [other, holder]) gate.setups.durable.noteLoading();
    expect([0, 249, 250].map((atMs) => other.screen(second, atMs) === undefined)).toEqual([
      false,
      false,
      true,
    ]);
    reconnect(holder, { kind: "missing", node: "A" });
    expect(holder.screen(second, 1001)).toBeUndefined();
  });

  test("gets a durable guard only if it is declared so, or has one", () => {
    const written = [
      guardToWrite(TERMS, first),
      guardToWrite(TERMS, first, first.guard),
      guardToWrite(TERMS, { ...first, isDeclaredDurable: true }),
      guardToWrite(TERMS, { ...M, isDeclaredDurable: true }, first.guard),
    ];
    expect(written.map((guard) => guard.split(" ").at(-1))).toEqual([
      "volatile",
      "durable",
      "durable",
      "volatile",
    ]);
  });
});

describe("a client that keeps the guard by itself", () => {
  const scriptless = (...visits: (readonly [Server, number])[]) =>
    meeting(visits, new TestNode({ wantsScripts: false }));
  const quarantined = (leftMs: number) => ({ reason: "quarantined", leftMs });

  test("does so without scripts, a run_id or access to the guard's keys", () => {
    const denied = meeting([[M, 0]]);
    denied.setups.fallback.areScriptsDenied = true;
    const lacking = [
      { ...M, runId: undefined },
      { ...M, whyNoGuardKeys: "NOPERM" },
    ];
    const rulings = [
      ...[scriptless([M, 0]), denied].map((gate) => gate.clear(ACQUIRE, M, 0)),
      ...lacking.map((server) => meeting([[server, 0]]).clear(ACQUIRE, server, 0)),
    ];
    expect(rulings).toMatchObject(Array(4).fill(quarantined(TTL_MS)));
  });

  test("waits from its first sight of each server, and then marks the votes", () => {
    const gate = scriptless([R, 0], [M, 100], [M, 900]);
    expect(gate.clear(ACQUIRE, M, 600)).toMatchObject(quarantined(TTL_MS - 500));
    expect(gate.open(ACQUIRE, M, TTL_MS + 100).clearance.kind).toBe("unguarded");
    expect(gate.vote(ACQUIRE, M)).toEqual({ kind: "granted", guardedBy: "process" });
  });

  test.each([
    ["another master", R, 1, TTL_MS],
    ["a replica, for long", REPLICA, TTL_MS, TTL_MS],
    ["a replica, briefly", REPLICA, 1, TTL_MS - 1],
  ])(
    "counts again if the address has led to %s, as the server-side guard would",
    (_what, other, backAtMs, leftMs) => {
      const gate = scriptless([M, 0], [other, 1], [M, backAtMs]);
      expect(gate.clear(ACQUIRE, M, backAtMs)).toMatchObject(quarantined(leftMs));
    },
  );

  test("forgets a server after a hundred others, and so waits for it again", () => {
    const others = Array.from({ length: 100 }, (_, at) => [serverOf(`s${String(at)}`), 0] as const);
    expect(scriptless([M, 0], ...others).clear(ACQUIRE, M, 2 * TTL_MS)).toMatchObject(quarantined(TTL_MS));
  });

  test("trusts a first use only on the connection that was found unguarded", () => {
    const gate = scriptless([M, 0]);
    const [survey, trust] = [{ kind: "survey" }, { kind: "trust", guard: TERMS }] as const;
    gate.vote(survey, M);
    expect([gate.clear(trust, { ...M }, 0).kind, gate.clear(trust, M, 0).kind]).toEqual(["unknown", "write"]);
    gate.vote(trust, M);
    expect(gate.clear(ACQUIRE, M, 0).kind).toBe("write");
  });

  test("reports another node list as a veto, and waits out its locks after a repair", () => {
    const server = serverOf("m", { guard: guardOf("m", "volatile", '["B"]') });
    const gate = scriptless([server, 0]);
    gate.port.readGuardText = () => answered(server.guard!);
    expect(gate.clear(ACQUIRE, server, TTL_MS)).toMatchObject({ membership: '["B"]' });
    gate.port.readGuardText = () => answered(M.guard!);
    expect(gate.clear(ACQUIRE, server, TTL_MS)).toMatchObject(quarantined(TTL_MS));
    expect(gate.clear(ACQUIRE, server, TTL_MS + 1)).toMatchObject(quarantined(TTL_MS - 1));
  });
});

/** The vote on an acquire, behind which the server shows this state. */
function voteWith(
  gate: TestNode,
  replication: Partial<Replication>,
  { askedAtMs = 0, backlogTtlMs = 0, ...keys }: Partial<ReplicationAnswers> = {},
): NodeReply | undefined {
  gate.port.readReplication = () => answered({ replication: { ...MASTER, ...replication }, ...keys });
  gate.port.readBacklogTtlMs = () => answered(backlogTtlMs);
  return gate.vote(ACQUIRE, M, { atMs: askedAtMs });
}

describe("the replication state", () => {
  const PROMOTED = { id: "second", promotedFrom: { id: "first", offset: 0 } };
  const WAITING = { reason: "quarantined", leftMs: TTL_MS, mayHold: true };

  /** Whether the vote waits for a reading. */
  function needsReading(gate: TestNode, sending: Parameters<TestNode["vote"]>[2] = {}): boolean {
    gate.port.readReplication = () => new Future();
    return gate.vote(ACQUIRE, M, sending) === undefined;
  }

  test("a client that keeps the quarantine by itself counts a promotion from the handshake that showed it", () => {
    const promoted = serverOf("m", { replication: { ...MASTER, ...PROMOTED } });
    const voteAt = (replication: Partial<Replication>) =>
      voteWith(meeting([[promoted, 0]], new TestNode({ wantsScripts: false })), replication, {
        askedAtMs: TTL_MS,
      });

    expect(voteAt(PROMOTED)).toMatchObject(GRANTED);
    expect(voteAt({ ...PROMOTED, id: "third" })).toMatchObject(WAITING);
  });

  test("of a standalone server is trusted for 100 ms at the send, and for 200 ms at the reply", () => {
    const gate = new TestNode();
    voteWith(gate, {});
    expect([99, 100].map((atMs) => needsReading(gate, { atMs }))).toEqual([false, true]);
    expect([199, 200].map((repliedAtMs) => needsReading(gate, { atMs: 0, repliedAtMs }))).toEqual([
      false,
      true,
    ]);
  });

  test("is read for every vote of a server with replicas, behind Sentinel, in a Cluster, or on a new connection", () => {
    const gates = [
      new TestNode(),
      new TestNode({ givenAs: "sentinel" }),
      new TestNode({ givenAs: "cluster" }),
      new TestNode(),
    ];
    gates.forEach((gate, at) => voteWith(gate, { hasReplicas: at === 0 }));
    gates[3]?.setups.noteClosed();
    expect(gates.map((gate) => needsReading(gate))).toEqual(Array(4).fill(true));
  });

  test("must have arrived before a reply counts, also a refusal", () => {
    expect(needsReading(new TestNode(), { reply: HELD })).toBe(true);
  });

  test("shows a promotion, which is recorded and costs the vote until its quarantine is over", () => {
    const gate = new TestNode();
    const record = vi.spyOn(gate.port, "recordPromotion").mockReturnValue(answered(70));
    expect(voteWith(gate, PROMOTED, { recordedId: "first", quarantine: null })).toMatchObject({
      leftMs: 70,
      mayHold: true,
    });
    expect(record).toHaveBeenCalledWith(M, "second", TTL_MS);
    expect(voteWith(gate, PROMOTED, { recordedId: "second", quarantine: "promoted" })).toMatchObject({
      leftMs: 70,
    });
    expect(voteWith(gate, PROMOTED, { recordedId: "second", quarantine: null })).toEqual(GRANTED);
  });

  test("shows a promotion to a client that cannot record it, which then waits by itself", () => {
    const gate = new TestNode();
    gate.port.recordPromotion = () => answered("denied" as const);
    const votes = [0, 1, TTL_MS].map((askedAtMs) => voteWith(gate, PROMOTED, { askedAtMs }));
    expect(votes).toMatchObject([WAITING, { leftMs: TTL_MS - 1 }, GRANTED]);
  });

  test("shows an old promotion to a first use, which records it without a quarantine only if it wrote the guard", () => {
    const [gate, trust] = [new TestNode(), { kind: "trust", guard: TERMS } as const];
    const promoted = serverOf("m", { replication: { ...MASTER, ...PROMOTED } });
    const record = vi.spyOn(gate.port, "recordPromotion");
    expect([HELD, GRANTED].map((reply) => gate.vote(trust, promoted, { reply, as: "scripted" }))).toEqual([
      HELD,
      GRANTED,
    ]);
    expect(record.mock.calls).toEqual([[promoted, "second", 0]]);
  });

  test.each([
    [{ hasReplicas: true }, 0, TTL_MS, WAITING],
    [{}, TTL_MS, TTL_MS, WAITING],
    [{}, TTL_MS - 1, TTL_MS, GRANTED],
    [{ hasReplicas: true }, 0, TTL_MS + 1, GRANTED],
    [{ hasReplicas: true }, 0, 0, GRANTED],
  ])(
    "may hide a promotion behind a new ID: %j, unseen for %i ms, backlog %i ms",
    (before, askedAtMs, backlogTtlMs, ruling) => {
      const gate = new TestNode();
      voteWith(gate, before);
      expect(voteWith(gate, { id: "second" }, { askedAtMs, backlogTtlMs })).toMatchObject(ruling);
    },
  );
});

test("a grant through twemproxy counts only from the same server, with every key in its place", () => {
  const readings = [
    { runIds: ["m", "m"], values: ["v1", "v1"] },
    { runIds: ["m", "r"], values: [] },
    { runIds: ["m", "m"], values: ["v1", null] },
  ] as const;
  expect(readings.map((reading) => judgeProxiedGrant(GRANTED, "v1", reading).kind)).toEqual([
    "granted",
    "unknown",
    "unknown",
  ]);
});

describe('with heldLocks: "keep"', () => {
  const guard = { ...TERMS, keepsHeldLocks: true } as const;
  const keeping = { ...ACQUIRE, kind: "extend", guard, despiteQuarantine: true } as const;

  test("a short visit to the replica costs a quarantine, until any extension there has expired", () => {
    const returned = () =>
      meeting([
        [M, 0],
        [REPLICA, 10],
        [M, 20],
      ]);

    expect(returned().setups.hasLostKeys(M, TERMS, 20)).toBe(false);
    expect(returned().setups.hasLostKeys(M, guard, 19 + TTL_MS)).toBe(true);
    expect(returned().setups.hasLostKeys(M, guard, 20 + TTL_MS)).toBe(false);
  });

  test.each([
    ["server", M, "write"],
    ["sentinel", M, "unknown"],
    ["cluster", M, "unknown"],
    ["server", durable("m"), "unknown"],
  ] as const)("only a plain server is asked despite its quarantine: %s, %#", (givenAs, server, kind) => {
    expect(meeting([[server, 0]], new TestNode({ givenAs })).clear(keeping, server, 0).kind).toBe(kind);
  });
});
