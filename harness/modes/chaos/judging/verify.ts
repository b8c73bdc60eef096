/** Runs the user's `--verify` command, and reads its exit code as a verdict. */
import { join } from "node:path";
import type { LiveCluster } from "../../../execution/backends/real/live/live-cluster.ts";
import { unknown, VALID, type Verdict, verdictFromEvidence } from "../../../verdict/checker.ts";
import type { Instances, ServiceOptions } from "../watching/instances.ts";
import { lastOutput } from "../watching/processes.ts";
import type { Rerun } from "./skipped.ts";

interface VerifyParts {
  readonly request: ServiceOptions & Rerun;
  readonly cluster: LiveCluster;
  readonly instances: Instances;
}

/** The shell's exit codes from here on mean "not executable", "not found" or "killed". */
const SHELL_FAILURE = 126;

export async function runVerify(
  verify: string,
  { request, cluster, instances }: VerifyParts,
): Promise<Verdict> {
  const { settings, env, logFolder } = request;
  const fromMs = cluster.clock.nowMs();
  const logFile = join(logFolder, "verify.log");
  const verifier = cluster.spawn(undefined, {
    command: ["/bin/sh", "-c", verify],
    env: env(cluster.env()),
    logFile,
  });
  let exit: number | string | undefined;
  void verifier.exited.then((value) => (exit = value));
  const status = await instances.waitFor(
    { what: "--verify to finish", limitMs: settings.timeout },
    () => exit,
  );
  if (status === 0) return VALID;
  if (status === undefined) return unknown("--verify did not finish in time. Raise --timeout.");
  const sentence = `--verify exited (${status}): ${lastOutput(logFile)}`;
  if (typeof status === "string" || status >= SHELL_FAILURE) return unknown(sentence);
  return verdictFromEvidence([{ sentence, fromMs: 0, toMs: fromMs, seqs: [] }]);
}
