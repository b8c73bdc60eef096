/** The network of a run, and the removal of all that carries the run's label. */
import { InfrastructureError } from "../../../model/errors.ts";
import type { Supervisor } from "../supervisor/supervisor.ts";
import { type Engine, engineMessage } from "./engine.ts";
import { removeWithLab } from "./remove-run.ts";
import { CONTAINER_LABEL } from "./run-container.ts";

export interface RunNetwork {
  readonly name: string;
  readonly runLabel: string;
  /** Removes it with all containers that carry the run's label. */
  readonly remove: () => Promise<void>;
}

/**
 * Creates the network and registers the cleanup of everything with the run's label.
 * @throws InfrastructureError
 */
export async function openRunNetwork({
  engine: { docker },
  runLabel,
  supervisor,
}: {
  readonly engine: Engine;
  readonly runLabel: string;
  readonly supervisor: Supervisor;
}): Promise<RunNetwork> {
  const name = `redlock-lab-${runLabel}`;
  const remove = removeWithLab(docker, runLabel, supervisor);
  try {
    await docker.createNetwork({ Name: name, Driver: "bridge", Labels: { [CONTAINER_LABEL]: runLabel } });
  } catch (cause) {
    await remove();
    throw new InfrastructureError(`Docker could not create a network: ${engineMessage(cause)}.`, { cause });
  }
  return { name, runLabel, remove };
}
