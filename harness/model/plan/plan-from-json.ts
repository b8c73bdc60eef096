/**
 * A plan that comes from a file: nothing about it is certain. Fields that older files do not have get what they
 * meant then.
 */
import { z } from "zod";
import { UsageError } from "../errors.ts";
import { parseInput } from "../schema-errors.ts";
import { systemField } from "../system-name.ts";
import { withCurrentUsage } from "./former-usage.ts";
import { DEFAULT_SETTINGS, nodeNames } from "./lab-settings.ts";
import { slug } from "./plan-schema.ts";
import { GROUP_KINDS, type RunPlan } from "./run-plan.ts";
import { PARTIAL_SETTINGS_SCHEMA } from "./settings-schema.ts";
import { checkSettings, validateClientUsage, validateTimeline } from "./validate-plan.ts";
import { withoutAbsent } from "../without-absent.ts";

/** The longest seed of the command line, and which of its schedules it is. */
export const SEED_FORM = /^[\w./-]{1,80}$/;

const FRAME_SCHEMA = z.looseObject({
  version: z.literal(1, { error: "this version reads schedules of version 1" }),
  scenario: slug,
  variant: slug,
  seed: z.string().regex(SEED_FORM, { error: "expected letters, digits, dots, dashes, slashes" }),
  nodes: z.array(z.string()),
  system: slug.optional(),
  topology: z.enum(GROUP_KINDS).optional(),
  strategy: z.string().min(1).default("redlock"),
  asProcedures: z.literal(true).optional(),
  settings: PARTIAL_SETTINGS_SCHEMA,
});

/**
 * @param source the file name, for messages.
 * @throws UsageError naming the first problem.
 */
export function planFromJson(json: unknown, source: string): RunPlan {
  const data = parseInput(FRAME_SCHEMA, json, `${source} is not a valid schedule`);
  const { version, scenario, variant, seed, nodes, system, strategy, settings: given, ...rest } = data;
  const { topology, asProcedures, ...unchecked } = rest;
  const settings = { ...DEFAULT_SETTINGS, ...withoutAbsent(given) };
  return atSource(source, () => {
    checkSettings(settings);
    const expected = nodeNames(settings.nodeCount);
    if (nodes.join() !== expected.join()) {
      throw new UsageError(
        `its nodes are ${nodes.join(", ")}, but its settings have ${expected.join(", ")}.`,
      );
    }
    const workers = withCurrentUsage(unchecked["workers"], settings);
    // The timeline's schema rejects unknown and missing fields.
    const timeline = validateTimeline({ ...unchecked, workers }, scenario, { ...settings, system, topology });
    return validateClientUsage({
      ...timeline,
      version,
      scenario,
      variant,
      seed,
      nodes,
      strategy,
      settings,
      ...systemField(system),
      ...(topology !== undefined && { topology }),
      ...(asProcedures && { asProcedures }),
    });
  });
}

function atSource<Result>(source: string, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    if (cause instanceof UsageError) throw new UsageError(`${source}: ${cause.message}`, { cause });
    throw cause;
  }
}
