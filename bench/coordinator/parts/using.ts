/** The headline figures of `using`, against peers that renew and against our own acquire and release. */
import { pollUntil } from "../../../harness/execution/infra/poll.ts";
import { askRedis } from "../../../harness/execution/infra/resp/ask-redis.ts";
import { wordsOf } from "../../../harness/execution/systems/redis/server/sentinel.ts";
import type { Bench, Part } from "../part.ts";
import { compare, inRounds, type Rounds } from "../rounds.ts";
import type { Row } from "../row.ts";
import { RUN_COUNT, summaryOf } from "../runs.ts";
import type { SubjectName } from "../subject.ts";
import type { SubjectProcess } from "../subject-process.ts";
import type { LoadResult } from "../tasks/task.ts";
import { bestPeerOf } from "./load.ts";

const ROUND_MS = 200;
/** Long enough for V8 to compile the hot code. Concurrent operations get there sooner. */
const WARM_UP = { concurrency: 64, durationMs: 2000 };
/** The coordinator once more, in a process that calls `acquire` and `release`. */
const OWN_BASELINE = "ours-acquire";

interface Setting {
  readonly name: string;
  readonly urls: readonly string[];
  readonly concurrency: number;
}

export const measureUsingOnFive: Part = (bench) =>
  measureIn({ name: "using at 64", urls: bench.rig.nodes.map(({ url }) => url), concurrency: 64 }, bench);

export const measureUsingOnOne: Part = (bench) =>
  measureOnOne({ name: "using on one master", concurrency: 1 }, bench);

export const measureUsingLoadOnOne: Part = (bench) =>
  measureOnOne({ name: "using at 64 on one master", concurrency: 64 }, bench);

async function measureOnOne(load: Omit<Setting, "urls">, bench: Bench): Promise<readonly Row[]> {
  const { rig } = bench;
  const master = await rig.add(`using-master-${load.concurrency}`, { lines: ["repl-diskless-sync-delay 0"] });
  const { port } = master.server;
  const replica = await rig.add(`using-replica-${load.concurrency}`, {
    lines: [`replicaof 127.0.0.1 ${port}`],
  });
  try {
    const hasReplica = async (limitMs: number): Promise<true | undefined> =>
      wordsOf(await askRedis(port, ["INFO", "replication"], { limitMs })).includes("state=online") ||
      undefined;
    await pollUntil(hasReplica, { failure: "the replica did not reach its master" });
    return await measureIn({ ...load, urls: [master.url] }, bench);
  } finally {
    await Promise.all([master, replica].map(({ server }) => server.stop()));
  }
}

async function measureIn(setting: Setting, bench: Bench): Promise<readonly Row[]> {
  const renewing = bench.peers.filter((name) => name !== "redlock-4");
  const fastest = bestPeerOf(await measureRun(renewing, setting, bench), renewing);
  const peers = renewing.filter((name) => name === "redlock-5" || name === fastest);
  const baselines = [OWN_BASELINE, ...peers] as const;
  const rows: Row[] = [];
  for (let run = 0; run < RUN_COUNT; run++) {
    const rounds = await measureRun(["ours", ...baselines], setting, bench);
    for (const baseline of baselines) {
      rows.push(
        ...compare(rounds, { figure: `${setting.name}: ops/s`, baseline, pick: (one) => one.opsPerS }),
        ...compare(rounds, { figure: `${setting.name}: CPU us/op`, baseline, pick: (one) => one.cpuPerOpUs }),
      );
    }
  }
  return summaryOf(rows);
}

async function measureRun(
  names: readonly SubjectName[],
  { urls, concurrency }: Setting,
  { open, scale, roundCount }: Bench,
): Promise<Rounds<LoadResult>> {
  const subjects = await Promise.all(names.map((name) => open(name, { urls })));
  const measure = (load: typeof WARM_UP) => (one: SubjectProcess) =>
    one.ask("load", { ...load, durationMs: load.durationMs * scale, isUsing: one.name !== OWN_BASELINE });
  await inRounds(1, subjects, measure(WARM_UP));
  const rounds = await inRounds(roundCount, subjects, measure({ concurrency, durationMs: ROUND_MS }));
  for (const subject of subjects) subject.close();
  return rounds;
}
