import { describe, expect, test } from "vitest";
import type { Fault } from "../../model/faults/fault.ts";
import { at, planWorker } from "../../model/plan/builders.ts";
import { DEFAULT_SETTINGS } from "../../model/plan/lab-settings.ts";
import { resolvePlan } from "../../model/plan/resolve-plan.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { whyNotOnExternal } from "./capabilities.ts";

const variant = { name: "plain", summary: "p", expect: {} };
const PLAN: RunPlan = resolvePlan({
  scenario: {
    id: "T01",
    title: "t",
    summary: "t",
    variants: [variant],
    story: (settings) => ({
      workers: [planWorker("W1", settings, { startWhen: at(0) })],
      faults: [],
      staging: [],
      limitMs: 1000,
      demands: { contention: false, events: [] },
    }),
  },
  variant,
  overrides: {},
  seed: "1",
});
const whyNot = (...faults: readonly Fault[]): string | undefined =>
  whyNotOnExternal({ ...PLAN, faults: faults.map((fault, id) => ({ id: `f${id}`, when: at(0), fault })) });

describe("whyNotOnExternal", () => {
  test("allows faults on links, workers and single keys", () => {
    expect(
      whyNot(
        { kind: "cut-link", workers: ["W1"], nodes: ["A"], how: "lose" },
        { kind: "pause-worker", worker: "W1", forMs: 10 },
        { kind: "stall-node", node: "A", forMs: 10 },
        { kind: "delete-key", node: "A", resource: "orders" },
      ),
    ).toBeUndefined();
  });

  test("refuses faults on servers, and faults that no real server supports", () => {
    expect(whyNot({ kind: "crash-node", node: "A" }, { kind: "exchange-node", node: "B" })).toMatch(
      /crash-node and exchange-node, .*stop or start external/,
    );
    expect(whyNot({ kind: "flush-node", node: "A" })).toContain("other users");
    expect(whyNot({ kind: "jump-clock", node: "A", byMs: 9 })).toContain("without the clock shim");
    expect(whyNot({ kind: "fail-over", node: "A" })).toContain("replicas");
  });

  test("refuses faults on ACL permissions", () => {
    const settings = { ...DEFAULT_SETTINGS, endsConnections: false };
    expect(whyNotOnExternal({ ...PLAN, settings })).toContain("nodes that deny CLIENT KILL");
  });
});
