/** Removes all that a run has in the engine, by its label: at its end, and by the supervisor when the lab has gone. */
import { setTimeout as delay } from "node:timers/promises";
import { compiledFile } from "../paths.ts";
import type { Supervisor } from "../supervisor/supervisor.ts";
import { connectToEngine, type Docker } from "./engine.ts";
import { CONTAINER_LABEL } from "./run-container.ts";

const ROUNDS_MAX = 100;
const ROUND_MS = 100;
/** The engine finishes pending requests after the lab dies, so several checks in a row must find nothing. */
const QUIET_ROUNDS = 10;

/** Has the supervisor remove all that carries the label if the lab dies. Returns the function that removes it at once. */
export function removeWithLab(docker: Docker, runLabel: string, supervisor: Supervisor): () => Promise<void> {
  const module = compiledFile("harness/execution/infra/docker/remove-run.ts");
  supervisor.watchCleanup(runLabel, { module, data: runLabel });
  return async () => {
    await removeRun(docker, runLabel);
    supervisor.forgetCleanup(runLabel);
  };
}

/**
 * Removes containers with their volumes, then networks.
 *
 * @param quietRounds how often in a row nothing may be found before it counts as done.
 * @throws Error when something is still there after some seconds.
 */
export async function removeRun(
  docker: Docker,
  runLabel: string,
  { quietRounds = 1 }: { readonly quietRounds?: number } = {},
): Promise<void> {
  let quiet = 0;
  for (let round = 0; round < ROUNDS_MAX; round++) {
    quiet = (await removeOnce(docker, runLabel)) === 0 ? quiet + 1 : 0;
    if (quiet >= quietRounds) return;
    if (quiet > 0 || round > 0) await delay(ROUND_MS);
  }
  throw new Error(`the engine still has resources of run ${runLabel}`);
}

/** The supervisor's entry point. */
export async function runCleanup(runLabel: unknown): Promise<void> {
  if (typeof runLabel !== "string" || runLabel === "") return;
  const { docker } = await connectToEngine();
  await removeRun(docker, runLabel, { quietRounds: QUIET_ROUNDS });
}

/** @returns how much was found. */
async function removeOnce(docker: Docker, runLabel: string): Promise<number> {
  const filters = { label: [`${CONTAINER_LABEL}=${runLabel}`] };
  const containers = await docker.listContainers({ all: true, filters });
  // One that is on its way out already is found again in the next round, or never.
  await Promise.allSettled(
    containers.map(({ Id: id }) => docker.getContainer(id).remove({ force: true, v: true })),
  );
  const networks = await docker.listNetworks({ filters });
  await Promise.allSettled(networks.map(({ Id: id }) => docker.getNetwork(id).remove()));
  return containers.length + networks.length;
}
