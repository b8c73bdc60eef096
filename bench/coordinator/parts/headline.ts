/** The headline figures of acquire and release on five masters: five runs in fresh processes, directly and with network delay. */
import type { Bench, Part } from "../part.ts";
import { compare, inRounds } from "../rounds.ts";
import type { AnyRow, Row } from "../row.ts";
import type { SubjectName } from "../subject.ts";
import type { SubjectProcess } from "../subject-process.ts";
import { DELAYED, RUN_COUNT, summaryOf, withDelay } from "../runs.ts";
import { bestPeerOf } from "./load.ts";

const CONCURRENCY = 64;
const ROUND_MS = 300;
/** Long enough for V8 to compile the hot code. */
const WARM_UP_MS = 2000;
const SEQUENTIAL_ROUND_COUNT = 15;

/** How the subjects reach the servers. */
interface Network {
  readonly suffix: string;
  readonly urls: readonly string[];
  /** Sequential operations per round. */
  readonly opCount: number;
}

export const measureHeadline: Part = async (bench) => {
  const { nodes } = bench.rig;
  const direct = await measureOn({ suffix: "", urls: nodes.map(({ url }) => url), opCount: 150 }, bench);
  const urls = nodes.map(({ proxyUrl }) => proxyUrl);
  const delayed = await withDelay(nodes, bench, () =>
    measureOn({ suffix: DELAYED, urls, opCount: 30 }, bench),
  );
  return [...direct, ...delayed];
};

async function measureOn(network: Network, bench: Bench): Promise<readonly AnyRow[]> {
  const peer = await withSubjects(bench.peers, { network, bench }, async (peers) =>
    bestPeerOf(await inRounds(2, peers, loadFor(ROUND_MS * bench.scale)), bench.peers),
  );
  const rows: Row[] = [];
  for (let run = 0; run < RUN_COUNT; run++) {
    const names = ["ours", "raw", ...(peer === undefined ? [] : [peer])] as const;
    rows.push(...(await withSubjects(names, { network, bench }, (all) => measureRun(all, network, bench))));
  }
  return summaryOf(rows);
}

/** Opens and warms up the subjects, and closes them afterwards. */
async function withSubjects<Result>(
  names: readonly SubjectName[],
  { network: { urls }, bench }: { readonly network: Network; readonly bench: Bench },
  measure: (subjects: readonly SubjectProcess[]) => Promise<Result>,
): Promise<Result> {
  const subjects = await Promise.all(names.map((name) => bench.open(name, { urls })));
  await inRounds(1, subjects, loadFor(WARM_UP_MS * bench.scale));
  const result = await measure(subjects);
  for (const subject of subjects) subject.close();
  return result;
}

/** Without a peer, throughput is compared with raw ioredis. */
async function measureRun(
  subjects: readonly SubjectProcess[],
  { suffix, opCount }: Network,
  { scale, roundCount }: Bench,
): Promise<readonly Row[]> {
  const baseline = subjects.at(-1)?.name ?? "raw";
  const against = (other: SubjectName) => subjects.filter(({ name }) => name === "ours" || name === other);
  const load = await inRounds(roundCount, against(baseline), loadFor(ROUND_MS * scale));
  const sequential = await inRounds(Math.ceil(SEQUENTIAL_ROUND_COUNT * scale), against("raw"), (subject) =>
    subject.ask("sequential", { opCount }),
  );
  return [
    ...compare(load, {
      figure: `ops/s at ${CONCURRENCY}${suffix}`,
      baseline,
      pick: ({ opsPerS }) => opsPerS,
    }),
    ...compare(load, {
      figure: `CPU us/op at ${CONCURRENCY}${suffix}`,
      baseline,
      pick: ({ cpuPerOpUs }) => cpuPerOpUs,
    }),
    ...compare(sequential, {
      figure: `sequential p50 ms${suffix}`,
      baseline: "raw",
      pick: ({ opP50Ms }) => opP50Ms,
    }),
  ];
}

function loadFor(durationMs: number) {
  return (subject: SubjectProcess) => subject.ask("load", { concurrency: CONCURRENCY, durationMs });
}
