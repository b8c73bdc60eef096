/** What this machine can run, and how many real trials it can run without delaying them. */
import { availableParallelism, cpus, totalmem } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { countText } from "../../../model/number-text.ts";
import { type Candidate, candidatesOf, needsDiskImage } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { sum } from "../pricing/statistics.ts";
import type { TrialSpec } from "./trial-plans.ts";
import { SerialQueue } from "../../../execution/infra/async.ts";
import { whyNoSentinelAddresses } from "../../../execution/infra/loopback.ts";
import {
  findRedisServer,
  findServer,
  findToxiproxyServer,
  requireProgram,
} from "../../../execution/infra/programs.ts";
import { InfrastructureError } from "../../../model/errors.ts";
import { whyNoDiskImages } from "../../../execution/systems/disk-image.ts";

const SAMPLE_MS = 400;
const SAMPLES_MAX = 8;
const IDLE_SHARE_MIN = 0.25;

/**
 * Returns a function that says why a trial cannot run here.
 * @throws InfrastructureError if a named candidate, or every candidate, lacks a program.
 */
export async function findGaps(
  { backend, candidates, faults }: Parameters,
  isNamed: boolean,
): Promise<(spec: TrialSpec) => string | undefined> {
  if (backend === "simulated") return () => undefined;
  const missing = new Map<string, string | undefined>();
  let noDisk: string | undefined = "A power loss needs a disk image, which only --backend local mounts.";
  if (backend === "local") {
    requireProgram(await findToxiproxyServer());
    // PostgreSQL stores the workloads of all candidates, and one Redis is the control.
    requireProgram(await findServer("postgres"));
    for (const candidate of candidatesOf({ candidates: ["single", ...candidates] })) {
      const reason = missing.get(candidate.system) ?? (await whyMissing(candidate));
      if (reason !== undefined && isNamed && candidates.includes(candidate.name))
        throw new InfrastructureError(reason);
      missing.set(candidate.system, reason);
    }
    noDisk = faults.includes("power-loss") ? await whyNoDiskImages() : undefined;
  }
  return ({ candidate, fault }) =>
    missing.get(candidate.system) ??
    (fault === "power-loss" && needsDiskImage(candidate) ? noDisk : undefined);
}

async function whyMissing({ system, servers }: Candidate): Promise<string | undefined> {
  if (system === "postgres") return undefined;
  try {
    requireProgram(
      await (system === "etcd" || system === "zookeeper" ? findServer(system) : findRedisServer()),
    );
  } catch (cause) {
    if (cause instanceof InfrastructureError) return cause.message;
    throw cause;
  }
  return system === "sentinel" ? whyNoSentinelAddresses(servers) : undefined;
}

/**
 * Trials mostly wait, but starting their servers is expensive. The returned function lets one trial start at a time,
 * when the processors have been partly idle. Its wait is bounded, so other programs cannot stop the evaluation.
 */
export function idleGate(signal: AbortSignal): () => Promise<void> {
  const queue = new SerialQueue();
  return () =>
    queue.take(async () => {
      for (let samples = 0; samples < SAMPLES_MAX && !signal.aborted; samples++) {
        const before = processorTimes();
        await delay(SAMPLE_MS);
        const { idle, total } = processorTimes();
        if (idle - before.idle >= IDLE_SHARE_MIN * (total - before.total)) return;
      }
    });
}

function processorTimes(): { readonly idle: number; readonly total: number } {
  const all = cpus().map(({ times }) => times);
  return { idle: sum(all.map(({ idle }) => idle)), total: sum(all.flatMap((times) => Object.values(times))) };
}

export function hardware(): string {
  const processor = `${countText(availableParallelism(), "core")} (${cpus()[0]?.model ?? "unknown"})`;
  return `${processor}, ${Math.round(totalmem() / 2 ** 30)} GiB, ${process.platform} ${process.arch}, Node ${process.version}`;
}
