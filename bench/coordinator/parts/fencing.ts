/** A lock with `fencing: true`, against one whose tokens come from `createRedisCounter` on a sixth server. */
import type { Part } from "../part.ts";
import { compare, inRounds } from "../rounds.ts";
import type { Row } from "../row.ts";
import { RUN_COUNT, summaryOf } from "../runs.ts";
import type { SubjectProcess } from "../subject-process.ts";

const ROUND_MS = 200;
/** Long enough for V8 to compile the hot code. */
const WARM_UP_MS = 2000;
const CONCURRENCIES = [1, 64];

export const measureFencing: Part = async ({ rig, open, scale, roundCount }) => {
  const urls = rig.nodes.map(({ url }) => url);
  const counter = await rig.add("fencing-counter", { lines: [] });
  const load = (concurrency: number, durationMs: number) => (subject: SubjectProcess) =>
    subject.ask("load", { concurrency, durationMs: durationMs * scale });
  const rows: Row[] = [];
  for (let run = 0; run < RUN_COUNT; run++) {
    const subjects = await Promise.all([
      open("ours-fenced", { urls }),
      open("ours-counter", { urls: [counter.url, ...urls] }),
    ]);
    await inRounds(1, subjects, load(64, WARM_UP_MS));
    for (const concurrency of CONCURRENCIES) {
      const rounds = await inRounds(roundCount, subjects, load(concurrency, ROUND_MS));
      const figure = `fencing: true at ${concurrency}: ops/s`;
      rows.push(
        ...compare(rounds, {
          figure,
          ours: "ours-fenced",
          baseline: "ours-counter",
          pick: (one) => one.opsPerS,
        }),
      );
    }
    for (const subject of subjects) subject.close();
  }
  await counter.server.stop();
  return summaryOf(rows);
};
