/** The table of faults on local servers. CI runs one restart there, and the release suite the whole table. */
import { describe, expect, test } from "vitest";
import { FAULT_CATALOGUE } from "../../harness/model/faults/fault-catalogue.ts";
import { crashNode } from "../../harness/testkit/vitest.ts";
import { failingCauses } from "../../harness/verdict/findings.ts";
import { releaseTest, sample } from "../sample.ts";
import { expectHarm, expectSurvival, faultTable, verdictOf } from "./fault-table.fixture.ts";

/** Five restarts must fit into one hold, also on a busy machine. */
const LAB = { backend: "local", ttlMs: 3000, nodeTimeoutMs: 200 } as const;
const TABLE = faultTable(LAB.ttlMs);

const names = Object.keys(TABLE).filter((name) =>
  TABLE[name]!.faults.every(({ fault }) => FAULT_CATALOGUE[fault.kind].whyNotLocal === undefined),
);

describe.each(sample([], names))("%s", (name) => {
  test("does its harm, and is survived with a defence or a smaller dose", async () => {
    // Each verdict already starts two clusters side by side. With four, two cores restart the nodes too late.
    await expectHarm(TABLE[name]!, LAB);
    await expectSurvival(TABLE[name]!, LAB);
  });
});

releaseTest("a story takes each node down before that node loses its key", async () => {
  const { options, faults } = TABLE["crashNode"]!;

  const [cause] = failingCauses(await verdictOf({ ...LAB, ...options }, faults));

  const story = cause!.commands.join("\n");
  const losses = [...story.matchAll(/was lost on ([A-E])/g)];
  expect(losses).not.toEqual([]);
  for (const loss of losses) expect(story.slice(0, loss.index)).toContain(`takes ${loss[1]} down`);
});

test("a restart of one node breaks the lock after a split vote", async () => {
  const verdict = await verdictOf({ ...LAB, ttlMs: 2000, workers: 2, restartGuard: false }, [
    crashNode("E", { downForMs: 100 }),
  ]);

  expect(verdict).not.toHoldMutualExclusion();
});
