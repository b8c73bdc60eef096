/** The page's side of the Web Worker. */
import { createContext } from "preact";
import { useContext, useLayoutEffect, useState } from "preact/hooks";
import type { Job, JobResult } from "../../harness/modes/playground/jobs.ts";

interface Request {
  readonly job: Job;
  readonly onResult: (result: JobResult) => void;
}

/** Runs one job at a time and queues only the newest, so that a dragged slider builds no backlog. */
export class JobRunner {
  readonly #worker: Worker;
  #running: Request | undefined;
  #queued: Request | undefined;
  #failure: JobResult | undefined;

  constructor(source: string) {
    this.#worker = new Worker(URL.createObjectURL(new Blob([source], { type: "text/javascript" })));
    this.#worker.onmessage = ({ data }: MessageEvent<JobResult>) => this.#finish(data);
    this.#worker.onerror = ({ message }) => {
      const reason = message || "this site may forbid workers from blob: URLs";
      this.#failure = { error: `The simulator stopped: ${reason}. Reload the page, or open it from disk.` };
      this.#finish(this.#failure);
    };
  }

  submit(request: Request): void {
    if (this.#failure !== undefined) request.onResult(this.#failure);
    else if (this.#running !== undefined) this.#queued = request;
    else {
      this.#running = request;
      this.#worker.postMessage(request.job);
    }
  }

  #finish(result: JobResult): void {
    const [finished, next] = [this.#running, this.#queued];
    this.#running = undefined;
    this.#queued = undefined;
    if (next !== undefined) this.submit(next);
    finished?.onResult(result);
  }
}

export const RunnerContext = createContext<JobRunner | undefined>(undefined);

/** Returns the latest result. While `isBusy`, it belongs to an earlier job. */
export function useJob(job: Job): { readonly result: JobResult | undefined; readonly isBusy: boolean } {
  const runner = useContext(RunnerContext);
  const [latest, setLatest] = useState<{ readonly job: Job; readonly result: JobResult }>();
  useLayoutEffect(
    () => runner?.submit({ job, onResult: (result) => setLatest({ job, result }) }),
    [runner, job],
  );
  return { result: latest?.result, isBusy: latest?.job !== job };
}
