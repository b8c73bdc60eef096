/** What a failed matcher prints. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { crashNode, pause } from "../../harness/testkit/vitest.ts";
import { inProcess } from "../cli/in-process.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const RESTARTS = ["A", "B", "C"].map((node) => crashNode(node, { downForMs: 200 }));

beforeAll(() => {
  const before = process.cwd();
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-failures-"));
  process.chdir(folder);
  return () => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  };
});

function messageOf(assertion: () => void): string {
  try {
    assertion();
  } catch (error) {
    return String(error);
  }
  return expect.unreachable("The assertion passed.");
}

test("a violation has a replay that fails for the same reason", { tags: "extended" }, async () => {
  const verdict = await verdictOf({ restartGuard: false }, RESTARTS);

  const message = messageOf(() => expect(verdict).toHoldMutualExclusion());
  const command = /^Replay: .* (replay .+)$/m.exec(message)![1]!;
  const { exitCode, out } = await inProcess(command.split(" "), { cwd: process.cwd() });

  expect(exitCode).toBe(1);
  for (const text of [message, out]) expect(text).toMatch(/Cause.*: node A restarted/);
});

test("a failure without a violation has neither a replay nor a fix", { tags: "extended" }, async () => {
  const verdict = await verdictOf({}, [pause("W1", { forMs: 3000 }), ...RESTARTS]);
  const alone = await verdictOf({ workers: 1 }, RESTARTS);
  expect(verdict).toViolate("stale");

  const messages = [
    () => expect(verdict).toAcquireWithin({ p99Ms: 1 }),
    () => expect(verdict).toRecover({ withinMs: 0 }),
    () => expect(verdict).not.toHaveNoBug(),
    () => expect(alone).toHoldMutualExclusion(),
  ].map(messageOf);

  for (const message of messages) {
    expect(message).toContain("Report: ");
    expect(message).not.toMatch(/Replay:|Fix|fencing/);
  }
});

test("an inconclusive run does not show a bug", async () => {
  const verdict = await verdictOf({ workers: { W1: {}, W2: { resource: "invoices" } } }, []);

  expect(messageOf(() => expect(verdict).not.toHaveNoBug())).toContain("inconclusive");
});
