/** The gate's rulings on a node with three Sentinels, whose master is "old". */
import { describe, expect, test, vi } from "vitest";
import { GRANTED } from "../../../ports/command.ts";
import { start } from "../../future.ts";
import {
  ACQUIRE,
  answered,
  failed,
  MASTER,
  serverOf,
  TERMS,
  TestNode,
  TTL_MS,
} from "../../guard/gate.fixture.ts";
import { SentinelGroup } from "./sentinel-group.ts";
import { REPLACED, type SentinelAnswer, SentinelView, UNCONFIRMED } from "./sentinel-view.ts";
import type { Replica, Replication } from "../replicas/replication.ts";

const replica = (address: string, changes: Partial<Replica> = {}): Replica => ({
  address,
  isOnline: true,
  lagS: 1,
  ...changes,
});
const listing = (...replicas: Replica[]): Replication => ({ ...MASTER, hasReplicas: true, replicas });
const BOTH = listing(replica("r1"), replica("r2"));
const PROMOTED = { ...BOTH, id: "second", promotedFrom: { id: "first", offset: 0 } };
const AFTER_FAILBACK = [{ epoch: 2 }, { epoch: 2 }, { epoch: 2 }];
const UNGUARDED = "unguarded";
const LATER_MS = 5000;

interface Facts {
  /** The role, if the gate reads it again after the reply. */
  readonly replicas?: Replication;
  readonly recorded?: number | "denied";
}

/** A client that connected at time 0, when the given Sentinels had answered. */
function connected(answers: readonly Partial<SentinelAnswer>[] = [{}, {}, {}], replication = BOTH) {
  const gate = new TestNode({ givenAs: "sentinel" });
  const group = new SentinelGroup(["s0", "s1", "s2"]);
  const view = new SentinelView(group);
  const server = serverOf("m", { replication });
  const poll = (askedAtMs: number, said: readonly (Partial<SentinelAnswer> | undefined)[]): void => {
    for (const [index, one] of said.entries()) {
      if (one === undefined) continue;
      const usual = { master: "old", epoch: 0, replicaCount: 2, askedAtMs, switchedAtMs: askedAtMs };
      const answer = { address: `s${index}`, ...usual, ...one };
      group.noteAnswer(answer);
      view.noteAnswer(answer);
    }
    view.notePoll(askedAtMs);
  };
  poll(0, answers);
  const chosen = view.choose("old");
  gate.port.sentinels = { view, whyTooFew: undefined };
  gate.screen(server, 0);
  const read = (atMs: number, now: Replication) => gate.readRole(server, now, atMs);
  /** The vote, or `read-replicas` if the gate asks for the role, and the facts lack it. */
  const judge = (
    atMs: number,
    facts: Facts = {},
    now?: Replication,
    as: "scripted" | "unguarded" = "scripted",
  ) => {
    const { replicas, recorded } = facts;
    gate.port.readReplication = () => answered({ replication: now ?? replicas ?? replication });
    gate.port.readRole = () => (replicas === undefined ? failed("read-replicas") : answered(replicas));
    gate.port.recordPromotion = (_server, _id, quarantineMs) => answered(recorded ?? quarantineMs);
    const vote = gate.vote(ACQUIRE, server, { atMs, as })!;
    return "cause" in vote && vote.cause === "read-replicas" ? { kind: vote.cause } : vote;
  };
  return { gate, view, server, chosen, poll, read, judge };
}

describe("the Sentinels' answers", () => {
  test("a vote needs a recent poll, and is given up after two that were not", () => {
    const { gate, judge } = connected();
    const polls = vi.spyOn(gate.port, "pollSentinels");

    expect([judge(1500).kind, polls.mock.calls.length]).toEqual(["granted", 0]);
    expect([judge(1501).kind, polls.mock.calls.length]).toEqual(["unknown", 2]);
  });

  test.each([
    ["none", [], "read-replicas"],
    ["one of three", [{}], "read-replicas"],
    ["two of three", [{}, undefined, {}], "granted"],
    ["two, of which one has missed a failover and a failback", [{ epoch: 2 }, {}], "read-replicas"],
    ["two, to questions that are too old", [{ askedAtMs: 3499 }, { askedAtMs: 3499 }], "read-replicas"],
  ])("a poll that was answered by %s is judged by that", (_who, answers, kind) => {
    const { poll, judge } = connected();
    poll(LATER_MS, answers);

    expect(judge(LATER_MS).kind).toBe(kind);
  });

  test.each([
    ["has changed its mind", [{}, {}, {}], { epoch: NaN }],
    ["knows of a later failover", [{}, {}], { epoch: 1 }],
  ])("one Sentinel that %s outweighs both proofs", (_what, before, answer) => {
    const { view, poll, judge } = connected(before);
    poll(1, [{}, {}, { master: "new", ...answer }]);

    expect(judge(1, { replicas: BOTH })).toMatchObject({ kind: "unknown", cause: REPLACED });
    expect(view.shouldLeave(1)).toBe(true);
  });

  test("an isolated Sentinel that names an earlier master is ignored", () => {
    const { view, judge } = connected([{ epoch: 2 }, { epoch: 2 }, { master: "earlier", epoch: 1 }]);

    expect([judge(0), view.shouldLeave(0)]).toEqual([GRANTED, false]);
  });

  test("a connection goes to the master with the highest epoch", () => {
    expect(connected([{}, { master: "new", epoch: 1 }, { master: "newer", epoch: 2 }]).chosen).toBe("newer");
  });

  test("without epochs, the client leaves a master that has no proof for one that others name", () => {
    const hidden = { epoch: NaN, replicaCount: NaN };
    const { view, judge } = connected([hidden, { ...hidden, master: "new" }, { ...hidden, master: "new" }]);
    expect(view.shouldLeave(0)).toBe(false);

    expect(judge(0, { replicas: BOTH })).toMatchObject({ cause: UNCONFIRMED });
    expect(view.shouldLeave(0)).toBe(true);
  });
});

describe("while the Sentinels are silent", () => {
  const rulingOn = (replicas: Replication, client = connected()) => {
    client.poll(LATER_MS, []);
    return client.judge(LATER_MS, { replicas });
  };

  test("a master counts if all its replicas acknowledge it", () => {
    expect(rulingOn(BOTH)).toEqual(GRANTED);
  });

  test.each([
    ["is gone", listing(replica("r1"))],
    ["has been replaced", listing(replica("r1"), replica("r3"))],
    ["has not acknowledged for two seconds", listing(replica("r1"), replica("r2", { lagS: 2 }))],
    ["has acknowledged in the future", listing(replica("r1"), replica("r2", { lagS: -3 }))],
    ["is loading", listing(replica("r1"), replica("r2", { isOnline: false }))],
    ["has become the master of this server", { ...BOTH, isReplica: true }],
  ])("it does not count if a replica %s", (_what, replicas) => {
    expect(rulingOn(replicas)).toMatchObject({ kind: "unknown", cause: UNCONFIRMED, mayHaveRun: true });
  });

  test("it does not count if the Sentinels know a replica that this client has never seen", () => {
    const one = listing(replica("r1"));

    expect(rulingOn(one, connected([{}, {}], one)).kind).toBe("unknown");
  });

  test.each([
    ["was gone", listing(replica("r1")), "unknown"],
    ["lagged by three seconds", listing(replica("r1"), replica("r2", { lagS: 3 })), "unknown"],
    [
      "showed the lag of 2 that healthy ones do",
      listing(replica("r1"), replica("r2", { lagS: 2 })),
      "granted",
    ],
  ])("a replica is back after it %s", (_what, earlier, kind) => {
    const client = connected();
    client.read(3000, earlier);

    expect(rulingOn(BOTH, client).kind).toBe(kind);
  });

  test.each([
    [1999, "unknown"],
    [2001, "granted"],
  ])("only a later confirmation makes up for a replica that was away (at %i ms)", (atMs, kind) => {
    const client = connected();
    client.read(2000, listing(replica("r1")));
    client.poll(atMs, [{}, {}]);

    expect(rulingOn(BOTH, client).kind).toBe(kind);
  });

  test("a confirmation from before a long pause does not make up for that pause", () => {
    const { poll, read, judge } = connected();
    read(100, listing(replica("r1")));
    read(2 * TTL_MS, BOTH);
    poll(200, [{}, {}]);
    poll(2 * TTL_MS, []);

    expect(judge(2 * TTL_MS, { replicas: BOTH })).toMatchObject({ cause: UNCONFIRMED });
  });

  test("a reconnect does not make up for a replica that was away", () => {
    const { gate, server, read, judge } = connected();
    read(2000, listing(replica("r1")));
    const next = connected([{}]);
    next.poll(LATER_MS, [{}]);
    gate.port.sentinels = { view: next.view, whyTooFew: undefined };
    gate.screen(server, LATER_MS);

    expect(judge(LATER_MS, { replicas: BOTH })).toMatchObject({ cause: UNCONFIRMED });
  });

  test.each([
    ["did not look", [], "unknown"],
    ["looked now and then", [5000, 10_000, 15_000], "granted"],
  ])("a whole quarantine has passed, in which the client %s", (_what, timesMs, kind) => {
    const { poll, read, judge } = connected();
    for (const atMs of timesMs) read(atMs, BOTH);
    poll(2 * TTL_MS, []);

    expect(judge(2 * TTL_MS, { replicas: BOTH }).kind).toBe(kind);
  });

  test("a master without replicas counts, unless one has come and gone", () => {
    const alone = () => connected([{ replicaCount: 0 }], MASTER);

    expect([rulingOn(MASTER, alone()).kind, rulingOn(listing(), alone()).kind]).toEqual([
      "granted",
      "unknown",
    ]);
  });

  test.each([
    [0, "granted"],
    [LATER_MS, "unknown"],
  ])("a replica that was replaced is forgotten only while the Sentinels answer (at %i ms)", (atMs, kind) => {
    const client = connected();
    const replaced = listing(replica("r1"), replica("r3"));
    client.read(atMs, replaced);

    expect(rulingOn(replaced, client).kind).toBe(kind);
  });
});

describe("a quarantine", () => {
  test("after a promotion outlasts the proofs of the old master, and waits for a proof of its own", () => {
    expect(connected([{}, {}], PROMOTED).judge(0)).toMatchObject({ leftMs: TTL_MS + 2000 });
    expect(connected([{}], PROMOTED).judge(0).kind).toBe("read-replicas");
  });

  test("follows if Sentinel names the same server with a new epoch, although it was never promoted", () => {
    const { gate, server, poll, judge } = connected();
    poll(LATER_MS, AFTER_FAILBACK);

    expect(judge(LATER_MS)).toMatchObject({ kind: "unknown", mayHaveRun: true });
    expect(gate.clear(ACQUIRE, server, LATER_MS + 1).kind).toBe("admit");
  });

  test("does not follow a second time if that server was promoted", () => {
    const { gate, server, poll, judge } = connected();
    poll(LATER_MS, AFTER_FAILBACK);

    expect(judge(LATER_MS, { recorded: 0 }, PROMOTED)).toEqual(GRANTED);
    expect(gate.clear(ACQUIRE, server, LATER_MS + 1).kind).toBe("write");
  });

  test("does not follow if a restarted Sentinel shows epoch 0 for a moment", () => {
    const { poll, judge } = connected(AFTER_FAILBACK);
    poll(1, [{}, {}, {}]);
    judge(1);
    poll(2, AFTER_FAILBACK);

    expect(judge(2)).toEqual(GRANTED);
  });

  test("does not follow if new Sentinels catch up from epoch 0, but does after a later failback", () => {
    const { poll, judge } = connected();
    const caughtUp = { epoch: 7, switchedAtMs: -100 };
    poll(2000, [caughtUp, caughtUp, caughtUp]);
    const restarted = { epoch: 7 };
    poll(3000, [caughtUp, caughtUp, restarted]);
    expect(judge(3000)).toEqual(GRANTED);

    poll(LATER_MS, [{ ...caughtUp, epoch: 9 }, { epoch: 9 }]);
    expect(judge(LATER_MS)).toMatchObject({ cause: expect.stringContaining("and back") as string });
  });

  test("does not follow if the only Sentinel that answered at first was out of date", () => {
    const { gate, server, poll, judge } = connected([{ epoch: 0 }]);
    expect(judge(0, { replicas: BOTH })).toEqual(GRANTED);
    poll(LATER_MS, AFTER_FAILBACK);

    expect([judge(LATER_MS), gate.clear(ACQUIRE, server, LATER_MS + 1).kind]).toEqual([GRANTED, "write"]);
  });

  test.each(["stays", "is replaced"])(
    "follows if the earlier epoch was confirmed while the client was idle, and its connection %s",
    (what) => {
      const { gate, server, poll, judge } = connected([{}]);
      poll(500, [{}, {}]);
      poll(LATER_MS, AFTER_FAILBACK);

      if (what === "stays") judge(LATER_MS);
      else {
        gate.setups.noteClosed();
        gate.port.sentinels = { view: connected(AFTER_FAILBACK).view, whyTooFew: undefined };
        gate.screen(server, LATER_MS);
      }

      expect(gate.clear(ACQUIRE, server, LATER_MS + 1).kind).toBe("admit");
    },
  );

  test("that a client keeps by itself runs beside its wait for a new server", () => {
    const { gate, server, poll, judge } = connected([{}]);
    gate.setups.fallback.areScriptsDenied = true;
    poll(500, [{}, {}]);
    expect(gate.clear(ACQUIRE, server, 500)).toMatchObject({ reason: "quarantined" });
    poll(TTL_MS + 2500, [{}, {}]);

    expect(judge(TTL_MS + 2500, {}, BOTH, UNGUARDED)).toMatchObject(GRANTED);
  });

  test("that a client keeps by itself starts again with a promotion, even if it may not read epochs", () => {
    const hidden = [{ epoch: NaN }, { epoch: NaN }];
    const { gate, server, poll, judge } = connected(hidden);
    gate.screen({ ...server, replication: PROMOTED }, LATER_MS);
    poll(LATER_MS + 2 * TTL_MS, hidden);

    expect(judge(LATER_MS + 2 * TTL_MS, {}, PROMOTED, UNGUARDED)).toMatchObject({ leftMs: TTL_MS + 2000 });
  });

  test("that a client keeps by itself counts from its first proof", () => {
    const { poll, judge } = connected([{ epoch: 1 }]);
    poll(TTL_MS, [{ epoch: 1 }, { epoch: 1 }]);

    expect(judge(TTL_MS, {}, BOTH, UNGUARDED)).toMatchObject({
      reason: "quarantined",
      leftMs: TTL_MS + 2000,
    });
  });

  test("of an emptied master begins after a proof, and has the margin too", () => {
    const admitted = ({ gate, server }: ReturnType<typeof connected>) => {
      gate.port.readRole = () => answered(listing());
      return start(gate.gate.admissions.voteFor({ server, terms: TERMS, purpose: "lock" }, "")).value;
    };

    expect(admitted(connected())).toMatchObject({ reason: "quarantined", leftMs: TTL_MS + 2000 });
    expect(admitted(connected([{}]))).toMatchObject({ cause: UNCONFIRMED });
  });
});

/** One Sentinel has promoted this server, which has replicas of its own. The other two may still confirm the old master. */
describe("a master that only its replicas vouch for", () => {
  const UNPROVEN = { kind: "unknown", cause: expect.stringContaining("quarantine cannot start") as string };
  const VOUCHED = { replicas: BOTH };

  test("does not get the quarantine of its promotion", () => {
    expect(connected([{ epoch: 1 }], PROMOTED).judge(0, VOUCHED, PROMOTED)).toMatchObject(UNPROVEN);
  });

  test.each([
    ["has no scripts", {}, UNGUARDED],
    ["may not record a promotion", { recorded: "denied" }, "scripted"],
  ] as const)("does not start the wait of a client that %s", (_what, facts, written) => {
    const { poll, read, judge } = connected([{ epoch: 1 }], PROMOTED);
    judge(0, { ...VOUCHED, ...facts }, PROMOTED, written);
    for (const atMs of [7000, 14_000]) read(atMs, PROMOTED);
    poll(2 * TTL_MS, [{ epoch: 1 }]);

    expect(judge(2 * TTL_MS, { ...VOUCHED, ...facts }, PROMOTED, written)).toMatchObject(UNPROVEN);
  });

  test.each([
    ["never", [{}], UNPROVEN],
    ["earlier", [{}, {}], undefined],
  ])("may get a new guard only if the Sentinels have confirmed it (%s)", (_when, answers, ruling) => {
    const { gate, server, poll } = connected(answers);
    poll(LATER_MS, []);
    gate.nowMs = LATER_MS;

    expect({ ruling: start(gate.setups.objectToGuard(server)).value }).toMatchObject({ ruling });
  });
});
