/** The Web Worker that runs the simulator and the checkers. */
import "./no-eval.ts";
import { type Job, runJob } from "../../harness/modes/playground/jobs.ts";

self.onmessage = ({ data }: MessageEvent<Job>) => {
  void runJob(data).then((result) => self.postMessage(result));
};
