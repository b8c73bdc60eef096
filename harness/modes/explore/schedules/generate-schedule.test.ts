import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { FAULT_CATALOGUE } from "../../../model/faults/fault-catalogue.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { planFromJson } from "../../../model/plan/plan-from-json.ts";
import { longestLifetimeMs } from "../../../model/plan/run-plan.ts";
import { unreachableNames } from "../../../model/plan/validate-plan.ts";
import { type Allowance, ALLOWANCE_NAMES } from "../../../model/plan/allowance.ts";
import { firstOutside } from "../../../model/plan/envelope.ts";
import { type GeneratorOptions, generateSchedule, PROBE } from "./generate-schedule.ts";

const GENERATOR: GeneratorOptions = { seed: "1", allow: [], faultsMax: 6, strategy: "redlock" };
const index = fc.nat({ max: 999_999_999 });
/** As the command line takes them. */
const seed = fc.stringMatching(/^[\w.-]{1,64}$/);
const allow = fc.subarray([...ALLOWANCE_NAMES]);

describe("generateSchedule", () => {
  test.prop([index, seed, allow])(
    "depends only on the seed, the index and the lifted assumptions",
    (at, own, lifted) => {
      const options = { ...GENERATOR, seed: own, allow: lifted };
      const first = JSON.stringify(generateSchedule(at, options));
      generateSchedule(at + 1, options);

      expect(JSON.stringify(generateSchedule(at, options))).toBe(first);
    },
  );

  test.prop([index, seed, allow])("breaks only the lifted assumptions", (at, own, lifted) => {
    const plan = generateSchedule(at, { ...GENERATOR, seed: own, allow: lifted });

    expect(firstOutside(plan, lifted)).toBeUndefined();
  });

  test.prop([index, seed, allow, fc.integer({ min: 0, max: 20 })])(
    "matches the file format and respects the fault limit",
    (at, own, lifted, faultsMax) => {
      const plan = generateSchedule(at, { ...GENERATOR, seed: own, allow: lifted, faultsMax });

      expect(planFromJson(JSON.parse(JSON.stringify(plan)), "drawn")).toEqual(plan);
      expect(unreachableNames(plan)).toEqual([]);
      expect(plan.faults.length).toBeLessThanOrEqual(faultsMax);
    },
  );

  test.prop([index])("ends with a probe acquire after every lock has expired", (at) => {
    const plan = generateSchedule(at, GENERATOR);
    const probe = plan.workers.at(-1);

    expect(probe).toMatchObject({ id: PROBE, startWhen: { kind: "at" } });
    expect(probe?.waitMs).toBeGreaterThan(longestLifetimeMs(plan));
    expect(plan.workers.filter(({ id }) => id === PROBE)).toHaveLength(1);
  });

  test("schedule names stay short, however many assumptions are lifted", () => {
    const variant = (lifted: readonly Allowance[]): string =>
      generateSchedule(0, { ...GENERATOR, allow: lifted }).variant;

    expect(variant([])).toBe("envelope");
    expect(variant(["drift", "suspend"])).toBe("drift-suspend");
    expect(variant(ALLOWANCE_NAMES)).toBe("10-assumptions-lifted");
  });

  test("generates every allowed fault, and quorums above the majority", { tags: "extended" }, () => {
    const plans = Array.from({ length: 2000 }, (_, at) => generateSchedule(at, GENERATOR));
    const generated = new Set(plans.flatMap(({ faults }) => faults.map(({ fault }) => fault.kind)));
    const absent = Object.keys(FAULT_CATALOGUE).filter((kind) => !new Set<string>(generated).has(kind));
    const extraVotes = plans.map(({ settings }) => settings.quorum - majorityOf(settings.nodeCount));

    // These need a lifted assumption, fencing tokens or the coordinator.
    expect(absent).toEqual([
      "suspend-worker",
      "evict-key",
      "delete-key",
      "back-up-node",
      "configure-node",
      "hold-sentinels",
      "redirect-address",
      "rewind-counter",
    ]);
    expect(new Set(extraVotes)).toEqual(new Set([0, 1, 2, 3]));
    expect(new Set(plans.map(({ nodes }) => nodes.length))).toEqual(new Set([1, 2, 3, 4, 5, 6, 7]));
  });

  test.prop([index, fc.integer({ min: 1, max: 7 })])("keeps to a chosen number of nodes", (at, nodeCount) => {
    const plan = generateSchedule(at, { ...GENERATOR, strategy: "coordinator", nodeCount });

    expect(planFromJson(JSON.parse(JSON.stringify(plan)), "drawn").nodes).toHaveLength(nodeCount);
  });

  test("consecutive schedules use different fault kinds (swarm testing)", () => {
    const kinds = Array.from({ length: 60 }, (_, at) =>
      [...new Set(generateSchedule(at, GENERATOR).faults.map(({ fault }) => fault.kind))].toSorted().join(),
    );

    expect(new Set(kinds).size).toBeGreaterThan(30);
  });
});
