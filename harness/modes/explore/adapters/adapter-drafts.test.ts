import { describe, expect, test } from "vitest";
import { whyNotOnLocal } from "../../../execution/backends/capabilities.ts";
import { planFromJson } from "../../../model/plan/plan-from-json.ts";
import { hasRivalCallers } from "../../../model/workload/callers.ts";
import { adapterDrafts } from "./adapter-drafts.ts";

const draftsOf = (hello = { extend: true, concurrent: true }, options = {}) =>
  adapterDrafts({
    hello,
    backend: { whyNot: whyNotOnLocal },
    options: {
      seed: "1",
      allow: [],
      faultsMax: Infinity,
      strategy: "exec",
      nodeCount: 5,
      renewal: "reported",
      severalResources: true,
      ...options,
    },
  });

describe("adapterDrafts", () => {
  test("every plan can be stored and replayed, and no rival starts by the clock", () => {
    const { plans, omitted } = draftsOf();
    expect(omitted).toEqual(["simulation-only"]);
    expect(plans.length).toBeGreaterThan(50);
    for (const plan of plans) {
      expect(planFromJson(JSON.parse(JSON.stringify(plan)), plan.variant)).toEqual(plan);
      expect(plan.workers.find(({ id }) => id === "W2")?.startWhen.kind).not.toBe("at");
    }
  });

  test("names each kind of step that it leaves out", () => {
    const { plans, omitted } = draftsOf(
      { extend: false, concurrent: false },
      { severalResources: undefined, faultsMax: 1 },
    );
    expect(omitted).toEqual(["extension", "two-callers", "two-names", "faults-max", "simulation-only"]);
    expect(
      plans.flatMap(({ workers }) => workers).filter((one) => one.extendMs > 0 || hasRivalCallers(one)),
    ).toEqual([]);
    expect(plans.filter(({ faults }) => faults.length > 1)).toEqual([]);
  });
});
