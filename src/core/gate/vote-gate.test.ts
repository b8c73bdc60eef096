/** One test for each check of the gate, and one for each proof that lets a suspicion lapse. */
import { describe, expect, test } from "vitest";
import { FOREIGN, GRANTED, HELD, MISSING, type NodeReply } from "../../ports/command.ts";
import type { NodeLook, ServerClaims } from "../../ports/node.ts";
import type { Ballot, Facts } from "./ballot.ts";
import { ACQUIRE, gateOf, guardOf, MASTER, serverOf, TERMS, TTL_MS } from "./gate.fixture.ts";
import type { ReplicationAnswers } from "./promotions.ts";
import { judgeProxiedGrant } from "./proxied-grant.ts";
import { acceptedGuards, allowsVote, guardToWrite, type Replication, type Server } from "./server.ts";
import type { VoteGate } from "./vote-gate.ts";

const [M, R] = [serverOf("m"), serverOf("r", { replication: { ...MASTER, id: "second", offset: 50 } })];
const REPLICA = serverOf("r", { replication: { ...MASTER, isReplica: true, isReadOnly: true } });
const durable = (runId: string, changes: Partial<Server> = {}) =>
  serverOf(runId, { durability: "durable", ...changes });

/** Connects to each server in turn, at the given times, and hears from it at that time only. */
function meeting(visits: readonly (readonly [Server, number])[], gate = gateOf()): VoteGate {
  for (const [server, atMs] of visits) {
    gate.noteClosed();
    gate.screen(server, atMs);
    gate.noteOpen(server);
    gate.noteHeard(server, atMs);
  }
  return gate;
}

/** The ruling on an acquire, right after the last of these visits. */
function clearedAfter(...visits: (readonly [Server, number])[]): string {
  const [server, atMs] = visits.at(-1)!;
  return meeting(visits).clear(ACQUIRE, server, atMs).kind;
}

const ballotOn = (connection: Server, changes: Partial<Ballot> = {}): Ballot => ({
  command: ACQUIRE,
  written: ACQUIRE,
  connection,
  sentAtMs: 0,
  facts: undefined,
  ...changes,
});

describe("a server that was a read-only replica at the handshake", () => {
  const command = { kind: "delete", resource: "orders", value: "v1" } as const;
  const deleting = (replicas?: Replication) =>
    ballotOn(REPLICA, { command, written: command, facts: replicas && { pollCount: 0, replicas } });

  test.each([MISSING, FOREIGN, HELD, GRANTED])("casts no vote with %o while it is one", (reply) => {
    const gate = meeting([[REPLICA, 0]]);
    expect(gate.judge(deleting(), reply, 0)).toEqual({ kind: "read-replicas" });
    expect(gate.judge(deleting(REPLICA.replication), reply, 0)).toMatchObject({ kind: "unknown" });
  });

  test("votes after its promotion, which is read once", () => {
    const gate = meeting([[REPLICA, 0]]);
    gate.noteRole(REPLICA, MASTER, { askedAtMs: 0, nowMs: 0 });
    expect(gate.judge(deleting(MASTER), MISSING, 0)).toBe(MISSING);
    expect(gate.judge(deleting(), MISSING, 0)).toBe(MISSING);
  });
});

describe("two nodes that reach one server", () => {
  function joined(): readonly [VoteGate, VoteGate] {
    const claims: ServerClaims = new Map();
    const gates = [gateOf(), gateOf({ node: "B" })] as const;
    for (const gate of gates) gate.claimHolder.join(claims);
    expect(gates[0].screen(M, 0).kind).toBe("use");
    return gates;
  }

  test("count once, unless their key spaces differ", () => {
    const [, second] = joined();
    expect(second.screen(M, 0)).toMatchObject({ kind: "duplicate", claim: { node: "A", isOpen: true } });
    expect(second.screen({ ...M, keySpace: "1 " }, 0).kind).toBe("use");
  });

  test("a server that was just left is refused once", () => {
    const [first, second] = joined();
    first.noteClosed();
    expect([second.screen(M, 0).kind, second.screen(M, 0).kind]).toEqual(["duplicate", "use"]);
  });

  test("so is a server whose node has moved on, except to that node", () => {
    const [first, second] = joined();
    meeting([[R, 0]], first);
    expect(second.screen(M, 0).kind).toBe("duplicate");
    first.noteClosed();
    expect([first.screen(M, 0).kind, first.screen(R, 0).kind]).toEqual(["use", "use"]);
  });

  test("are found out when they join a coordinator", () => {
    const claims: ServerClaims = new Map();
    const gates = [meeting([[M, 0]]), meeting([[M, 0]], gateOf({ node: "B" }))];
    expect(gates.map(({ claimHolder }) => claimHolder.join(claims)?.node)).toEqual([undefined, "A"]);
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
    gate.noteQuarantined(M);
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
      for (const reading of readings) gate.noteRole(R, reading, { askedAtMs: 2, nowMs: 2 });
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
    gate.noteRecognized(unreported);
    expect(meeting([[M, 2]], gate).clear(ACQUIRE, M, 2).kind).toBe("write");
  });
});

describe("a durable server", () => {
  const [first, second] = [
    durable("d1"),
    durable("d2", { guard: guardOf("d1", "durable"), uptimeMs: 9 * TTL_MS }),
  ];
  const found = (value: string, leftMs: number): NodeLook => ({ kind: "found", node: "A", value, leftMs });

  function holding(): VoteGate {
    const gate = meeting([[first, 0]]);
    gate.noteVote(ballotOn(first), GRANTED);
    return gate;
  }

  function reconnect(gate: VoteGate, key: NodeLook): void {
    const screening = gate.screen(second, 1000);
    if (screening.kind !== "read-locks") throw new Error("the gate did not ask for the lock");
    gate.screen(
      second,
      1000,
      screening.grants.map((grant) => ({ grant, key, atMs: 1000 })),
    );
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
    transferred.grants.noteTransfer(ACQUIRE);
    const kinds = [released.screen(second, 1), transferred.screen(second, 1), expired.screen(second, TTL_MS)];
    expect(kinds).toEqual(Array(3).fill({ kind: "use" }));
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
    const [other, holder] = [gateOf(), holding()];
    for (const gate of [other, holder]) gate.noteLoading();
    expect([0, 249, 250].map((atMs) => other.screen(second, atMs).kind)).toEqual([
      "too-early",
      "too-early",
      "use",
    ]);
    reconnect(holder, { kind: "missing", node: "A" });
    expect(holder.screen(second, 1001, []).kind).toBe("use");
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
    meeting(visits, gateOf({ wantsScripts: false }));
  const quarantined = (leftMs: number) => ({ reason: "quarantined", leftMs });

  test("does so without scripts, a run_id or access to the guard's keys", () => {
    const denied = meeting([[M, 0]]);
    denied.noteScriptsDenied();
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
    const written = { ...ACQUIRE, guard: undefined };
    expect(gate.clear(ACQUIRE, M, TTL_MS + 100)).toEqual({ kind: "write", command: written });
    expect(gate.noteVote(ballotOn(M, { written }), GRANTED)).toEqual({
      kind: "granted",
      guardedBy: "process",
    });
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
    gate.noteVote(ballotOn(M, { command: survey, written: survey }), GRANTED);
    expect([gate.clear(trust, { ...M }, 0).kind, gate.clear(trust, M, 0).kind]).toEqual(["unknown", "write"]);
    gate.noteVote(ballotOn(M, { command: trust, written: trust }), GRANTED);
    expect(gate.clear(ACQUIRE, M, 0).kind).toBe("write");
  });

  test("reports another node list as a veto, and waits out its locks after a repair", () => {
    const server = serverOf("m", { guard: guardOf("m", "volatile", '["B"]') });
    const gate = scriptless([server, 0]);
    const clearance = gate.clear(ACQUIRE, server, TTL_MS);
    if (clearance.kind !== "read-guard") throw new Error("the gate did not ask for the guard");
    expect(gate.judgeConflict(clearance, server.guard!, TTL_MS)).toMatchObject({ membership: '["B"]' });
    expect(gate.judgeConflict(clearance, M.guard!, TTL_MS)).toMatchObject(quarantined(TTL_MS));
    expect(gate.clear(ACQUIRE, server, TTL_MS + 1)).toMatchObject(quarantined(TTL_MS - 1));
  });
});

function read(
  gate: VoteGate,
  replication: Partial<Replication>,
  changes: Partial<ReplicationAnswers> = {},
): Facts {
  const answers = { runId: "m", replication: { ...MASTER, ...replication }, askedAtMs: 0, ...changes };
  return { pollCount: 0, replication: gate.promotions.note(answers, TERMS, answers.askedAtMs) };
}

describe("the replication state", () => {
  const PROMOTED = { id: "second", promotedFrom: { id: "first", offset: 0 } };
  const READ_FIRST = { kind: "read-replication" };
  const RECORD = { kind: "record-promotion", replicationId: "second", quarantineMs: TTL_MS };
  const judged = (gate: VoteGate, facts: Facts | undefined, nowMs = 0, reply: NodeReply = GRANTED) =>
    gate.judge(ballotOn(M, { facts }), reply, nowMs);

  test("a client that keeps the quarantine by itself counts a promotion from the handshake that showed it", () => {
    const promoted = serverOf("m", { replication: { ...MASTER, ...PROMOTED } });
    const leftMsAt = (replication: Partial<Replication>) => {
      const gate = meeting([[promoted, 0]], gateOf({ wantsScripts: false }));
      const facts = read(gate, replication, { askedAtMs: TTL_MS });
      const written = { ...ACQUIRE, guard: undefined };
      return gate.judge(ballotOn(promoted, { facts, written }), GRANTED, TTL_MS);
    };

    expect(leftMsAt(PROMOTED)).toEqual(GRANTED);
    expect(leftMsAt({ ...PROMOTED, id: "third" })).toMatchObject({ reason: "quarantined", leftMs: TTL_MS });
  });

  test("of a standalone server is trusted for 100 ms at the send, and for 200 ms at the reply", () => {
    const gate = gateOf();
    read(gate, {});
    expect([99, 100].map((sentAtMs) => gate.expectsFacts(ballotOn(M, { sentAtMs })))).toEqual([false, true]);
    expect([199, 200].map((nowMs) => judged(gate, undefined, nowMs))).toEqual([GRANTED, READ_FIRST]);
  });

  test("is read for every vote of a server with replicas, behind Sentinel, in a Cluster, or on a new connection", () => {
    const gates = [gateOf(), gateOf({ givenAs: "sentinel" }), gateOf({ givenAs: "cluster" }), gateOf()];
    gates.forEach((gate, at) => read(gate, { hasReplicas: at === 0 }));
    gates[3]?.noteClosed();
    expect(gates.map((gate) => judged(gate, undefined))).toEqual(Array(4).fill(READ_FIRST));
  });

  test("must have arrived before a reply counts, also a refusal", () => {
    expect(judged(gateOf(), { pollCount: 0 }, 0, HELD)).toEqual(READ_FIRST);
  });

  test("shows a promotion, which is recorded and costs the vote until its quarantine is over", () => {
    const gate = gateOf();
    const facts = read(gate, PROMOTED, { recordedId: "first", quarantine: null });
    expect(judged(gate, facts)).toEqual(RECORD);
    expect(judged(gate, { ...facts, recorded: 70 })).toMatchObject({ leftMs: 70, mayHold: true });
    expect(judged(gate, read(gate, PROMOTED, { recordedId: "second", quarantine: "promoted" }))).toEqual(
      RECORD,
    );
    expect(judged(gate, read(gate, PROMOTED, { recordedId: "second", quarantine: null }))).toEqual(GRANTED);
  });

  test("shows a promotion to a client that cannot record it, which then waits by itself", () => {
    const gate = gateOf();
    const facts = read(gate, PROMOTED);
    const unguarded = ballotOn(M, { facts, written: { ...ACQUIRE, guard: undefined } });
    const rulings = [judged(gate, { ...facts, recorded: "denied" }, 1), gate.judge(unguarded, GRANTED, 1)];
    expect(rulings).toMatchObject(Array(2).fill({ leftMs: TTL_MS - 1 }));
    expect(gate.judge(unguarded, GRANTED, TTL_MS)).toEqual(GRANTED);
  });

  test("shows an old promotion to a first use, which records it without a quarantine only if it wrote the guard", () => {
    const [gate, trust] = [gateOf(), { kind: "trust", guard: TERMS } as const];
    const ballot = ballotOn(M, { command: trust, written: trust, facts: read(gate, PROMOTED) });
    expect([HELD, GRANTED].map((reply) => gate.judge(ballot, reply, 0))).toEqual([
      HELD,
      { ...RECORD, quarantineMs: 0 },
    ]);
  });

  test.each([
    [{ hasReplicas: true }, 0, TTL_MS, RECORD],
    [{}, TTL_MS, TTL_MS, RECORD],
    [{}, TTL_MS - 1, TTL_MS, GRANTED],
    [{ hasReplicas: true }, 0, TTL_MS + 1, GRANTED],
    [{ hasReplicas: true }, 0, 0, GRANTED],
  ])(
    "may hide a promotion behind a new ID: %j, unseen for %i ms, backlog %i ms",
    (before, askedAtMs, backlogTtlMs, ruling) => {
      const gate = gateOf();
      read(gate, before);
      expect(gate.promotions.needsBacklogTtl("m", { ...MASTER, id: "second" })).toBe(true);
      expect(judged(gate, read(gate, { id: "second" }, { askedAtMs, backlogTtlMs }))).toEqual(ruling);
    },
  );
});

test("a plain SET is a vote only under this server's guard, and without a quarantine", () => {
  const accepted = acceptedGuards(TERMS, M);
  const found = [
    [M.guard, null],
    [M.guard, "m"],
    [R.guard, null],
    [guardOf("m", "durable"), null],
    [null, null],
  ];
  expect(found.map(([guard, quarantine]) => allowsVote(guard, quarantine, accepted))).toEqual([
    true,
    false,
    false,
    false,
    false,
  ]);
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

    expect(returned().hasLostKeys(M, TERMS, 20)).toBe(false);
    expect(returned().hasLostKeys(M, guard, 19 + TTL_MS)).toBe(true);
    expect(returned().hasLostKeys(M, guard, 20 + TTL_MS)).toBe(false);
  });

  test.each([
    ["server", M, "write"],
    ["sentinel", M, "unknown"],
    ["cluster", M, "unknown"],
    ["server", durable("m"), "unknown"],
  ] as const)("only a plain server is asked despite its quarantine: %s, %#", (givenAs, server, kind) => {
    expect(meeting([[server, 0]], gateOf({ givenAs })).clear(keeping, server, 0).kind).toBe(kind);
  });
});
