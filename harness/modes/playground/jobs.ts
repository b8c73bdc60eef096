/**
 * Start here to read `modes/playground`, which runs the lab in a browser. serve.ts delivers one page, and all later work
 * happens in its Web Worker. A *job* is one piece of that work: to simulate a plan, or to check files that were dropped.
 *
 * For example, a visitor makes the pause longer than the TTL. route.ts keeps that setting in the URL, and controls.ts
 * turns it into a plan. A job simulates and judges the plan, and the page draws the two holders on its timeline.
 */
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import { messageOf, UsageError } from "../../model/errors.ts";
import { historyDigest } from "../../model/history/digest.ts";
import { formatHistory } from "../../model/history/jsonl.ts";
import { LogFile } from "../logs/reading/log-file.ts";
import { readLog } from "../logs/history/read-log.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { type RunView, runViewOf } from "../../report/html/run-view.ts";
import { RUN_FILES } from "../../verdict/run-result.ts";
import { checkLog } from "../logs/check-log.ts";
import { resultFromHistory } from "../../verdict/check-run.ts";
import type { Experiment } from "./controls.ts";

export type Job = Experiment | { readonly files: readonly File[] };

export interface Recording {
  readonly digest: string;
  readonly replay: string;
  /** The text of each download, by file name. */
  readonly files: Readonly<Record<string, string>>;
  /** The settings were changed, but every event is the same as without the changes. */
  readonly isUnaffected: boolean;
}

export type JobResult =
  { readonly view: RunView; readonly recording?: Recording } | { readonly error: string };

/** Never rejects. */
export async function runJob(job: Job): Promise<JobResult> {
  try {
    return "files" in job ? await checkFiles(job.files) : runExperiment(job);
  } catch (cause) {
    return { error: messageOf(cause) };
  }
}

let lastOriginal = { plan: "", events: "" };

/** The events of the unchanged plan, as JSON. They are cached, because a visitor makes many changes to the same plan. */
function originalEvents(original: RunPlan): string {
  const plan = JSON.stringify(original);
  if (plan !== lastOriginal.plan) lastOriginal = { plan, events: JSON.stringify(simulate(original).events) };
  return lastOriginal.events;
}

function runExperiment({ plan, expect, original }: Experiment): JobResult {
  const history = simulate(plan);
  const digest = historyDigest(history);
  const replay = `npx --no-install redlock-lab replay ${RUN_FILES.schedule}`;
  const run = resultFromHistory({ plan, history, expect, digest, replay, title: plan.scenario, summary: "" });
  const files = {
    [RUN_FILES.schedule]: `${JSON.stringify(plan, undefined, 2)}\n`,
    [RUN_FILES.history]: formatHistory(history),
  };
  const events = JSON.stringify(history.events);
  if (original === undefined) lastOriginal = { plan: JSON.stringify(plan), events };
  const isUnaffected = original !== undefined && originalEvents(original) === events;
  return { view: runViewOf(run), recording: { digest, replay, files, isUnaffected } };
}

/** The limit on all files together, after decompression. A tab that runs out of memory cannot report it. */
const MEGABYTES_MAX = 100;
const BINARY_TYPE = /^(image|audio|video)\/|\b(pdf|zip)\b/;
const GZIP_MAGIC = [0x1f, 0x8b];

async function checkFiles(files: readonly File[]): Promise<JobResult> {
  const logs: LogFile[] = [];
  let bytes = 0;
  for (const file of files) {
    if (file.name === RUN_FILES.schedule || file.name === RUN_FILES.result) {
      throw new UsageError(
        `${file.name} is not a history. Choose only the ${RUN_FILES.history} of that run.`,
      );
    }
    if (BINARY_TYPE.test(file.type)) {
      throw new UsageError(
        `${file.name} is not a text file. Choose a history or log, as plain text or gzip.`,
      );
    }
    const log = new LogFile(file.name);
    logs.push(log);
    await readChunks(file, (chunk) => {
      bytes += chunk.length;
      if (bytes > MEGABYTES_MAX * 1e6) {
        throw new UsageError(
          `The playground reads up to ${MEGABYTES_MAX} MB. Use redlock-lab check for more.`,
        );
      }
      log.write(chunk);
    });
  }
  return { view: runViewOf(checkLog(readLog(logs))) };
}

async function readChunks(file: File, write: (chunk: Uint8Array) => void): Promise<void> {
  try {
    const start = new Uint8Array(await file.slice(0, GZIP_MAGIC.length).arrayBuffer());
    const isGzip = start.join() === GZIP_MAGIC.join();
    const stream = isGzip ? file.stream().pipeThrough(new DecompressionStream("gzip")) : file.stream();
    await stream.pipeTo(new WritableStream({ write }));
  } catch (cause) {
    if (cause instanceof UsageError) throw cause;
    throw new UsageError(
      `${file.name} cannot be read. It may be a folder, a damaged gzip file, or changed since you opened it. Choose the history file again.`,
      { cause },
    );
  }
}
