/** The headline figures of the commonest use: one lock at a time, on one master with a replica. */
import { pollUntil } from "../../../harness/execution/infra/poll.ts";
import { median } from "../../../harness/model/quantile.ts";
import {
  askSentinel,
  MASTER_NAME,
  SENTINEL_SPEC,
} from "../../../harness/execution/systems/redis/server/sentinel.ts";
import type { RigNode } from "../../rig/rig.ts";
import type { Bench, OpenOptions, Part } from "../part.ts";
import { compare, inRounds, type Rounds } from "../rounds.ts";
import type { Row } from "../row.ts";
import { DELAYED, RUN_COUNT, summaryOf, withDelay } from "../runs.ts";
import type { SentinelGroup, SubjectName } from "../subject.ts";
import type { Tasks } from "../tasks/task.ts";

const HOST = "127.0.0.1";
const ROUND_COUNT = 15;
/** Long enough for V8 to compile the hot code. Concurrent operations get there sooner. */
const WARM_UP = { concurrency: 4, durationMs: 2000 };

/** How the subjects reach the master. */
interface Route extends OpenOptions {
  readonly name: string;
  /** Sequential operations per round. */
  readonly opCount: number;
}

export const measureWithReplica: Part = async (bench) => {
  const { rig } = bench;
  const master = await rig.add("master", { lines: ["repl-diskless-sync-delay 0"] });
  const { port } = master.server;
  const replica = await rig.add("replica", { lines: [`replicaof ${HOST} ${port}`] });
  const watch = { ...SENTINEL_SPEC, lines: [`sentinel monitor ${MASTER_NAME} ${HOST} ${port} 2`] };
  const sentinels = await Promise.all([1, 2, 3].map((number) => rig.add(`sentinel-${number}`, watch)));
  try {
    await Promise.all(sentinels.map(awaitGroup));
    const measureBoth = async (url: string, suffix: string, opCount: number): Promise<readonly Row[]> => [
      ...(await measureOn({ name: `one master${suffix}`, urls: [url], opCount }, bench)),
      ...(await measureOn(
        { name: `Sentinel${suffix}`, group: groupOf(sentinels, port, url), opCount },
        bench,
      )),
    ];
    const direct = await measureBoth(master.url, "", 500);
    return [
      ...direct,
      ...(await withDelay([master], bench, () => measureBoth(master.proxyUrl, DELAYED, 40))),
    ];
  } finally {
    await Promise.all([master, replica, ...sentinels].map(({ server }) => server.stop()));
  }
};

async function awaitGroup({ server }: RigNode): Promise<void> {
  const isComplete = async (limitMs: number): Promise<true | undefined> =>
    /num-slaves 1 num-other-sentinels 2/.test(await askSentinel(server, "MASTER", limitMs)) || undefined;
  await pollUntil(isComplete, { failure: `${server.name} did not find the replica and its peers` });
}

/** The Sentinels name the master's own port, and the client maps that to the URL. */
function groupOf(sentinels: readonly RigNode[], masterPort: number, url: string): SentinelGroup {
  return {
    sentinels: sentinels.map(({ server }) => ({ host: HOST, port: server.port })),
    name: MASTER_NAME,
    natMap: { [`${HOST}:${masterPort}`]: { host: HOST, port: Number(new URL(url).port) } },
  };
}

/** Compares the coordinator with redlock 5, and with the peer that has the lowest latency. */
async function measureOn(route: Route, bench: Bench): Promise<readonly Row[]> {
  // The benchmark opens redis-kit with a plain client of node-redis.
  const peers = bench.peers.filter((name) => route.group === undefined || name !== "redis-kit");
  const tried = await measureRun(peers, route, bench);
  const latencyOf = (name: SubjectName): number =>
    median((tried.get(name) ?? []).map(({ opP50Ms }) => opP50Ms));
  const fastest = [...tried.keys()].sort((a, b) => latencyOf(a) - latencyOf(b)).slice(0, 1);
  const baselines = [...new Set([...peers.filter((name) => name === "redlock-5"), ...fastest])];
  const rows: Row[] = [];
  for (let run = 0; run < RUN_COUNT && baselines.length > 0; run++) {
    const rounds = await measureRun(["ours", ...baselines], route, bench);
    for (const baseline of baselines) {
      rows.push(
        ...compare(rounds, {
          figure: `${route.name}: sequential p50 ms`,
          baseline,
          pick: (one) => one.opP50Ms,
        }),
        ...compare(rounds, { figure: `${route.name}: CPU us/op`, baseline, pick: (one) => one.cpuPerOpUs }),
      );
    }
  }
  return summaryOf(rows);
}

async function measureRun(
  names: readonly SubjectName[],
  route: Route,
  { open, scale }: Bench,
): Promise<Rounds<Tasks["sequential"]["result"]>> {
  const subjects = await Promise.all(names.map((name) => open(name, route)));
  await inRounds(1, subjects, (one) =>
    one.ask("load", { ...WARM_UP, durationMs: WARM_UP.durationMs * scale }),
  );
  const rounds = await inRounds(Math.ceil(ROUND_COUNT * scale), subjects, (one) =>
    one.ask("sequential", { opCount: route.opCount }),
  );
  for (const subject of subjects) subject.close();
  return rounds;
}
