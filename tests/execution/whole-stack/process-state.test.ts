/** The systematic schedules find mistakes in the state that a lock keeps in its process. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { acquiresOf } from "../../../harness/evidence/leases/calls.ts";
import { servesSeveralResources } from "../../../harness/modes/explore/schedules/accepted-workloads.ts";
import { checkSchedule, checkHistory } from "../../../harness/modes/explore/check-schedule.ts";
import { exploreBlock } from "../../../harness/modes/explore/explore-range.ts";
import { generateSchedule, planFrom } from "../../../harness/modes/explore/schedules/generate-schedule.ts";
import { checkIndex } from "../../../harness/modes/explore/schedules/search-schedule.ts";
import { createSimulatedBackend } from "../../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { conduct } from "../../../harness/runner/experiment.ts";
import { useQuorumLocks } from "../../locks/modules.fixture.ts";
import { scheduleOf, useLockFolder } from "./locks.fixture.ts";
import { systematicDrafts } from "../../../harness/modes/explore/schedules/systematic-drafts.ts";

const { folder, write, lock } = useLockFolder();
const moduleWith = useQuorumLocks();
const SEARCH = { seed: "1", allow: [], faultsMax: 6, nodeCount: 1, schedules: 100 };
/** The schedules with an error in one call, and those with two resources. */
const FIRST = { fromIndex: 0, toIndex: 9 };
let count = 0;

/** A correct single-server lock, with further statements at the given places. */
const lockWith = ({ asking = "", granted = "", releasing = "", failed = "", released = "", members = "" }) =>
  write(
    `state-${++count}.mjs`,
    `import { Redis } from "ioredis";
     const redis = new Redis(process.env.REDIS_URL).on("error", () => {});
     const ifMine = ({ key, id }, command) =>
       redis.eval("return redis.call('get', KEYS[1]) == ARGV[1] and redis.call(" + command + ")", 1, key, id);
     const renew = (held) => setInterval(() => ifMine(held, "'pexpire', KEYS[1], " + held.ms).catch(() => {}), held.ms / 3);
     const state = {};
     export const create = () => ({
       async acquire(key, ms) {
         ${asking};
         const held = { key, ms, id: state.id ?? crypto.randomUUID() };
         if (!(await redis.set(key, held.id, "PX", ms, "NX"))) return null;
         ${granted};
         return held;
       },
       async release(held) {
         ${releasing};
         try { await ifMine(held, "'del', KEYS[1]"); } catch (error) { ${failed}; throw error; }
         ${released};
       },
       ${members}
     });`,
  );

const OWN_TIMER = { granted: "held.timer = renew(held)", releasing: "clearInterval(held.timer)" };
const ONE_TIMER = {
  granted: "clearInterval(state.timer); state.timer = renew(held)",
  releasing: "clearInterval(state.timer)",
};

test.each<[string, string[], Parameters<typeof lockWith>[0]]>([
  [
    "a flag that a failed release leaves set",
    ["no-recovery"],
    {
      asking: "if (state[key]) return null",
      granted: "state[key] = true",
      released: "state[held.key] = false",
    },
  ],
  [
    "a circuit breaker that closes after a minute",
    [],
    { asking: "if (Date.now() < state.until) return null", failed: "state.until = Date.now() + 60_000" },
  ],
  [
    "a timer that a failed release leaves running",
    ["renewal-after-release"],
    { granted: OWN_TIMER.granted, released: OWN_TIMER.releasing },
  ],
  ["one timer for all resources", ["stopped-renewal"], ONE_TIMER],
  ["one timer and re-entry", ["stopped-renewal"], { ...ONE_TIMER, members: "reentrant: true" }],
  [
    "one owner value for all resources",
    [],
    { ...OWN_TIMER, asking: "state.id ??= crypto.randomUUID()", members: "reentrant: true" },
  ],
  ["a timer for each lease", [], OWN_TIMER],
  [
    "a limit on its renewals",
    [],
    { ...OWN_TIMER, granted: `${OWN_TIMER.granted}; setTimeout(() => clearInterval(held.timer), 1.5 * ms)` },
  ],
])("a lock with %s has the causes %j", { tags: "extended" }, (_name, codes, parts) => {
  const { causes = {} } = exploreBlock(FIRST, {
    ...SEARCH,
    severalResources: true,
    strategy: lockWith(parts),
  });

  expect(Object.keys(causes)).toEqual(codes);
});

test("a stall never turns a stopped renewal into a pass", { tags: "extended" }, () => {
  const options = { ...SEARCH, severalResources: true, strategy: lockWith(ONE_TIMER) };
  const draft = systematicDrafts(1, { hasSeveralResources: true, renews: true }).get("two-names")!;
  const { plan, history } = checkSchedule(planFrom(draft, "1", options));
  const withStallOf = (process: string) => {
    const length = { forMs: 300, lostMs: 300, longestMs: 300 };
    const stall = {
      kind: "process-stalled",
      role: "worker",
      process,
      cause: "stopped",
      atMs: 500,
      ...length,
    } as const;
    const events = [...history.events, stall]
      .sort((left, right) => left.atMs - right.atMs)
      .map((event, seq) => ({ ...event, seq }));
    return checkHistory({ ...history, events }, plan);
  };

  expect(withStallOf("W2").causes).toMatchObject([{ code: "stopped-renewal" }]);
  expect(withStallOf("W1")).toMatchObject({ causes: [], evaluation: { outcome: "inconclusive" } });
});

test("a quarantine that starts when an idle process next asks is not taken for a blocked lock", {
  tags: "extended",
}, () => {
  const strategy = moduleWith("none");
  // Two of four nodes restart after W2's last call, and the TTL is 2 s.
  const { finding, history } = checkIndex(411, {
    seed: "2",
    allow: [],
    faultsMax: 6,
    strategy,
    nodeCounts: [1, 2, 3, 4, 5, 6, 7],
  });
  const probes = acquiresOf(history).filter(({ id }) => id.startsWith("W2.probe"));

  expect(finding).toBeUndefined();
  expect(probes[0]!.returned!.moment.atMs - probes[0]!.invoked.atMs).toBeGreaterThan(2000);
});

describe("servesSeveralResources", () => {
  test.each([
    ["key = btoa(key)", true],
    ['key = "leader"', false],
    ["if (state.held) return state.held", false],
    ['if (state.held) throw new Error("one name only")', false],
  ])("with %s is %s", async (asking, expected) => {
    const place = { backend: createSimulatedBackend(), signal: new AbortController().signal };
    const strategy = lockWith({ asking, granted: "state.held = held", releasing: "state.held = null" });

    expect(await conduct(servesSeveralResources({ ...SEARCH, strategy }, place.backend), place)).toBe(
      expected,
    );
  });
});

test.each([
  ["keeps its first name", "key = state.name ??= key", "one constant name"],
  ["sends commands only in its release", 'return { key, id: "1" }', "without storing it"],
])("a lock that %s is refused", (_name, asking, advice) => {
  expect(() => exploreBlock(FIRST, { ...SEARCH, strategy: lockWith({ asking }) })).toThrow(advice);
});

test.each([4, 1000])("a search of %i schedules leaves out none of its seed's", (schedules) => {
  const options = { ...SEARCH, schedules, strategy: lockWith({}) };

  for (const index of [0, 3]) {
    const { seed, settings, faults } = generateSchedule(index, options);

    expect(checkIndex(index, options).plan).toMatchObject({ seed, settings, faults });
  }
});

test("the processes share NestJS, but not its source of random strings", () => {
  const packages = {
    "@nestjs/common": 'import { uid } from "uid"; export const next = () => uid(); export const loads = [];',
    uid: "let count = 0; export const uid = () => ++count;",
  };
  for (const [name, source] of Object.entries(packages)) {
    mkdirSync(join(folder, "app/node_modules", name), { recursive: true });
    write(
      `app/node_modules/${name}/package.json`,
      JSON.stringify({ name, type: "module", main: "index.js" }),
    );
    write(`app/node_modules/${name}/index.js`, source);
  }
  const top = 'import { loads, next } from "@nestjs/common"; loads.push(next());';
  const onAcquire = "if (loads.length < 2 || loads.some((id) => id !== 1)) throw new Error(loads.join());";

  expect(checkSchedule(scheduleOf(lock({ top, onAcquire }, "app/lock.ts"))).finding).toBeUndefined();
});
