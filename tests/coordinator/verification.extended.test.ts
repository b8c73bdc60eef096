/** The model of the restart guard, with a smaller bound than `npm run verify`, and its agreement with the code. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import { expect, test } from "vitest";
import { ACQUIRE, MASTER, serverOf, TestNode } from "../../src/core/guard/gate.fixture.ts";
import { admissionOf } from "../../src/core/guard/guard-admission.ts";
import { membershipOf, recordText } from "../../src/core/guard/guard-record.ts";
import { repairOf } from "../../src/core/configuration/guard-repair.ts";
import { verdictFrom } from "../../src/core/configuration/guard-survey.ts";
import type { GuardTerms, GuardVerdict } from "../../src/ports/command.ts";
import type { GuardState } from "../../src/ports/node.ts";
import { optionalProgram } from "../servers/other-servers.ts";
import { releaseTest } from "../sample.ts";

async function verify(option: string): Promise<string> {
  optionalProgram("spin");
  const runner = join(import.meta.dirname, "..", "..", "verification", "verify.js");
  const { stdout } = await promisify(execFile)(process.execPath, [runner, option], { maxBuffer: 2 ** 27 });
  return stdout;
}

releaseTest(
  "Spin verifies every scenario with one fault, and catches every missing rule and planted error",
  async () => {
    const output = await verify("--small");

    expect(output.match(/^ok .*verified, \d+ states$/gm)).toHaveLength(10);
    expect(output.match(/^ok .*with the error.*: a counterexample/gm)).toHaveLength(9);
  },
);

/** A line that decisions.pml prints. Times are in ticks. */
type Row = Readonly<Record<RowNumber, number>> & {
  readonly of: "terms" | "survey" | "admission" | "repair";
  readonly nodes: readonly ModelNode[];
  readonly verdict: GuardVerdict["kind"] | "0";
  readonly kind: string;
};
type RowNumber =
  | ("terms" | "deployment" | "list" | "size" | "ttl" | "isComplete" | "verdictTtl" | "pause" | "length")
  | ("durable" | "lost" | "promoted" | "idle" | "isMinority" | "quarantine" | "wait");
type ModelNode = readonly [
  guard: number,
  current: number,
  kept: number,
  target: number,
  quarantine: number,
  marked: number,
  wait: number,
];

const TICK_MS = 1000;
const RUN_ID = "running";
/** The model's configurations, by their numbers. */
const configurations = new Map<number, GuardTerms & { readonly size: number }>();

function clientOf({ terms, deployment }: Row): GuardTerms & { readonly size: number } {
  const found = configurations.get(terms);
  if (found === undefined) throw new Error(`the model has no configuration ${String(terms)}`);
  return deployment === 0 ? found : { ...found, otherLifetimeMs: (deployment === 1 ? 2 : 1) * TICK_MS };
}

function stateOf([guard, current, kept, target, quarantine, marked, wait]: ModelNode): GuardState {
  const terms = configurations.get(guard);
  const record = { runId: current ? RUN_ID : "earlier", durability: kept ? "durable" : "volatile" } as const;
  return {
    guard: terms === undefined ? null : recordText({ ...record, terms }),
    runId: RUN_ID,
    targetsMs: target ? [2 * TICK_MS] : [],
    quarantineMs: quarantine * TICK_MS,
    isReconfigured: marked === 1,
    waitMs: wait * TICK_MS,
  };
}

/** The decision of the code, then that of the model. */
type Decisions = readonly [code: unknown, model: unknown];

function surveyed(row: Row): Decisions {
  const terms = clientOf(row);
  const answers = row.nodes.map((node) => ({ kind: "read", ...stateOf(node) }) as const);
  const length = row.isComplete ? terms.size - answers.length : 0;
  const failures = Array.from({ length }, () => ({ kind: "unknown", cause: "silent" }) as const);
  const verdict = verdictFrom([...answers, ...failures], terms.size, terms);
  return [
    [verdict?.kind ?? "0", verdict && "longestLifetimeMs" in verdict && verdict.longestLifetimeMs],
    [
      row.kind,
      row.kind === "0" ? undefined : ["majority", "unopposed"].includes(row.kind) && row.ttl * TICK_MS,
    ],
  ];
}

function verdictOf({ verdict: kind, verdictTtl, pause }: Row): GuardVerdict | undefined {
  if (kind === "0") return undefined;
  if (kind === "undecided") return { kind };
  if (kind === "opposed") return { kind, guard: "another" };
  return { kind, longestLifetimeMs: verdictTtl * TICK_MS, quarantineMs: pause * TICK_MS };
}

/** The quarantine that the gate asks for after a promotion. */
function promotionMs(terms: GuardTerms): unknown {
  const replication = { ...MASTER, promotedFrom: { id: "earlier", offset: 0 } };
  const vote = new TestNode().vote({ ...ACQUIRE, guard: terms }, serverOf(RUN_ID, { replication }));
  return vote !== undefined && "leftMs" in vote && vote.leftMs;
}

function admitted(row: Row): Decisions {
  const candidate = {
    guard: row.nodes.map((node) => stateOf(node).guard).join(""),
    runId: RUN_ID,
    durability: row.durable ? "durable" : "volatile",
    hasLostKeys: row.lost === 1,
    isPromoted: row.promoted === 1,
    isIdle: row.idle === 1,
    terms: clientOf(row),
  } as const;
  const admission = admissionOf(candidate, verdictOf(row));
  const names: Readonly<Record<string, string>> = { survey: "surveyed", quarantine: "quarantined" };
  const kind = "isForced" in admission && admission.isForced ? "forced" : admission.kind;
  const lengthMs =
    kind === "promotion"
      ? promotionMs(candidate.terms)
      : "quarantineMs" in admission && admission.quarantineMs;
  return [
    [names[kind] ?? kind, "longestLifetimeMs" in admission && admission.longestLifetimeMs, lengthMs],
    [
      row.kind,
      ["adopt", "quarantined", "forced"].includes(row.kind) && row.ttl * TICK_MS,
      ["promotion", "quarantined", "forced"].includes(row.kind) && row.length * TICK_MS,
    ],
  ];
}

function repaired(row: Row): Decisions {
  const { isMinority, quarantineMs, waitMs } = repairOf(
    row.nodes.map(stateOf),
    row.nodes.length,
    clientOf(row),
  );
  return [
    [isMinority, quarantineMs, waitMs],
    [row.isMinority === 1, row.quarantine * TICK_MS, row.wait * TICK_MS],
  ];
}

test("the model and the code take the same survey, admission and repair decisions for all small inputs", async () => {
  const lines = (await verify("--decisions")).split("\n").filter((line) => line.startsWith("{"));
  const rows = lines.map((line) => JSON.parse(line) as Row);
  for (const { terms, list, size, ttl } of rows.filter(({ of }) => of === "terms")) {
    const names = Array.from({ length: size }, (_, index) => `${String(list)}-${String(index)}`);
    configurations.set(terms, { membership: membershipOf(names), longestLifetimeMs: ttl * TICK_MS, size });
  }

  for (const [of, decide] of Object.entries({ survey: surveyed, admission: admitted, repair: repaired })) {
    const inputs = rows.filter((row) => row.of === of);
    const differing = inputs.filter((row) => !isDeepStrictEqual(...decide(row)));

    expect(inputs.length).toBeGreaterThan(30_000);
    expect(inputs.some((row) => clientOf(row).size === 5)).toBe(true);
    expect(
      differing.slice(0, 3).map((row) => `${JSON.stringify(row)}: ${JSON.stringify(decide(row))}`),
    ).toEqual([]);
  }
}, 240_000);
