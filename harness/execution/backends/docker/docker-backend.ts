/** The docker backend: Redis and Toxiproxy in containers, worker processes on this machine. */
import pLimit from "p-limit";
import { availableParallelism } from "node:os";
import { type ClockShim, ensureClockShim, type MissingShim } from "../../infra/docker/clock-shim.ts";
import { connectToEngine } from "../../infra/docker/engine.ts";
import { ensureImage, DEFAULT_IMAGES, type ImageNames, serverImage } from "../../infra/docker/images.ts";
import { Supervisor } from "../../infra/supervisor/supervisor.ts";
import { createStartLimit } from "../../infra/start-limit.ts";
import { UnsupportedError } from "../../../model/errors.ts";
import { FAULT_CATALOGUE } from "../../../model/faults/fault-catalogue.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { USUAL_SETTINGS, whyNotOnDocker } from "../capabilities.ts";
import { runOnServers, type ServerBackend } from "../real/real-run.ts";
import { openDockerServers } from "./open-servers.ts";
import type { ServerHost } from "../real/run-context.ts";

export interface DockerBackendOptions {
  /** The first port of the block to use, 1024 to 65535. Default: any free ports. */
  readonly portBase?: number | undefined;
  readonly images?: Partial<ImageNames>;
  /** Announces slow steps before they start. */
  readonly notify?: (sentence: string) => void;
}

/** Containers of one run that start at once. */
const STARTS_MAX = 8;
/** Starting containers takes CPU from concurrent runs, which then miss their preconditions. */
const CORES_PER_RUN = 2;
const POSTGRES = "postgres";

/**
 * Connects to the engine and pulls the images.
 * @throws InfrastructureError if the engine or an image is unavailable.
 */
export async function createDockerBackend({
  portBase,
  images = {},
  notify = () => undefined,
}: DockerBackendOptions = {}): Promise<ServerBackend> {
  const names = { ...DEFAULT_IMAGES, ...images };
  const engine = await connectToEngine();
  await ensureImage(engine, names.toxiproxy, notify);
  await ensureImage(engine, names.redis, notify);
  const supervisor = await Supervisor.start();
  const shimFor = async (name: string): Promise<ClockShim | MissingShim> =>
    ensureClockShim({ engine, image: await ensureImage(engine, name, notify), supervisor, notify });
  const redisShim = await shimFor(names.redis);
  let postgresShim: ReturnType<typeof shimFor> | undefined;
  const startLimit = createStartLimit(STARTS_MAX);
  const runLimit = pLimit(Math.max(1, Math.floor(availableParallelism() / CORES_PER_RUN)));
  const hostWith = (shim?: ClockShim): ServerHost => ({
    startLimit,
    portBase,
    supervisor,
    openServers: (options) => openDockerServers({ ...options, engine, images: names, shim }),
  });
  const host = hostWith(redisShim.kind === "found" ? redisShim : undefined);
  /** The PostgreSQL image may have another C library than the Redis image, so it gets its own shim. */
  const hostFor = async (plan: RunPlan): Promise<ServerHost> => {
    if (plan.system !== POSTGRES) return host;
    if (!needsShim(plan)) return hostWith();
    const shim = await (postgresShim ??= shimFor(serverImage(POSTGRES)));
    if (shim.kind === "missing") throw new UnsupportedError(shim.sentence);
    return hostWith(shim);
  };
  return {
    name: "docker",
    isDeterministic: false,
    settings: USUAL_SETTINGS.docker,
    whyNot: (plan) => {
      const lacksShim = redisShim.kind === "missing" && plan.system !== POSTGRES && needsShim(plan);
      return whyNotOnDocker(plan) ?? (lacksShim ? redisShim.sentence : undefined);
    },
    host: () => Promise.resolve(host),
    play: (plan, context) =>
      runLimit(async () => runOnServers({ ...(await hostFor(plan)), backend: "docker", plan, ...context })),
  };
}

function needsShim({ faults }: RunPlan): boolean {
  return faults.some(({ fault }) => FAULT_CATALOGUE[fault.kind].needsShim);
}
