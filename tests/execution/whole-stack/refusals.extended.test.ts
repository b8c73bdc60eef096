/** What the lab says about a lock that goes on after a node has said no. */
import { describe, expect, test } from "vitest";
import { at, planWorker } from "../../../harness/model/plan/builders.ts";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { systematicSchedule } from "../../../harness/modes/explore/schedules/search-schedule.ts";
import { useLockFolder } from "./locks.fixture.ts";

const { write } = useLockFolder();
let count = 0;

const LOCK = {
  nodeCount: 1,
  owner: "crypto.randomUUID()",
  set: `node.set(key, id, "PX", ttl, "NX")`,
  wait: `Promise.race([new Promise((go) => messages.once("message", go)), nap(200)])`,
  retry: "if (!(await take())) return free({ key, id }).then(() => null);",
  release: "await free(held);",
  startsMs: [1, 30, 40],
  workMs: 100,
};

function causesOf(changes: Partial<typeof LOCK>): ReturnType<typeof checkSchedule>["causes"] {
  const { nodeCount, owner, set, wait, retry, release, startsMs, workMs } = { ...LOCK, ...changes };
  const strategy = write(
    `refusal-${++count}.mjs`,
    `import { Redis } from "ioredis";
    const FREE = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('publish', 'free', '') return redis.call('del', KEYS[1])";
    const nap = (ms) => new Promise((go) => setTimeout(go, ms));
    export async function create({ urls }) {
      const [messages, ...nodes] = [urls[0], ...urls].map((url) => new Redis(url).on("error", () => {}));
      await messages.subscribe("free");
      const most = async (send) => (await Promise.all(nodes.map(send))).filter(Boolean).length > nodes.length / 2;
      const free = ({ key, id }) => most((node) => node.eval(FREE, 1, key, id));
      return {
        async acquire(key, ttl) {
          const id = ${owner};
          const take = () => most((node) => ${set});
          if (!(await take())) { await ${wait}; ${retry} }
          return { key, id };
        },
        async release(held) { ${release} },
        value: (held) => held.id,
      };
    }`,
  );
  const plan = systematicSchedule(0, { seed: "1", allow: [], faultsMax: 6, nodeCount, strategy })!;
  const workers = startsMs.map((ms, index) =>
    planWorker(`W${index + 1}`, plan.settings, { startWhen: at(ms), workMs }),
  );
  return checkSchedule({ ...plan, workers, faults: [], limitMs: 20_000 }).causes;
}

describe.each([
  ["after a release message", {}],
  [
    "in a script",
    { set: `node.eval("return redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX')", 1, key, id, ttl)` },
  ],
  ["on five nodes, after a pause", { nodeCount: 5, wait: "nap(20)" }],
  ["of a constant", { owner: `"1"`, wait: "nap(20)", retry: "if (!(await take())) return null;" }],
])("a second SET NX %s", (_name, lock) => {
  test("is the cause if its nil is ignored", () => {
    expect(causesOf({ ...lock, retry: "await take();" })).toMatchObject([
      { code: "minority-grant", cause: expect.stringContaining("answered nil") },
    ]);
  });

  test("passes if its nil is a refusal", () => {
    expect(causesOf(lock)).toEqual([]);
  });
});

test("a lock that finds its constant in a rival's key has not ignored a reply", () => {
  const retry = "if (!(await take()) && (await nodes[0].get(key)) !== id) return null;";

  expect(causesOf({ owner: `"1"`, wait: "nap(20)", retry })).toMatchObject([{ code: "constant-value" }]);
});

test.each([
  ["each second", "n < 120", "1000", true],
  ["with a backoff", "n < 12", "100 * 2 ** n", true],
  ["briefly, and then sleeps,", "n < 5", "n < 4 ? 10 : 60_000", false],
])("a refused release that retries %s is described as such", (_name, limit, pause, isRetrying) => {
  const release = `for (let n = 0; ${limit} && !(await free(held)); n++) await nap(${pause});`;

  expect(causesOf({ release, startsMs: [1], workMs: 2500 })).toMatchObject([
    {
      code: "hung-call",
      cause: expect.stringMatching(isRetrying ? /retrying for 17\d{3}\b.* when the run ended/ : /still open/),
      fix: expect.stringMatching(isRetrying ? /^Do not retry after a refusal/ : /^$/),
    },
  ]);
});
