/** Gives the same lines to `check` and to `chaos`. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { LogFile } from "../../logs/reading/log-file.ts";
import { readLog } from "../../logs/history/read-log.ts";
import type { Severity } from "../../../model/severity.ts";
import { checkLog } from "../../logs/check-log.ts";
import { EPOCH_MS, jsonLines } from "../../logs/log.fixture.ts";
import { Service } from "../observations.fixture.ts";
import { ServiceLog } from "../watching/service-log.ts";
import { evaluateChaos } from "./verdict.ts";

/** In `a+10,t1,hx a-50,w7`, task `x` of host `a` enters at 10 ms with token 1, and leaves after writing version 7. */
function linesOf(steps: string) {
  return steps.split(" ").map((step) => {
    const field = (letter: string) => new RegExp(`,${letter}(\\w+)`).exec(step)?.[1];
    return {
      lock: step[1] === "+" ? "enter" : "leave",
      resource: "orders",
      host: step[0],
      time: EPOCH_MS + Number.parseInt(step.slice(2), 10),
      token: field("t"),
      wrote: field("w"),
      holder: field("h"),
    };
  });
}

function checkOutcome(steps: string, sectionsMax: number, failOn?: Severity): string {
  const file = new LogFile("app.log");
  file.write(jsonLines(linesOf(steps)));
  return checkLog(readLog([file], { sectionsMax }), { failOn }).outcome;
}

function chaosOutcome(steps: string, failOn?: Severity): string {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-lines-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const logs = ["a", "b"].map((worker) => {
    const log = new ServiceLog(worker, join(folder, worker), () => 1000);
    writeFileSync(join(folder, worker), jsonLines(linesOf(steps).filter(({ host }) => host === worker)));
    log.finish(1000);
    log.close();
    return log;
  });
  const service = Object.assign(new Service(), { ttlMs: 10 });
  for (const { lock, host, time } of linesOf(steps))
    if (lock === "enter") service.by(host).set(`v${time}`, time - EPOCH_MS - 1);
  return evaluateChaos({
    pauses: [],
    verified: undefined,
    epochMs: EPOCH_MS,
    endMs: 1000,
    header: { nodes: ["A"] },
    failOn,
    sections: logs.flatMap(({ sections }) => sections),
    gaps: logs.flatMap(({ problem }) => problem ?? []),
    ...service.observe(),
    events: [{ kind: "fault-applied", fault: "restart-1", nodes: ["A"], workers: [], atMs: 1 }],
  }).outcome;
}

const FENCED = "a+10,t1 b+30,t2 b-50,w1 a-70,wnull";

test.each<[string, string, string, Severity?]>([
  ["writes in order", "a+10,t1 a-30,w1 b+50,t2 b-70,w2", "matched"],
  ["a lost update without an overlap", "a+10,t2 a-30,w1 b+50,t1 b-70,w1", "violated"],
  ["a falling token", "a+10,t2 a-30,w1 b+50,t1 b-70,w2", "violated"],
  ["a falling token behind a write without one", "a+10,t2 a-20,w1 a+30 a-40,w2 b+50,t1 b-70,w3", "violated"],
  ["tokens above 2^53", "a+10,t9007199254740992 a-30,w1 b+50,t9007199254740993 b-70,w2", "matched"],
  ["a fenced overlap", FENCED, "matched"],
  ["a fenced overlap under --fail-on safeguard", FENCED, "matched", "safeguard"],
  ["a fenced overlap under --fail-on limit", FENCED, "violated", "limit"],
  ["an unexplained overlap under --fail-on bug", "a+10 b+30 b-50 a-70", "violated", "bug"],
  ["a lost update under --fail-on bug", "a+10,t1 b+30,t2 b-50,w1 a-70,w1", "violated", "bug"],
  ["a lost leave under --fail-on bug", "a+10 b+30 b-50 a+70 a-90", "inconclusive", "bug"],
  ["a fenced overlap beside an unfenced one", `${FENCED} a+110 b+130 b-150 a-170`, "violated"],
  ["an overlap with tokens alone", "a+10,t1 b+30,t2 b-50 a-70", "violated"],
  ["an overlap with a stale write", "a+10,t1 b+30,t2 b-50,w1 a-70,w2", "violated"],
  [
    "fenced tasks of one process",
    "a+10,t1,hx a+30,t2,hy a-50,wnull,hx a-70,w1,hy b+90,t3 b-99,w2",
    "matched",
  ],
  [
    "two tasks that lose an update at once",
    "a+10,t1,hx a+30,t2,hy a-50,w1,hx a-50,w1,hy b+90 b-99",
    "violated",
  ],
  ["a holder on the enter line only", "a+10,hx a-30 b+50 b-70,hy", "matched"],
  ["two enters before two leaves", "a+10 a+30 a-50 a-70 b+90 b-99", "violated"],
  ["a lost leave", "a+10 b+30 b-50 a+70 a-90", "inconclusive"],
  ["every line twice", "a+10,t1 a+10,t1 a-30,w1 a-30,w1 b+50,t2 b+50,t2 b-70,w2 b-70,w2", "matched"],
])("%s", (_, steps, outcome, failOn) => {
  expect({
    check: checkOutcome(steps, 100, failOn),
    excerpt: checkOutcome(steps, 0, failOn),
    chaos: chaosOutcome(steps, failOn),
  }).toEqual({ check: outcome, excerpt: outcome, chaos: outcome });
});

test.each([
  ["tasks of the only process compete", "a+10,hx a-30,hx a+50,hy a-70,hy", "matched"],
  ["tasks within one whole second cannot be ordered", "a+0,hx a+0,hy a-0,hx a-0,hy", "inconclusive"],
  [
    "a copied log repeats no write",
    "a+0 a-5,w1 a+5 a-5,w2 a+5 a-9,w3 b+9 b-12,w4 ".repeat(2).trim(),
    "matched",
  ],
])("in a log, %s", (_, steps, outcome) => {
  expect(checkOutcome(steps, 100)).toBe(outcome);
});

test("an excerpt keeps a late lost update", () => {
  const turns = Array.from({ length: 300 }, (_, at) => {
    const host = at % 2 === 0 ? "a" : "b";
    return `${host}+${at * 10},t${at} ${host}-${at * 10 + 5},w${at}`;
  }).join(" ");
  expect(checkOutcome(turns, 10)).toBe("matched");
  expect(checkOutcome(`${turns} a+9000,t900 a-9005,w250`, 10)).toBe("violated");
});

test("one holder per request does not produce one lane per request", () => {
  const file = new LogFile("app.log");
  const turns = Array.from({ length: 50 }, (_, at) => `a+${at * 10},h${at} a-${at * 10 + 5},h${at}`);
  file.write(jsonLines(linesOf(turns.join(" "))));
  expect(readLog([file]).history.header.workers).toHaveLength(9);
});
