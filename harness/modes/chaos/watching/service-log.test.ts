import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ServiceLog } from "./service-log.ts";

const line = (lock: string, more = {}): string =>
  `${JSON.stringify({ lock, resource: "orders", ...more })}\n`;

/** Reads the n-th chunk at time n. */
function follow(...chunks: readonly string[]): ServiceLog {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-log-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  let nowMs = 0;
  const log = new ServiceLog("W1", join(folder, "log"), () => nowMs);
  for (const chunk of chunks) {
    appendFileSync(join(folder, "log"), chunk);
    nowMs += 1;
    log.poll();
  }
  log.finish(nowMs);
  log.close();
  return log;
}

test("bounds a line by the reads before its first byte and after its last", () => {
  expect(follow("", line("enter"), line("leave").trim(), "", "\n").sections).toMatchObject([
    { enter: { afterMs: 1, beforeMs: 2 }, leave: { afterMs: 2, beforeMs: 5 } },
  ]);
});

test("a backlog of huge output neither hides a line nor moves its lower bound", () => {
  const log = follow(line("enter"), "x".repeat(5_000_000) + line("leave"), "", "");
  expect(log).toMatchObject({ problem: undefined, sections: [{ leave: { afterMs: 1 } }] });
});

test("separates holders, and reads times, tokens and versions", () => {
  const log = follow(
    line("enter", { holder: 1, token: "9007199254740993", time: 1.8e9 + 0.5 }),
    `2027-01-15T08:00:00.123Z ${line("enter", { holder: 2 })}`,
    line("leave", { holder: 1, wrote: 4 }),
    '{"lock":"leave","res',
  );
  expect(log).toMatchObject({
    problem: undefined,
    sections: [
      { token: 9007199254740993n, wrote: 4n, enter: { stamp: 1.8e12 + 500 } },
      { stoppedMs: 4, enter: { stamp: 1.8e12 + 123, isPrefix: true } },
    ],
  });
});

test.each([
  [line("leave"), /^W1 left \S+ without entering/],
  [line("enter") + line("enter"), /^W1 entered \S+ twice/],
  ['{"lock":"enter"}\n', /^W1 .* without "resource"/],
  ["{'lock': 'enter', 'resource': 'a\n", /^W1 .* not valid JSON/],
])("reports %j", (text, problem) => {
  expect(follow(text).problem).toMatch(problem);
});

test.each<[string, (iso: string) => string]>([
  ["a local time without its zone", (iso) => iso.slice(0, 23).replace("T", " ").replace(".", ",")],
  ["a local time without its date", (iso) => `[${iso.slice(11, 23)}]`],
])("reads %s from a prefix", (_, prefixOf) => {
  const stamp = Date.now() - 60_000;
  const prefix = prefixOf(new Date(stamp + 5.5 * 3_600_000).toISOString());
  expect(follow(`${prefix} INFO ${line("enter")}`).sections[0]?.enter.stamp).toBeCloseTo(stamp, 1);
});

test("reads the fields that pino-pretty puts on lines of their own", () => {
  const pretty = (lock: string): string =>
    `[10:00:00.123] INFO (7): section\n    lock: "${lock}"\n    resource: "orders"\n`;
  expect(follow(pretty("enter"), "", pretty("leave"))).toMatchObject({
    problem: undefined,
    sections: [{ enter: { afterMs: 0, beforeMs: 1 }, leave: { afterMs: 2, beforeMs: 3 } }],
  });
});
