/** A correct lock may send a command in the background that looks like the command of a known bug. */
import { expect, test } from "vitest";
import { at, planWorker } from "../../harness/model/plan/builders.ts";
import type { WorkerPlan } from "../../harness/model/workload/worker-plan.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { planFrom } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { stepDrafts } from "../../harness/modes/explore/schedules/step-drafts.ts";
import { diagnose } from "../../harness/verdict/causes/diagnosis.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";

const { write } = useLockFolder();

/** The causes in a run without faults, in which one worker asks for a TTL of 1 s. */
function causesOf(name: string, methods: string, worker: Partial<WorkerPlan>) {
  const strategy = write(
    `${name}.mjs`,
    `import { Redis } from "ioredis";
    import { randomUUID } from "node:crypto";
    export function create({ urls }) {
      const redis = new Redis(urls[0]).on("error", () => {});
      const kept = new Map();
      const ifOwned = ({ name, owner }, command) => redis
        .eval('return redis.call("get", KEYS[1]) == ARGV[1] and redis.call(' + command + ') or 0', 1, name, owner)
        .catch(() => {});
      const remove = (lease) => ifOwned(lease, '"del", KEYS[1]');
      const take = async (name, ttl, validMs) => {
        const lease = { name, owner: randomUUID(), untilMs: Date.now() + validMs };
        return (await redis.set(name, lease.owner, "PX", ttl, "NX")) && lease;
      };
      return { validUntilMs: ({ untilMs }) => untilMs, ${methods} };
    }`,
  );
  const { settings } = stepDrafts(1, false).get("second-caller")!;
  const workers = [planWorker("W1", settings, { startWhen: at(0), ttlMs: 1_000, ...worker })];
  const options = { seed: "1", allow: [], faultsMax: 0, nodeCount: 1, strategy };
  const { history, plan } = checkSchedule(planFrom({ settings, workers, faults: [] }, "1", options));
  return diagnose(history, plan).map(({ code }) => code);
}

test.each([
  [490, []],
  [510, []],
  [900, ["wrong-expiry"]],
])("a lease of %i ms whose key is cut to 9 ms after 500 ms has the causes %j", (validMs, causes) => {
  const methods = `release: remove,
    async acquire(name, ttl) {
      const lease = await take(name, ttl, ${validMs});
      if (lease) setTimeout(() => ifOwned(lease, '"pexpire", KEYS[1], 9'), 500);
      return lease;
    }`;

  expect(causesOf(`limit-${validMs}`, methods, { workMs: 800 })).toEqual(causes);
});

test.each([
  ["with", ""],
  ["without", "validUntilMs: undefined,"],
])("an acquire that reuses a lease %s a deadline needs no reply to its SET NX", (name, deadline) => {
  const methods = `${deadline}
    async release(lease) {
      kept.set(lease.name, lease);
      lease.timer = setTimeout(() => kept.delete(lease.name) && remove(lease), 60);
    },
    async acquire(name, ttl) {
      const lease = kept.get(name);
      if (!kept.delete(name)) return take(name, ttl, 0.9 * ttl);
      clearTimeout(lease.timer);
      redis.set(name, lease.owner, "PX", ttl, "NX").catch(() => {});
      return { ...lease };
    }`;

  expect(
    causesOf(`kept-${name}`, methods, { acquireCount: 2, grantsMax: 0, idleMs: 0, workMs: 100 }),
  ).toEqual([]);
});
