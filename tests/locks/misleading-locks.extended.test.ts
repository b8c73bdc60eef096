/** A cause accounts for the harm, its sentence is in the record, and its fix is for the call that made the mistake. */
import { describe, expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { at } from "../../harness/model/plan/builders.ts";
import { unrecordedClaims } from "../verdict/recorded-claims.fixture.ts";
import { EXTENDS_ONCE, type Setup, slow } from "./lock-table.fixture.ts";
import { type LockName, useLocks } from "./modules.fixture.ts";
import { planOf } from "./search.fixture.ts";

const moduleOf = useLocks();

function run(name: LockName, schedule: Setup) {
  const checked = checkSchedule(planOf(moduleOf(name), { schedule }));
  expect(unrecordedClaims(checked.history, checked.causes)).toEqual([]);
  return checked;
}

describe("a lease that outlasts its key", () => {
  test.each<[LockName, number, number, string[]]>([
    ["whole-seconds", 1112, 10, ["wrong-expiry"]],
    ["whole-seconds", 1112, 120, ["wrong-expiry"]],
    ["late-clock", 1112, 120, ["validity-from-replies"]],
    ["late-clock-after-undo", 1112, 120, ["validity-from-replies"]],
    ["late-clock-whole-seconds", 1112, 120, ["wrong-expiry", "validity-from-replies"]],
  ])(
    "of %s, with a TTL of %i ms and replies that are %i ms late, is blamed on %j",
    (name, ttlMs, lateMs, codes) => {
      const { causes } = run(name, { ttlMs, workers: [{ lingerMs: 1500 }], faults: slow("reply", lateMs) });

      expect(causes.map(({ code }) => code)).toEqual(codes);
    },
  );
});

test("an extension that changed nothing is blamed, although its key expires while the reply is on its way", () => {
  const { causes } = run("extension-with-nx", {
    workers: [{ workMs: 350, extendMs: 500 }],
    faults: slow("reply", 100),
  });

  expect(causes).toMatchObject([
    { code: "unrenewed-expiry", cause: expect.stringContaining("SET NX answered nil") },
  ]);
});

test("a reply that comes after its key has expired is not blamed on a constant value", () => {
  const workers = [{ workMs: 600 }, { startWhen: at(550), workMs: 200 }];

  expect(run("constant-and-del", { workers, faults: slow("reply", 600) }).causes).toEqual([]);
});

test("the story of a shared value gives each key to the caller that set it", () => {
  const client = { callers: [{ delayMs: 50, resources: ["orders"] }] };
  const [cause] = run("process-owner", { workers: [{ workMs: 900, waitMs: 900, client }] }).causes;

  expect(cause?.commands.join()).toMatch(/W1's key expired.*removed W1.2's key/);
  expect(cause?.commands.join()).not.toMatch(/W1.2's key expired.*removed/);
});

test.each([
  "GET and DEL are separate commands",
  "the script answered 7 on A",
  "the script answered 1 on A, yet it succeeded",
  "W2's extension succeeded",
  "in an extension, W1's DEL removed a key",
  "W2's SET replaced a key",
])("the test of the record rejects: %s", (cause) => {
  const { history } = run("extension-with-nx", EXTENDS_ONCE);

  expect(unrecordedClaims(history, [{ code: "any", cause, fix: "", seqs: [] }])).not.toEqual([]);
});
