import { describe, expect, test } from "vitest";
import type { WorkerEvent } from "../../../../model/history/event.ts";
import { type At, historyOf, votesOf } from "../../../../model/history/history.fixture.ts";
import { WORKER_DEFAULTS } from "../../../../model/workload/worker-plan.ts";
import { findFalseGrants } from "../../../../verdict/exclusion/false-grants.ts";
import type { WorkerLock } from "../../../clients/worker-lock.ts";
import { RunClock } from "../../../infra/run-clock.ts";
import { runWorker } from "./worker-driver.ts";

const DEADLINE_MS = 988;
const STALL_MS = 1200;
const STALLS = [
  "before the lock returns",
  "while the lock is asked again",
  "while an event is sent",
] as const;

class SetClock extends RunClock {
  atMs = 0;

  override nowMs(): number {
    return this.atMs;
  }
}

/** Runs a worker that locks two resources together, and stalls once, for longer than its lease. */
async function grantsOf(stall: (typeof STALLS)[number], claimAt: (atMs: number) => number) {
  const clock = new SetClock(0n);
  const stallIf = (now: typeof stall): void => {
    if (now === stall) clock.atMs = STALL_MS;
  };
  const lock: WorkerLock = {
    acquire: () => {
      const remainingMs = claimAt(clock.atMs);
      stallIf("before the lock returns");
      return Promise.resolve({
        kind: "granted",
        deadlineMs: DEADLINE_MS,
        remainingMs,
        votes: votesOf("ABC"),
      });
    },
    remainingMs: () => {
      const remainingMs = claimAt(clock.atMs);
      stallIf("while the lock is asked again");
      return remainingMs;
    },
    release: () => Promise.resolve({ kind: "released", outcome: "released" }),
    extend: () => Promise.reject(new Error("not used")),
    renew: () => undefined,
  };
  const grants: At[] = [];
  const note = (event: WorkerEvent, atMs = clock.nowMs()): void => {
    if (event.kind !== "acquire-granted") return;
    grants.push([atMs, event]);
    stallIf("while an event is sent");
  };
  const startWhen = { kind: "at", atMs: 0 } as const;
  await runWorker(
    { ...WORKER_DEFAULTS, id: "W1", startWhen, ttlMs: 1000, client: { alsoLocks: ["invoices"] } },
    {
      clock,
      note,
      startLocking: () => lock,
      askResource: () => Promise.resolve({ accepted: true }),
      sleep: () => Promise.resolve(),
      fencing: false,
    },
  );
  return historyOf(grants);
}

describe("a worker that stalls as it gets the lock", () => {
  test.each(STALLS)("does not make a correct lock claim an expired lease: %s", async (stall) => {
    const history = await grantsOf(stall, (atMs) => Math.max(0, DEADLINE_MS - atMs));
    expect(history.events.filter(({ kind }) => kind === "acquire-granted")).toHaveLength(2);
    expect(findFalseGrants(history)).toEqual([]);
  });

  test("still exposes a lock that does not read the clock", async () => {
    const history = await grantsOf("before the lock returns", () => DEADLINE_MS);
    expect(findFalseGrants(history).map(({ code }) => code)).toEqual(["late-grant", "late-grant"]);
  });
});
