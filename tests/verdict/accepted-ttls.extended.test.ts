/** A lock may refuse some TTLs. The search keeps to the others, and still finds the lock's bugs. */
import { expect, test } from "vitest";
import { firstOutside } from "../../harness/model/plan/envelope.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { exploreBlock } from "../../harness/modes/explore/explore-range.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { fittedToLock } from "../../harness/modes/explore/schedules/scale-schedule.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { sample } from "../sample.ts";
import { measure } from "../locks/search.fixture.ts";

const { write } = useLockFolder();
const SEARCH = { seed: "1", allow: [], faultsMax: 6, nodeCount: 1 };

const lockOf = (name: string, refuses: string, expiry = `"PX", ttl`) =>
  write(
    `${name}.mjs`,
    `import { Redis } from "ioredis";
    import { randomUUID } from "node:crypto";
    const DELETE = 'return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1]) or 0';
    export const create = ({ urls }, redis = new Redis(urls[0]).on("error", () => {})) => ({
      async acquire(name, ttl) {
        if (${refuses}) throw new RangeError("bad TTL");
        const lease = { name, owner: randomUUID(), untilMs: Date.now() + 0.98 * ttl };
        return (await redis.set(name, lease.owner, ${expiry}, "NX")) && Date.now() < lease.untilMs && lease;
      },
      validUntilMs: ({ untilMs }) => untilMs,
      release: ({ name, owner }) => redis.eval(DELETE, 1, name, owner),
    });`,
  );

const LIMITS = [
  ["minimum", "ttl < 600", { minMs: 600, maxMs: 10_000, stepMs: 1 }],
  ["high-minimum", "ttl < 1500", { minMs: 1500, maxMs: 10_000, stepMs: 1 }],
  ["maximum", "ttl > 3000", { minMs: 300, maxMs: 3000, stepMs: 1 }],
  ["whole-seconds", "ttl % 1000", { minMs: 1000, maxMs: 10_000, stepMs: 1000 }],
] as const;

test.each(sample(["high-minimum"], LIMITS))("%s: a correct lock passes", (name, refuses, ttlRange) => {
  const { options, notes } = measure({ ...SEARCH, strategy: lockOf(name, refuses) });
  const { causes = {}, vacuousCount } = exploreBlock({ fromIndex: 0, toIndex: 20 }, options);

  expect(options).toMatchObject({ ttlRange, renewal: "none" });
  expect(notes[0]).toMatch(/refused a TTL of .*"bad TTL"/);
  expect(causes).toEqual({});
  expect(vacuousCount).toBeLessThan(10);
});

test.each(LIMITS)("%s: schedules keep to the range and to the envelope", (_name, _refuses, ttlRange) => {
  for (let index = 0; index < 100; index++) {
    const plan = generateSchedule(index, { ...SEARCH, nodeCount: 3, strategy: "./lock.mjs", ttlRange });
    const ttlsMs = plan.workers.flatMap(({ ttlMs, extendMs }) => [ttlMs, extendMs || ttlMs]);

    expect(
      ttlsMs.filter((ms) => ms < ttlRange.minMs || ms > ttlRange.maxMs || ms % ttlRange.stepMs > 0),
    ).toEqual([]);
    expect(firstOutside(plan, [])).toBeUndefined();
  }
});

test("a lock that rounds its TTL down has a minimum, and its bug is still found", () => {
  const { options } = measure({
    ...SEARCH,
    strategy: lockOf("floor", "false", `"EX", Math.floor(ttl / 1000)`),
  });
  const { causes = {} } = exploreBlock({ fromIndex: 0, toIndex: 40 }, options);

  expect(options.ttlRange).toMatchObject({ minMs: 1000, stepMs: 1 });
  expect(Object.keys(causes)).toContain("wrong-expiry");
});

test("a call that throws on a free, healthy lock leaves recovery undecided", () => {
  const plan = generateSchedule(0, { ...SEARCH, faultsMax: 0, strategy: lockOf("unmeasured", "ttl < 600") });
  const { causes, evaluation, isVacuous } = checkSchedule(fittedToLock(plan, { leaseMs: 300 }));

  expect(causes).toEqual([]);
  expect(isVacuous).toBe(true);
  expect(evaluation.checkers.find(({ checker }) => checker === "recovery")?.verdict.kind).toBe("unknown");
});
