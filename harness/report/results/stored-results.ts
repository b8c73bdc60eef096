/** Reads stored results back, with the verdicts that were recorded. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { REMARK } from "../../verdict/remarks.ts";
import { CALL_SITE } from "../../model/call-site.ts";
import { UsageError } from "../../model/errors.ts";
import { parseHistory } from "../../model/history/jsonl.ts";
import { CHECKER_ID_SCHEMA } from "../../model/plan/define-scenario.ts";
import { planFromJson } from "../../model/plan/plan-from-json.ts";
import { parseInput } from "../../model/schema-errors.ts";
import { SEVERITIES } from "../../model/severity.ts";
import { type Page, type ReportedRun, runsPage } from "../html/page.ts";
import { RUN_FILES } from "../../verdict/run-result.ts";
import { SEVERITY } from "../variants.ts";
import { hasCasesOfOneLock } from "../article/saved-cases.ts";
import { reading, readJson } from "./read-file.ts";
import { casesPage } from "./runs-result.ts";
import { RENEWALS } from "../../model/locks/renewal.ts";

const text = z.string();
const EVIDENCE = z.object({
  code: text.exactOptional(),
  severity: z.enum(SEVERITIES).exactOptional(),
  property: z.enum(["safety", "liveness"]).exactOptional(),
  sentence: text,
  fromMs: z.number(),
  toMs: z
    .number()
    .nullable()
    .transform((ms) => ms ?? Infinity),
  seqs: z.array(z.number()),
});
const VERDICT = z.union([
  z.object({ kind: z.literal("valid") }),
  z.object({ kind: z.literal("invalid"), evidence: z.tuple([EVIDENCE], EVIDENCE) }),
  z.object({ kind: z.enum(["unknown", "not-applicable"]), reason: text }),
]);

const RUN = z.object({
  version: z.literal(1),
  scenario: text,
  variant: text,
  title: text,
  summary: text,
  service: text.exactOptional(),
  backend: text,
  seed: text,
  repetition: z.number(),
  outcome: z.enum(SEVERITY),
  reason: text,
  failOn: z.enum(SEVERITIES).exactOptional(),
  accept: z.array(text).exactOptional(),
  accepted: z.array(text).exactOptional(),
  checkers: z.array(
    z.object({
      checker: CHECKER_ID_SCHEMA,
      expected: z.enum(["valid", "invalid", "any"]),
      verdict: VERDICT,
      met: z.boolean(),
    }),
  ),
  stagings: z.array(text),
  setAside: z
    .array(
      z.object({
        checker: CHECKER_ID_SCHEMA,
        code: text,
        sentence: text,
        seqs: z.array(z.number()),
        worker: text,
        fromMs: z.number(),
        toMs: z.number(),
        because: text,
      }),
    )
    .exactOptional(),
  notes: z.array(text).exactOptional(),
  remarks: z.array(REMARK).exactOptional(),
  lacks: z.literal("deadline").exactOptional(),
  skippedExperiments: z
    .array(z.object({ fault: text, name: text, reason: text, advice: text, command: text.exactOptional() }))
    .exactOptional(),
  renewal: z.enum(RENEWALS).exactOptional(),
  renewalGap: z.object({ ttlMs: z.number(), intervalMs: z.number() }).exactOptional(),
  unrenewedForMs: z.number().exactOptional(),
  consequences: z.record(text, text).exactOptional(),
  callSites: z.array(CALL_SITE).exactOptional(),
  durationMs: z.number(),
  replay: text,
  digest: text.optional(),
});

export type StoredResult = z.infer<typeof RUN>;

export const SUBFOLDER = text.regex(/^(?!\.\.$)[^/\\]+$/, "must name a folder inside the results folder");

const INDEX = z.object({
  version: z.literal(1),
  command: text,
  startedAt: text,
  exitCode: z.number(),
  durationMs: z.number().default(0),
  interrupted: z.boolean().default(false),
  runs: z.array(RUN.extend({ folder: SUBFOLDER })),
  thresholds: z.array(
    z.object({
      name: z.enum(["max-p99-ms", "max-recovery-ms"]),
      limitMs: z.number(),
      worst: z.object({ measuredMs: z.number(), where: text, sampleCount: z.number() }).nullable(),
      outcome: z.enum(["kept", "breached", "unmeasured"]),
    }),
  ),
});

/** @throws UsageError naming the invalid field. */
export function parseResult<Value>(schema: z.ZodType<Value>, json: unknown, file: string): Value {
  return parseInput(schema, json, `The result ${file}`);
}

const isIndex = (json: unknown): boolean => typeof json === "object" && json !== null && "runs" in json;

/** Returns `undefined` if this is not the folder of a run. */
export function readStoredRun(folder: string): ReportedRun | undefined {
  const result = readStoredResult(folder);
  return result && withHistory(result, folder);
}

/** `readStoredRun` without the history. */
export function readStoredResult(folder: string): StoredResult | undefined {
  const file = join(folder, RUN_FILES.result);
  if (!existsSync(file)) return undefined;
  const json = readJson(file);
  return isIndex(json) ? undefined : parseResult(RUN, json, file);
}

/** The page for a folder whose `result.json` is an index or a single run. */
export function readRunsPage(folder: string): Page {
  const file = join(folder, RUN_FILES.result);
  const json = readJson(file);
  if (!isIndex(json)) return runsPage({ runs: [withHistory(parseResult(RUN, json, file), folder)] });
  const report = readStoredIndex(folder, json);
  return hasCasesOfOneLock(report.runs) ? casesPage(report) : runsPage(report);
}

type StoredIndex = Omit<z.infer<typeof INDEX>, "runs"> & {
  readonly runs: readonly (ReportedRun & { readonly folder: string })[];
};

/** Reads the index of a results folder, with the history of each run. */
export function readStoredIndex(
  folder: string,
  json = readJson(join(folder, RUN_FILES.result)),
): StoredIndex {
  const index = parseResult(INDEX, json, join(folder, RUN_FILES.result));
  const runs = index.runs.map((run) => ({
    folder: run.folder,
    ...withHistory(run, join(folder, run.folder)),
  }));
  return { ...index, runs };
}

/** A missing or damaged file costs only this run's timeline. */
function withHistory(result: StoredResult, folder: string): ReportedRun {
  const bare = { ...result, digest: result.digest, plan: undefined, header: undefined, events: [] };
  const [history, schedule] = [join(folder, RUN_FILES.history), join(folder, RUN_FILES.schedule)];
  if (!existsSync(history))
    return result.checkers.length === 0 ? bare : { ...bare, notice: `No timeline: ${history} is missing.` };
  const parsed = orProblem(() => parseHistory(reading(history, () => readFileSync(history, "utf8").trim())));
  if (typeof parsed === "string") return { ...bare, notice: `No timeline: ${parsed}` };
  if (parsed.kind === "refused")
    return { ...bare, notice: `No timeline: ${history}, line ${parsed.line}: ${parsed.problem}.` };
  const plan = existsSync(schedule) ? orProblem(() => planFromJson(readJson(schedule), schedule)) : undefined;
  const run = { ...bare, ...parsed.history };
  return typeof plan === "string"
    ? { ...run, notice: `Faults are shown without details: ${plan}` }
    : { ...run, plan };
}

/** Returns the value, or the reason why it cannot be read. */
export function orProblem<Value>(read: () => Value): Value | string {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof UsageError)) throw cause;
    return cause.message;
  }
}
