import { describe, expect, test } from "vitest";
import { acquire } from "./acquire.ts";
import { extend, type ExtendOutcome } from "./extend.ts";
import { renew, type Renewal, type RenewalEnd } from "./renew.ts";
import type { Lease } from "./lease.ts";
import { rulesOf } from "./rules.fixture.ts";
import { CUT, type FateOf, PROMPT, VirtualWorld } from "./virtual-world.fixture.ts";

const TTL_MS = 1000;

interface Renewing {
  readonly world: VirtualWorld;
  readonly lease: Lease;
  readonly end: () => RenewalEnd | undefined;
  /** When each extension was sent to the first node. */
  readonly extendedAtMs: () => readonly number[];
}

/** W1 holds the resource since 0 with a deadline of 988 and renews it; `fateOf` decides every later message. */
function renewing(change: Partial<Renewal> = {}, fateOf: FateOf = () => PROMPT): Renewing {
  const world = new VirtualWorld({
    nodeCount: 5,
    fateOf: (sent, count) => (count < 5 ? PROMPT : fateOf(sent, count)),
  });
  let lease: Lease | undefined;
  let end: RenewalEnd | undefined;
  world.start(1, acquire({ resource: "orders", ttlMs: TTL_MS, waitMs: 0 }, rulesOf()), (outcome) => {
    if (outcome.kind !== "granted") return;
    const held = outcome.lease;
    lease = held;
    const once = () => extend(held, { ttlMs: TTL_MS }, rulesOf());
    world.start(1, renew(held, { ttlMs: TTL_MS, ...change }, once), (result) => {
      end = result;
    });
  });
  world.runUntil(10);
  if (lease === undefined) throw new Error("the lock was not granted");
  const extendedAtMs = () =>
    world.sent
      .filter(({ command, nodeIndex }) => command.kind === "extend" && nodeIndex === 0)
      .map(({ atMs }) => atMs);
  return { world, lease, end: () => end, extendedAtMs };
}

describe("renew", () => {
  test("extends each time a third of the TTL has passed", () => {
    const { world, lease, end, extendedAtMs } = renewing();
    world.runUntil(1100);
    expect(extendedAtMs().map(Math.round)).toEqual([321, 643, 964]);
    expect(lease.deadlineMs).toBeGreaterThan(1900);
    expect(end()).toBeUndefined();
  });

  test("stops at the renewal limit and lets the lock expire (S32)", () => {
    const { world, lease, end, extendedAtMs } = renewing({ maxHoldMs: 1500 });
    world.runUntil(10_000);
    expect(end()).toBe("limit");
    expect(extendedAtMs()).toHaveLength(2);
    expect(lease.deadlineMs).toBeGreaterThan(1500);
    expect(lease.deadlineMs).toBeLessThan(1500 + TTL_MS);
    expect(lease.isOver(world.nowMs)).toBe(true);
  });

  test("an outage at the limit keeps the lock for at most one more TTL", () => {
    const isOut = (atMs: number): boolean => atMs > 900 && atMs < 1500;
    const { world, lease, end } = renewing({ maxHoldMs: 1000 }, ({ atMs }) => (isOut(atMs) ? CUT : PROMPT));
    world.runUntil(10_000);
    expect(end()).toBe("limit");
    expect(lease.deadlineMs).toBeGreaterThan(1000);
    expect(lease.deadlineMs).toBeLessThan(1000 + TTL_MS);
  });

  test("a released lock is no longer extended (S33)", () => {
    const { world, lease, end, extendedAtMs } = renewing();
    world.runUntil(100);
    lease.end("released");
    world.runUntil(10_000);
    expect(end()).toBe("over");
    expect(extendedAtMs()).toEqual([]);
  });

  test("ends when the lock is lost", () => {
    const { world, lease, end } = renewing();
    for (const keys of world.nodes) keys.clear();
    world.runUntil(10_000);
    expect(end()).toBe("over");
    expect(lease.ending).toBe("lost");
  });

  test("survives an outage, and times the next extension from the last successful one", () => {
    const { world, lease, end } = renewing({}, ({ atMs }) => (atMs < 600 ? CUT : PROMPT));
    world.runUntil(1500);
    expect(end()).toBeUndefined();
    expect(lease.isOver(world.nowMs)).toBe(false);
  });

  test("an outage beyond the deadline ends it at the deadline", () => {
    const { world, end } = renewing({}, () => CUT);
    world.runUntil(1000);
    expect(end()).toBe("over");
  });

  test("sends nothing if the lease has expired when it wakes", () => {
    const { lease } = renewing();
    let count = 0;
    const procedure = renew(lease, { ttlMs: TTL_MS }, function* () {
      count += 1;
      throw new Error("no node may be asked");
    });
    procedure.next({ kind: "done" });
    expect(procedure.next({ kind: "time", nowMs: 20 }).value).toMatchObject({ kind: "sleep" });
    lease.end("released");
    procedure.next({ kind: "done" });

    expect(procedure.next({ kind: "time", nowMs: 330 })).toEqual({ done: true, value: "over" });
    expect(count).toBe(0);
  });

  test("pauses between renewals even if the drift allowance is nearly the whole TTL", () => {
    const { world, extendedAtMs } = renewing({ ttlMs: 10_000 });
    world.runUntil(900);
    // Each extension asks for 1000 again, of which two thirds of 10,000 are always over already.
    expect(extendedAtMs().length).toBeLessThan(7);
  });

  test("terminates even if every extension is granted at once", () => {
    const { lease } = renewing();
    const extended: ExtendOutcome = { kind: "extended", round: {} as never };
    let count = 0;
    const procedure = renew(lease, { ttlMs: TTL_MS }, function* () {
      count += 1;
      return extended;
    });
    let step = procedure.next({ kind: "done" });
    while (step.done !== true) {
      step = procedure.next(step.value.kind === "now" ? { kind: "time", nowMs: 20 } : { kind: "done" });
    }
    expect(step.value).toBe("limit");
    expect(count).toBe(1_000_000);
  });
});
