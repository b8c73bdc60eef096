import { expect, test } from "vitest";
import type { NodeReply } from "../../ports/command.ts";
import { acquire } from "../acquire.ts";
import type { AcquireOutcome } from "../acquisition.ts";
import { extend } from "../extend.ts";
import { membershipOf } from "../guard/guard-record.ts";
import { MembershipConflicts } from "./membership-conflicts.ts";
import { rulesOf } from "../rules.fixture.ts";
import { CUT, PROMPT, VirtualWorld } from "../virtual-world.fixture.ts";

const membership = membershipOf(["A", "B", "C", "D", "E"]);
const OTHER_TTL = { kind: "refused", reason: "mismatched", found: "others", membership } as const;
const OTHER_LIST = { ...OTHER_TTL, membership: membershipOf(["A"]) };
/** Node indexes: the first replies with the others, the last one later. */
const BEFORE_QUORUM = 0;
const AFTER_QUORUM = 4;

/** A client whose nodes are healthy except for one, which behaves as `odd` says. */
function clientWith(oddIndex: number, reply?: NodeReply) {
  const odd = { reply, fate: oddIndex === AFTER_QUORUM ? { ...PROMPT, replyMs: 20 } : PROMPT };
  const guard = { membership, longestLifetimeMs: 1000 };
  const rules = rulesOf({ guard, conflicts: new MembershipConflicts(membership) });
  const world = new VirtualWorld({
    nodeCount: 5,
    fateOf: ({ nodeIndex }) => (nodeIndex === oddIndex ? odd.fate : PROMPT),
  });
  world.guardReply = (nodeIndex) => (nodeIndex === oddIndex ? odd.reply : undefined);
  const attempt = (): AcquireOutcome | undefined => {
    let outcome: AcquireOutcome | undefined;
    const request = { resource: `at ${String(world.nowMs)}`, ttlMs: 1000, waitMs: 0 };
    world.start(1, acquire(request, rules), (result) => (outcome = result));
    world.runUntil(world.nowMs + 100);
    return outcome;
  };
  return { odd, rules, world, attempt };
}

test("one node guarded for another list outweighs four grants, which are rolled back", () => {
  const { attempt, world } = clientWith(BEFORE_QUORUM, OTHER_LIST);
  expect(attempt()).toMatchObject({ code: "misuse" });
  expect(world.nodes.map((keys) => keys.size)).toEqual([0, 0, 0, 0, 0]);
});

test("one node guarded for another maximum TTL only loses its vote", () => {
  expect(clientWith(BEFORE_QUORUM, OTHER_TTL).attempt()?.kind).toBe("granted");
});

test("a conflict reported after the quorum ends the lock, and the next attempt waits for that node", () => {
  const { attempt } = clientWith(AFTER_QUORUM, OTHER_LIST);
  expect(attempt()).toMatchObject({ lease: { ending: "lost" } });
  expect(attempt()).toMatchObject({ code: "misuse" });
});

test("a conflict outlasts silence and quarantine, and ends with the node's vote", () => {
  const { attempt, odd } = clientWith(AFTER_QUORUM, OTHER_LIST);
  attempt();
  odd.reply = { kind: "refused", reason: "quarantined", leftMs: 1000 };
  expect(attempt()).toMatchObject({ code: "unavailable" });
  odd.reply = undefined;
  odd.fate = CUT;
  expect(attempt()).toMatchObject({ code: "unavailable" });
  odd.fate = PROMPT;
  expect(attempt()).toMatchObject({ kind: "granted", lease: { ending: undefined } });
});

test("a conflict ends on all nodes with that list when the quarantine of one has passed", () => {
  const conflicts = new MembershipConflicts(membership);
  const silence = { kind: "unknown", cause: "down", mayHaveRun: false } as const;
  for (const node of ["A", "B"]) conflicts.noteReply(node, OTHER_LIST, 0);
  conflicts.noteGuard("C", membershipOf(["C"]));
  conflicts.noteReply("A", { kind: "refused", reason: "quarantined", leftMs: 100 }, 0);
  conflicts.noteReply("A", silence, 99);
  expect(conflicts.reason).toContain("on A, B, C,");
  conflicts.noteReply("A", silence, 100);
  expect(conflicts.reason).toContain("on C,");
});

test.each([BEFORE_QUORUM, AFTER_QUORUM])(
  "an extension that meets a conflict on node %i loses the lock",
  (index) => {
    const { attempt, odd, world, rules } = clientWith(index);
    const grant = attempt();
    if (grant?.kind !== "granted") throw new Error("the lock was not granted");
    odd.reply = OTHER_LIST;
    world.start(1, extend(grant.lease, { ttlMs: 1000 }, rules), () => undefined);
    world.runUntil(200);
    expect(grant.lease.ending).toBe("lost");
  },
);
