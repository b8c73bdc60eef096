/**
 * `npm run bench`: the coordinator beside the floor that ioredis gives and beside other lock libraries, on five
 * redis-servers of its own.
 */
import { writeFileSync } from "node:fs";
import { constants } from "node:os";
import { InfrastructureError, UsageError } from "../../harness/model/errors.ts";
import { type BenchPlan, planFrom } from "./arguments.ts";
import type { Part } from "./part.ts";
import { measureContention } from "./parts/contention.ts";
import { measureFaults } from "./parts/faults.ts";
import { measureFencing } from "./parts/fencing.ts";
import { measureHeadline } from "./parts/headline.ts";
import { measureIdle } from "./parts/idle.ts";
import { measureImport } from "./parts/import-time.ts";
import { measureLoad } from "./parts/load.ts";
import { measureMajority } from "./parts/majority.ts";
import { measureMemory } from "./parts/memory.ts";
import { measureOpenLoop } from "./parts/open-loop.ts";
import { measureRenewal } from "./parts/renewal.ts";
import { measureWithReplica } from "./parts/replica.ts";
import { measureUsingLoadOnOne, measureUsingOnFive, measureUsingOnOne } from "./parts/using.ts";
import { installPeers } from "./peers/install-peers.ts";
import { type AnyRow, tableOf } from "./row.ts";
import { runParts } from "./run-parts.ts";
import { PEER_NAMES } from "./subject.ts";

/** A long part has sections, named `part: section`. Each is printed as soon as it is measured. */
const PARTS: ReadonlyMap<string, Part> = new Map([
  ["headline: using on five masters", measureUsingOnFive],
  ["headline: using on one master", measureUsingOnOne],
  ["headline: using at 64 on one master", measureUsingLoadOnOne],
  ["headline: acquire on five masters", measureHeadline],
  ["headline: acquire on one master", measureWithReplica],
  ["fencing", measureFencing],
  ["idle", measureIdle],
  ["load", measureLoad],
  ["open-loop", measureOpenLoop],
  ["contention", measureContention],
  ["faults", measureFaults],
  ["majority", measureMajority],
  ["renewal", measureRenewal],
  ["memory", measureMemory],
  ["import", measureImport],
]);
const LEGEND = `ours: the default configuration (restart guard on), unless the row says "guard off"
ours-acquire: our acquire and release, as the baseline of our using
raw: plain ioredis; raw-corked: one socket write per tick; raw-batched: one script call per tick
op: one acquire and one release on five nodes; "at 64": with 64 concurrent ops

`;
const EXIT_USAGE = 64;
const EXIT_INFRASTRUCTURE = 70;
/** What shells add to the number of the signal that ended a program. */
const EXIT_SIGNALLED = 128;
const SIGNALS = ["SIGINT", "SIGTERM"] as const;

process.exitCode = await main();

async function main(): Promise<number> {
  try {
    const plan = planFrom(process.argv.slice(2), [...new Set([...PARTS.keys()].map(partOf))]);
    if (!("help" in plan)) return await measure(plan);
    process.stdout.write(plan.help);
    return 0;
  } catch (error) {
    if (!(error instanceof UsageError) && !(error instanceof InfrastructureError)) throw error;
    process.stderr.write(`bench: ${error.message}\n`);
    return error instanceof UsageError ? EXIT_USAGE : EXIT_INFRASTRUCTURE;
  }
}

function partOf(section: string): string {
  return section.replace(/:.*/, "");
}

async function measure(plan: BenchPlan): Promise<number> {
  let exitCode = 0;
  const ending = new AbortController();
  for (const name of SIGNALS) {
    process.on(name, () => {
      if (exitCode === 0) process.stderr.write(`bench: stopping (${name})\n`);
      exitCode ||= EXIT_SIGNALLED + constants.signals[name];
      ending.abort();
    });
  }
  const rows: AnyRow[] = [];
  const onRows = (part: string, measured: readonly AnyRow[]): void => {
    if (measured.length === 0) return;
    rows.push(...measured);
    process.stdout.write(`${part}\n${tableOf(measured)}\n`);
  };
  const peersFolder = plan.wantsPeers ? await peersFolderOr(onRows, ending.signal) : undefined;
  process.stdout.write(LEGEND);
  await runParts({
    parts: new Map(plan.parts.flatMap((name) => [...PARTS].filter(([known]) => partOf(known) === name))),
    isShort: plan.isShort,
    peersFolder,
    signal: ending.signal,
    onRows,
  });
  const isPartial = ending.signal.aborted;
  if (plan.jsonPath !== undefined) write(plan.jsonPath, rows, isPartial);
  return exitCode;
}

/** Without the others there are still the floors. */
async function peersFolderOr(
  onRows: (part: string, rows: readonly AnyRow[]) => void,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    return await installPeers(signal);
  } catch (error) {
    if (!(error instanceof InfrastructureError)) throw error;
    if (signal.aborted) return undefined;
    process.stderr.write(`bench: ${error.message}\n`);
    const failure = "it cannot be installed";
    onRows(
      "peers",
      PEER_NAMES.map((subject) => ({ figure: "install", subject, failure })),
    );
    return undefined;
  }
}

function write(path: string, rows: readonly AnyRow[], isPartial: boolean): void {
  writeFileSync(path, `${JSON.stringify({ isPartial, rows }, undefined, 2)}\n`);
}
