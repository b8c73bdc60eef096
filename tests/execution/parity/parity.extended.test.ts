/**
 * One plan gets one answer, in simulation and on real servers. The only other result is that real servers refuse the plan
 * with a reason. cases.fixture.ts has the plans.
 */
import { isDeepStrictEqual } from "node:util";
import { describe, expect, test } from "vitest";
import { stallsOf } from "../../../harness/evidence/stalls.ts";
import { createBackend } from "../../../harness/execution/create-backend.ts";
import { FAULT_CATALOGUE, FAULT_KINDS } from "../../../harness/model/faults/fault-catalogue.ts";
import { eventsOf } from "../../../harness/model/history/events-of.ts";
import type { History } from "../../../harness/model/history/history.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import { withAttempts } from "../../../harness/runner/attempts.ts";
import { unmetConditions } from "../../../harness/runner/preconditions.ts";
import { checkRun } from "../../../harness/verdict/check-run.ts";
import { sample } from "../../sample.ts";
import { CASES, GUARDED_CASES, planOf } from "./cases.fixture.ts";

const BEAT_MS = 200;
/** If the machine has disturbed a run, the next attempt is this much slower. */
const SLOWDOWN = 3;
const IN_CI = ["crash + power-loss", "stall + deletion", "readonly + flush", "exchange + failover"];
const FAULT_EVENTS = new Set(FAULT_KINDS.flatMap((kind) => FAULT_CATALOGUE[kind].events));

const simulated = await createBackend("simulated", {});
const local = await createBackend("local", {});
const context = { signal: new AbortController().signal };

const whyNotTested = (name: string): string | undefined => local.whyNot(planOf(name, BEAT_MS));

test("each fault that real servers support has a case of its own", () => {
  const alone = CASES.filter((name) => !name.includes("+") && whyNotTested(name) === undefined);
  const tested = alone.map((name) => planOf(name, BEAT_MS).faults.at(-1)?.fault.kind);

  expect(new Set(tested)).toEqual(
    new Set(FAULT_KINDS.filter((kind) => FAULT_CATALOGUE[kind].whyNotLocal === undefined)),
  );
});

test("real servers refuse only these pairs, and say why", () => {
  const refused = CASES.filter((name) => whyNotTested(name) !== undefined);

  expect(Object.fromEntries(refused.map((name) => [name, whyNotTested(name)]))).toEqual({
    "fast-clock + failover": expect.stringContaining("a real replica has its own clock"),
    "clock-jump + failover": expect.stringContaining("a real replica has its own clock"),
  });
});

describe("both backends give the same answer", () => {
  const supported = CASES.filter((name) => whyNotTested(name) === undefined);

  test.concurrent.for(sample(IN_CI, supported))("%s", async (name, { expect }) => {
    const { last } = await withAttempts((number) => compare(name, BEAT_MS * SLOWDOWN ** (number - 1)), {
      isDeterministic: false,
    });

    expect(last.real, last.whyRepeat).toEqual(last.model);
    expect(last.unmet).toEqual([]);
  });
});

describe.for(["redlock", "coordinator"])(
  "both backends give the same answer for %s with its guard",
  (strategy) => {
    test.concurrent.for(sample(["clock-jump"], GUARDED_CASES))("%s", async (name, { expect }) => {
      const { last } = await withAttempts(
        (number) => compare(name, BEAT_MS * SLOWDOWN ** (number - 1), strategy),
        { isDeterministic: false },
      );

      expect(last.real, last.whyRepeat).toEqual(last.model);
      expect(last.unmet).toEqual([]);
      const keepsOneHolder = strategy === "coordinator" || name === "flush";
      expect(last.real.verdicts.declared).toBe(keepsOneHolder ? "valid" : "invalid");
    });
  },
);

async function compare(name: string, beatMs: number, guarded?: string) {
  const plan = planOf(name, beatMs, guarded);
  const model = answerOf(await simulated.play(plan, context), plan);
  const history = await local.play(plan, context);
  const real = answerOf(history, plan);
  const unmet = unmetConditions(history, plan.staging);
  const whyRepeat = unmet[0] ?? (isDeepStrictEqual(real, model) ? undefined : disturbanceOf(history, beatMs));
  return { model, real, unmet, whyRepeat };
}

/** The verdicts, and the facts that two runs with the same verdicts could still disagree on. */
function answerOf(history: History, plan: RunPlan) {
  const { checkers } = checkRun({ history, plan, expect: {} });
  const effects = history.events.filter(({ kind }) => FAULT_EVENTS.has(kind));
  return {
    verdicts: Object.fromEntries(checkers.map(({ checker, verdict }) => [checker, verdict.kind])),
    effects: effects.map((event) => ("cause" in event ? `${event.kind} ${event.cause}` : event.kind)),
    granted: eventsOf(history, "acquire-granted").map(({ worker }) => worker),
    failed: eventsOf(history, "acquire-failed").map(({ worker, code }) => `${worker} ${code}`),
    writes: eventsOf(history, "write-judged").map(({ worker }) => worker),
    release: eventsOf(history, "release-returned").find(({ worker }) => worker === "W1")?.outcome,
  };
}

/** The steps of a plan are one beat apart, so a few stalls of a quarter of a beat can change their order. */
function disturbanceOf(history: History, beatMs: number): string | undefined {
  const toMs = eventsOf(history, "story-ended")[0]?.atMs ?? Infinity;
  const stall = stallsOf(history).longest({ fromMs: 0, toMs });
  if (stall === undefined || stall.lostMs < beatMs / 4) return undefined;
  return `${stall.process} was stalled for ${Math.round(stall.lostMs)} ms, and a beat has ${beatMs} ms`;
}
