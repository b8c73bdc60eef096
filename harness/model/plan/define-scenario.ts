/** Validates built-in and user-defined scenarios. */
import { z } from "zod";
import { CHECKER_NAMES, type CheckerId, isCheckerId } from "../checker-name.ts";
import { UsageError } from "../errors.ts";
import { parseInput } from "../schema-errors.ts";
import { slug } from "./plan-schema.ts";
import type { Scenario } from "./scenario.ts";
import { PARTIAL_SETTINGS_SCHEMA } from "./settings-schema.ts";
import { firstRepeated } from "./validate-plan.ts";

const text = z.string().min(1);
const timelineBuilder = z.custom((value) => typeof value === "function", {
  error: "expected a function of the settings",
});
const kebab = z
  .string()
  .max(60)
  .regex(/^[a-z0-9]+(-[a-z0-9]+)*$/, { error: "expected lower-case letters, digits and single dashes" });

export const CHECKER_ID_SCHEMA = z.custom<CheckerId>(
  (name) => typeof name === "string" && isCheckerId(name),
  {
    error: `expected one of ${CHECKER_NAMES.join(", ")}`,
  },
);

const expect = z.partialRecord(CHECKER_ID_SCHEMA, z.enum(["valid", "invalid", "any"]));

/** A user who writes `nodes` for `nodeCount` cannot guess the right name, so the error lists the names. */
function namingFields<Shape extends z.ZodRawShape>(shape: Shape): z.ZodObject<Shape, z.core.$strict> {
  const error = (issue: z.core.$ZodRawIssue): string | undefined =>
    issue.code === "unrecognized_keys"
      ? `there is no field called ${issue.keys.join(" or ")}; the fields are ${Object.keys(shape).join(", ")}`
      : undefined;
  return z.strictObject(shape, { error });
}

const settings = namingFields(PARTIAL_SETTINGS_SCHEMA.omit({ quarantineMs: true }).shape);

const SCENARIO_SCHEMA = namingFields({
  id: slug,
  title: text,
  summary: text,
  system: kebab.optional(),
  aliases: z.array(z.strictObject({ name: kebab, source: text })).optional(),
  settings: settings.optional(),
  realSettings: settings.optional(),
  story: timelineBuilder,
  unfit: z
    .custom((value) => typeof value === "function", {
      error: "expected a function of the settings and the variant",
    })
    .optional(),
  variants: z
    .array(
      namingFields({
        name: kebab,
        summary: text,
        settings: settings.optional(),
        strategy: text.optional(),
        story: timelineBuilder.optional(),
        realStory: timelineBuilder.optional(),
        expect,
        foreign: z
          .union([
            text,
            z.strictObject({ summary: text, settings, story: timelineBuilder, expect }).partial(),
          ])
          .optional(),
      }),
    )
    .min(1, { error: "at least one variant is needed" }),
});

/**
 * Validates a scenario and returns it unchanged. Its timeline depends on the settings and is validated later.
 * @throws UsageError naming the first problem.
 * @example
 * export const scenario = defineScenario({
 *   id: "slow-job",
 *   title: "A job outlives its lock",
 *   summary: "W1 works for two TTLs without extending.",
 *   story: (settings) => ({
 *     workers: [
 *       planWorker("W1", settings, { startWhen: at(0), workMs: 2 * settings.ttlMs }),
 *       planWorker("W2", settings, { startWhen: at(100), waitMs: 2 * settings.ttlMs }),
 *     ],
 *     faults: [],
 *     limitMs: 6 * settings.ttlMs,
 *   }),
 *   variants: [{ name: "plain", summary: "W1 writes late.", expect: { actual: "invalid", stale: "invalid" } }],
 * });
 */
export function defineScenario(definition: Scenario): Scenario {
  parseInput(SCENARIO_SCHEMA, definition, subjectOf(definition));

  const repeated = firstRepeated(definition.variants.map(({ name }) => name));
  if (repeated !== undefined) {
    throw new UsageError(`Scenario ${definition.id}: two variants are called ${repeated}.`);
  }
  return definition;
}

function subjectOf(definition: unknown): string {
  const { success, data } = z.object({ id: slug }).safeParse(definition);
  return success ? `Scenario ${data.id}` : "The scenario";
}
