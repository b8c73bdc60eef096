import { expect, test } from "vitest";
import { KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import { type Section, sectionHistory } from "../../evidence/logs/section-history.ts";
import { at } from "../../model/plan/builders.ts";
import { setUp } from "../../modes/playground/controls.ts";
import { select } from "../../modes/playground/route.ts";
import { resultFromHistory } from "../../verdict/check-run.ts";
import { PLAN, runResult, s01Result, s14Result } from "../../verdict/run-result.fixture.ts";
import { longRun } from "./long-run.fixture.ts";
import { runsPage, runViewsOf } from "./page.ts";
import { runViewOf } from "./run-view.ts";
import { EVENTS_MAX } from "./timeline-data.ts";

const long = longRun(400);

function simulatedRun(scenario: string, variant: string) {
  const { plan, expect: expected } = setUp(select(scenario, variant)).experiment!;
  const labels = { title: "", summary: "", replay: "", digest: undefined };
  return resultFromHistory({ ...labels, plan, expect: expected, history: simulate(plan) });
}

test("a node's lane shows both owners, their votes and the crash between them", () => {
  const { items } = runViewOf(s14Result()).timeline!.lanes.find(({ name }) => name === "C")!;

  expect(items.map(({ kind, worker }) => [kind, worker])).toEqual([
    ["key", "W1"],
    ["granted", "W1"],
    ["down", undefined],
    ["key", "W2"],
    ["granted", "W2"],
  ]);
});

test("a paused holder has the same name on the page as in the summary", () => {
  const { diagnoses } = runViewOf(simulatedRun("S01", "plain"));

  expect(diagnoses.find(({ code }) => code === "holder-paused")?.kind).toMatch(/^a limit of every lease/);
});

test("a node that stored the key has voted, even if the client did not wait for its reply", () => {
  const nodes = runViewOf(simulatedRun("S06", "no-validity-check")).timeline!.lanes.filter(
    ({ group }) => group === "Nodes",
  );
  const votes = nodes.map(({ items }) => items.findLast(({ worker }) => worker === "W1")!.kind);

  expect(votes).toEqual(["granted", "granted", "granted", "granted", "granted"]);
});

test("a reply that was not awaited is not drawn as a missing vote", () => {
  const { items } = runViewOf(simulatedRun("S07", "plain")).timeline!.lanes.find(({ name }) => name === "E")!;

  expect(items.find(({ worker }) => worker === "W1")!.kind).toBe("unawaited");
});

test.each([
  ["plain", "violation"],
  ["fenced", "harmless"],
])("the overlap of S07 %s is drawn as %s", (variant, kind) => {
  const { timeline, dataSafe } = runViewOf(simulatedRun("S07", variant));

  expect(timeline!.violations[0]!.kind).toBe(kind);
  expect(dataSafe !== undefined).toBe(kind === "harmless");
});

test.each([
  { fenced: false, kind: "stale" },
  { fenced: true, kind: "rejected" },
])("the late write is $kind, and in the opening view", ({ fenced, kind }) => {
  const { lanes, opening } = runViewOf(s01Result({ fenced })).timeline!;
  const { items } = lanes.at(-1)!;

  expect(items.map((item) => item.kind)).toEqual(["accepted", kind]);
  expect(items[1]!.label!.includes("token")).toBe(fenced);
  expect(opening.toMs).toBeGreaterThanOrEqual(items[1]!.toMs);
});

test.each([
  { fencing: true, labelCount: 4 },
  { fencing: false, labelCount: 0 },
])("with fencing $fencing, $labelCount labels show a token", ({ fencing, labelCount }) => {
  const run = s01Result({ fenced: true });
  const { lanes } = runViewOf({ ...run, header: { ...run.header!, fencing } }).timeline!;
  const withToken = lanes.flatMap(({ items }) => items).filter(({ detail }) => /token \d/.test(detail));

  expect(withToken).toHaveLength(4);
  expect(withToken.filter(({ label }) => label!.includes("token"))).toHaveLength(labelCount);
});

test("a long history keeps every write near a finding, and declares what it omits", () => {
  const { lanes, omitted, violations, opening, endMs } = runViewOf(long).timeline!;
  const isKept = (ms: number) => omitted.every(({ fromMs, toMs }) => ms < fromMs || ms > toMs);
  const kept = long.events.filter(({ atMs }) => isKept(atMs));

  expect(long.events.length).toBeGreaterThan(2 * EVENTS_MAX);
  expect(kept.length).toBeLessThanOrEqual(EVENTS_MAX);
  expect(new Set(violations.flatMap(({ fromMs, toMs }) => [isKept(fromMs), isKept(toMs)]))).toEqual(
    new Set([true]),
  );
  expect(lanes.at(-1)!.items).toHaveLength(kept.filter(({ kind }) => kind === "write-judged").length);
  expect(opening.toMs - opening.fromMs).toBeLessThan(endMs / 10);
});

test("an unexpected result comes first and keeps its timeline when the page is full", {
  tags: "extended",
}, () => {
  const expected = Array.from({ length: 15 }, (_, index) => ({
    ...long,
    checkers: [],
    outcome: "matched" as const,
    repetition: index + 1,
  }));
  const views = runViewsOf([...expected, { ...long, repetition: 16 }]);

  expect(views[0]).toMatchObject({ repetition: 16, isUnexpected: true, timeline: expect.anything() });
  expect(views.at(-1)).toMatchObject({
    timeline: undefined,
    notice: expect.stringContaining("long-plain-15"),
  });
});

test.each([
  [0, "held"],
  [1, "broken"],
  [2, "unknown"],
  [130, "unknown"],
])("exit code %i is shown as %s", (exitCode, status) => {
  expect(runsPage({ runs: [runResult()], exitCode }).verdicts).toMatchObject([{ status }]);
});

test.each([
  [{ kind: "flush-node", node: "C" }, "strike"],
  [{ kind: "jump-worker-clock", worker: "W1", byMs: 5 }, "strike"],
  [{ kind: "cut-link", workers: ["W1"], nodes: ["C"], how: "lose" }, "fault"],
] as const)("the unhealed fault %j is drawn as a %s", (fault, kind) => {
  const plan = { ...long.plan!, limitMs: 100, faults: [{ id: "fault", when: at(1), fault }] };
  const { lanes } = runViewOf({ ...runResult(), ...simulate(plan), plan, checkers: [] }).timeline!;

  expect(lanes[0]).toMatchObject({ group: "Faults", items: [{ kind }] });
});

function viewOfSections(sections: readonly Section[]) {
  const labels = { title: "", summary: "", replay: "", digest: undefined };
  return runViewOf(
    resultFromHistory({ ...labels, plan: PLAN, expect: {}, history: sectionHistory(sections) }),
  );
}

test("nested sections get a row each, and name their resources", () => {
  const { timeline } = viewOfSections([
    { worker: "web", resource: "orders", fromMs: 0, toMs: 9 },
    { worker: "web", resource: "users", fromMs: 1, toMs: 2 },
  ]);

  expect(timeline!.lanes).toMatchObject([{ items: [{ label: "orders" }] }, { items: [{ label: "users" }] }]);
});

test.each([
  [3, 0],
  [150, 1],
])("%i overlaps give %i notes about unlisted findings", (length, count) => {
  const sections = Array.from({ length }, (_, index) =>
    ["W1", "W2"].map((worker) => ({ worker, resource: "orders", fromMs: 10 * index, toMs: 10 * index + 5 })),
  );

  expect(viewOfSections(sections.flat()).notes).toHaveLength(count);
});

test("other resources do not cover the one with a finding", () => {
  const busy = Array.from({ length: 20 }, (_, index) => ({
    worker: "W1",
    resource: `order:${index}`,
    fromMs: index,
    toMs: 100 - index,
  }));
  const { timeline } = viewOfSections([...busy, { ...busy[19]!, worker: "W2" }]);
  const lane = { items: [{ label: "order:19" }] };

  expect(timeline).toMatchObject({ lanes: [lane, lane], hiddenResourceCount: 19 });
});

test("the key of a failed acquire belongs to its sender, if the sender was recorded", () => {
  const run = simulatedRun("S06", "patient");
  const unsigned = JSON.parse(
    JSON.stringify(run.events, (name, value: unknown) =>
      name === "by" || name === "owner" ? undefined : value,
    ),
  ) as RunResult["events"];
  const labelsOf = (events: RunResult["events"]) =>
    runViewOf({ ...run, events })
      .timeline!.lanes.find(({ name }) => name === "A")!
      .items.flatMap(({ kind, label }) => (kind === "key" ? label : []));

  expect(labelsOf(run.events)).toEqual(["W1", "W2"]);
  expect(labelsOf(unsigned)).toEqual(["no known holder", "W2"]);
});

const article = KLEPPMANN_CASES.flatMap(({ scenario, failingVariant, mitigatedVariant }) =>
  [failingVariant, mitigatedVariant].map((variant) => simulatedRun(scenario, variant)),
);
const undecided = (scenario: string, variant: string) =>
  article.map((run) =>
    run.scenario === scenario && run.variant === variant
      ? runResult({
          scenario,
          variant,
          backend: run.backend,
          plan: run.plan,
          header: undefined,
          outcome: "inconclusive",
        })
      : run,
  );

test.each([
  [/^All seven .* in simulation\. Each fix kept/, article],
  [/^All seven .* on real servers\./, article.map((run) => ({ ...run, backend: "local" }))],
  [/partly in simulation/, article.with(0, { ...article[0]!, backend: "local" })],
  [/but not case 3\./, undecided("S07", "plain")],
  [/not shown to work in case 4\.$/, undecided("S14", "guarded")],
  [/not shown to work in case 1\.$/, [...article, { ...article[0]!, variant: "fenced", repetition: 2 }]],
])("the tour's headline claims only what the runs show: %s", (headline, runs) => {
  expect(runsPage({ runs }).tour?.headline).toMatch(headline);
});

test("a tour that did not pass keeps its conclusion", () => {
  expect(runsPage({ runs: undecided("S14", "guarded"), exitCode: 3 }).verdicts).toHaveLength(1);
});

test.each([
  ["a missing run", article.slice(1)],
  ["a user's lock", article.map((run) => ({ ...run, plan: { ...run.plan!, strategy: "./lock.mjs" } }))],
  ["another quorum", article.map((run) => ({ ...run, header: { ...run.header!, quorum: 4 } }))],
])("with %s, the page has its summary and no tour", (_, runs) => {
  const { tour, summary } = runsPage({ runs });

  expect(tour).toBeUndefined();
  expect(summary).not.toEqual([]);
});
