import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { FAULT_CATALOGUE } from "../../harness/model/faults/fault-catalogue.ts";
import { resolvePlan } from "../../harness/model/plan/resolve-plan.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { faultTable } from "../testkit/fault-table.fixture.ts";
import { faultGuide } from "./fault-guide.ts";

const written = readFileSync(new URL("../../docs/reference/faults.md", import.meta.url), "utf8");

describe("docs/reference/faults.md", () => {
  test("is what npm run docs:faults writes", () => {
    expect(written).toBe(faultGuide());
  });

  test("has every field that a scenario sets", () => {
    const plans = SCENARIOS.flatMap((scenario) =>
      scenario.variants.map((variant) => resolvePlan({ scenario, variant, overrides: {}, seed: "1" })),
    );
    for (const { fault } of plans.flatMap(({ faults }) => faults)) {
      const row = new RegExp(`^\\| \`${fault.kind}\`[^|]* \\| [^|]* \\| ([^|]*) \\|`, "m").exec(written)?.[1];
      const names = Object.keys(fault).filter((name) => name !== "kind");
      for (const name of names) expect(row).toMatch(new RegExp(`\`${name}\\??\``));
    }
  });

  test("has every fault", () => {
    for (const kind of Object.keys(FAULT_CATALOGUE)) expect(written).toContain(`\n| \`${kind}\``);
  });

  test("names each fault function of the kit beside its kind", () => {
    const functions = Object.entries(faultTable(1000)).filter(([name]) => !name.includes(" "));
    for (const [name, { faults }] of functions)
      expect(written).toContain(`\`${faults[0]!.fault.kind}\`, \`${name}()\``);
  });
});
