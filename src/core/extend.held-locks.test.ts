import { expect, test } from "vitest";
import { GRANTED, type NodeReply } from "../ports/command.ts";
import { extend } from "./extend.ts";
import { TERMS } from "./guard/gate.fixture.ts";
import { MembershipConflicts } from "./configuration/membership-conflicts.ts";
import { Lease } from "./lease.ts";
import { Round } from "./round.ts";
import { rulesOf } from "./rules.fixture.ts";
import type { Rules } from "./rules.ts";
import { PROMPT, VirtualWorld } from "./virtual-world.fixture.ts";

const RULES: Rules = {
  ...rulesOf({ guard: { ...TERMS, keepsHeldLocks: true } }),
  nodeNames: ["A"],
  quorum: 1,
};
const QUARANTINED: NodeReply = { kind: "refused", reason: "quarantined", leftMs: 5000 };
const leaseUntil = (deadlineMs: number) =>
  new Lease({ resource: "orders", value: "v1", deadlineMs, grantedAtMs: 0 });

/** The commands that one extension sends to a node that refuses them all. */
function commandsFor(lease: Lease, rules = RULES): readonly string[] {
  const world = new VirtualWorld({ nodeCount: 1, fateOf: () => PROMPT });
  world.guardReply = () => QUARANTINED;
  world.start(0, extend(lease, { ttlMs: 1000 }, rules), () => undefined);
  world.runUntil(2000);
  return world.sent.map(({ command }) => ("despiteQuarantine" in command ? "keep" : command.kind));
}

test("a quarantined node is asked once more, and gets no re-seed after a late refusal", () => {
  const lease = leaseUntil(1000);
  lease.round = new Round(["A"], 0);
  lease.round.settle(0, QUARANTINED, 0);

  expect(commandsFor(lease)).toEqual(["extend", "keep"]);
  expect(lease.ending).toBe("lost");
});

test("it is not asked again after the deadline, or during a conflict of node lists", () => {
  const conflicts = new MembershipConflicts(TERMS.membership);
  conflicts.noteGuard("A", '["A","B"]');

  expect(commandsFor(leaseUntil(1))).toEqual(["extend"]);
  expect(commandsFor(leaseUntil(1000), { ...RULES, conflicts })).toEqual(["extend"]);
});

test("an extension in flight is not forgotten when a later one was never sent", () => {
  const [lease, first, second] = [leaseUntil(1000), new Round(["A"], 0), new Round(["A"], 0)];
  lease.noteKeepingRound(first);
  lease.noteKeepingRound(second);
  second.settle(0, { kind: "unknown", cause: "closed", mayHaveRun: false }, 1);
  expect(lease.mayBeKeptLate).toBe(true);

  first.settle(0, GRANTED, 2);
  expect(lease.mayBeKeptLate).toBe(false);
});
