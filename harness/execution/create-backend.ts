/** From a backend's name to the backend. Only the one that is asked for is loaded. */
import { setImmediate } from "node:timers/promises";
import { type AllowedServers, withAllowedServers } from "./backends/allowed-servers.ts";
import type { Backend, BackendName } from "./backends/backend.ts";
import type { ExternalOptions } from "./backends/external/external-cluster.ts";
import { exportedServerNotes } from "./infra/variable-servers.ts";
import { UsageError } from "../model/errors.ts";
import { isForeignLock } from "../model/locks/libraries.ts";

/** Docker images. Default: those named in the environment, or the official ones. */
export interface ImageOptions {
  readonly redisImage?: string | undefined;
  readonly toxiproxyImage?: string | undefined;
}

export interface BackendOptions extends ImageOptions, AllowedServers {
  /** The first port of the servers that the lab starts. */
  readonly portBase?: number | undefined;
  readonly external?: ExternalOptions | undefined;
  /** Announces a slow step before it starts. */
  readonly notify?: (sentence: string) => void;
}

/** The images that the user chose. An option overrides the environment. */
export function imageNames(
  { redisImage, toxiproxyImage }: ImageOptions,
  env: Readonly<Record<string, string | undefined>>,
): { readonly redis?: string; readonly toxiproxy?: string } {
  const redis = redisImage ?? env["REDIS_IMAGE"] ?? "";
  const toxiproxy = toxiproxyImage ?? env["TOXIPROXY_IMAGE"] ?? "";
  return { ...(redis === "" ? {} : { redis }), ...(toxiproxy === "" ? {} : { toxiproxy }) };
}

/** @throws UsageError if an option does not apply to the backend. */
export async function createBackend(name: BackendName, options: BackendOptions): Promise<Backend> {
  const backend = await backendNamed(name, options);
  return withAllowedServers(withExportedServerNotes(backend, options), options);
}

/** Before the first run of a user's lock on real servers, says which exported URLs let that lock reach a server. */
function withExportedServerNotes(backend: Backend, { notify }: BackendOptions): Backend {
  if (backend.isDeterministic || notify === undefined) return backend;
  const untold = [...exportedServerNotes(process.env)];
  return {
    ...backend,
    play: (plan, context) => {
      if (isForeignLock(plan.strategy)) for (const note of untold.splice(0)) notify(note);
      return backend.play(plan, context);
    },
  };
}

async function backendNamed(name: BackendName, options: BackendOptions): Promise<Backend> {
  const { portBase, external, notify } = options;
  if (name === "docker") {
    const { createDockerBackend } = await import("./backends/docker/docker-backend.ts");
    const images = imageNames(options, process.env);
    return await createDockerBackend({ portBase, images, ...(notify === undefined ? {} : { notify }) });
  }
  if (options.redisImage !== undefined || options.toxiproxyImage !== undefined) {
    throw new UsageError("--redis-image and --toxiproxy-image are for --backend docker.");
  }
  if (name === "local") {
    return await (await import("./backends/local/local-backend.ts")).createLocalBackend({ portBase });
  }
  if (name === "external") {
    if (external === undefined) {
      throw new UsageError(
        'The external backend needs server addresses: await createExternalBackend({ nodes, toxiproxy }), from "redlock-lab".',
      );
    }
    const { createExternalBackend } = await import("./backends/external/external-backend.ts");
    return await createExternalBackend({ ...external, portBase });
  }
  if (portBase !== undefined) {
    throw new UsageError(`--port-base is for servers; the ${name} backend starts none.`);
  }
  const { createSimulatedBackend } = await import("./simulation/whole-stack/whole-stack.ts");
  return interruptible(createSimulatedBackend());
}

// A simulated run is one synchronous loop, and a signal reaches the process only while the event loop turns. So it
// is let turn between runs, seldom enough to cost the simulation nothing.

const WORK_MS_MAX = 50;

const THIS_PROCESS = { nowMs: () => performance.now(), turn: () => setImmediate() };

/** Yields to the event loop between runs, so that an abort signal takes effect. */
export function interruptible(backend: Backend, { nowMs, turn } = THIS_PROCESS): Backend {
  let turnedMs = nowMs();
  return {
    ...backend,
    play: async (plan, context) => {
      if (nowMs() - turnedMs >= WORK_MS_MAX) {
        await turn();
        turnedMs = nowMs();
      }
      context.signal.throwIfAborted();
      return await backend.play(plan, context);
    },
  };
}
