/** The search reports a heartbeat that ends at an error, and no heartbeat that is only slow to come back. */
import { expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { planFrom } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { systematicDrafts } from "../../harness/modes/explore/schedules/systematic-drafts.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { unrecordedClaims } from "./recorded-claims.fixture.ts";

const { write } = useLockFolder();
let count = 0;

const DIES = "do await wait(ms / 4); while (await renew());";
const GOES_ON = "do await wait(ms / 4); while (await renew().catch(() => true));";
const reconnectingAfter = (ms: number) => `{ retryStrategy: () => ${ms}, reconnectOnError: () => true }`;

/** `beat` is the heartbeat. It renews on `renewer`, and `options` are those of the main connection. */
const lockWith = ({
  beat = GOES_ON,
  options = "{}",
  renewer = "redis",
  id = "crypto.randomUUID()",
  stopsLast = false,
}) =>
  write(
    `heartbeat-${++count}.mjs`,
    `import { Redis } from "ioredis";
     const connect = (options) => new Redis(process.env.REDIS_URL, options).on("error", () => {});
     const redis = connect(${options}), renewer = ${renewer}, processId = crypto.randomUUID();
     const MINE = "redis.call('get', KEYS[1]) == ARGV[1]";
     const TAKE = "return (" + MINE + " or redis.call('exists', KEYS[1]) == 0) and redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])";
     export const create = () => ({
       async acquire(key, ms) {
         const held = { key, id: ${id} };
         if (!(await redis.eval(TAKE, 1, key, held.id, ms))) return null;
         const wait = (delayMs) => new Promise((go) => held.isOver || (held.timer = setTimeout(go, delayMs)));
         const renew = () => renewer.eval("return " + MINE + " and redis.call('pexpire', KEYS[1], ARGV[2])", 1, key, held.id, ms);
         (async () => { ${beat} })().catch(() => {});
         return held;
       },
       async release(held) {
         const stop = () => { held.isOver = true; clearTimeout(held.timer); };
         if (!${stopsLast}) stop();
         await redis.eval("return " + MINE + " and redis.call('del', KEYS[1])", 1, held.key, held.id);
         stop();
       },
     });`,
  );

type Lock = Parameters<typeof lockWith>[0];

function run(name: string, lock: Lock) {
  const draft = systematicDrafts(1, { hasSeveralResources: false, renews: true }).get(name)!;
  const options = { seed: "1", allow: [], faultsMax: 6, nodeCount: 1, strategy: lockWith(lock) };
  return checkSchedule(planFrom(draft, "1", options));
}

test.each<[string, Lock]>([
  ["the connection of its calls", { beat: DIES }],
  ["a connection of its own", { beat: DIES, renewer: "connect({})" }],
])("a heartbeat on %s that ends at its first error is a bug", (_, lock) => {
  const { causes, history } = run("one-renewal-errors", lock);

  expect(causes).toMatchObject([
    { code: "stopped-renewal", severity: "bug", fix: expect.stringMatching(/renew again.*stop the work/) },
  ]);
  expect(unrecordedClaims(history, causes)).toEqual([]);
});

test.each<[string, Lock]>([
  ["goes on", {}],
  [
    "backs off until after the expiry",
    { beat: "do await wait(ms / 4); while (await renew().catch(() => wait(1.5 * ms).then(() => true)));" },
  ],
  [
    "renews only twice",
    { beat: "for (const _ of [1, 2]) { await wait(ms / 5); await renew().catch(() => {}); }" },
  ],
  ["reconnects just before its release", { options: reconnectingAfter(2_200) }],
  [
    "is still reconnecting when another connection releases",
    { renewer: `connect(${reconnectingAfter(3_000)})` },
  ],
])("a heartbeat that %s passes", (_, lock) => {
  expect(run("one-renewal-errors", lock).finding).toBeUndefined();
});

test("a renewal that outlives a failed release is found, although the process may retake its own key", () => {
  const codesOf = (stopsLast: boolean) =>
    run("last-release-errors", { id: "processId", stopsLast }).causes.map(({ code }) => code);

  expect([codesOf(true), codesOf(false)]).toEqual([["renewal-after-release"], []]);
});

test.each(["release-during-renewal", "last-release-during-renewal"])(
  "%s finds a reply that restarts the heartbeat",
  (name) => {
    const codesOf = (wait: string) =>
      run(name, { beat: `do await ${wait}; while (await renew().catch(() => true));` }).causes.map(
        ({ code }) => code,
      );

    expect(codesOf("new Promise((go) => (held.timer = setTimeout(go, ms / 3)))")).toEqual([
      "renewal-after-release",
    ]);
    expect(codesOf("wait(ms / 3)")).toEqual([]);
  },
);
