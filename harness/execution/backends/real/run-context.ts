/** What a run on real servers needs before it can start a process. */
import { randomUUID } from "node:crypto";
import { Closers } from "../../infra/async.ts";
import type { EnvironmentOptions } from "./environment.ts";
import { StallWatch } from "../../infra/stalls/stall-watch.ts";
import type { SystemContext } from "../../systems/system.ts";
import { createRunFolder } from "../../infra/run-folder.ts";
import { planPorts, portCount } from "../../systems/topology.ts";
import { reservePorts } from "../../infra/port-reservation.ts";
import { systemOf } from "../../systems/registry.ts";

/** A backend's means of starting servers. */
export interface ServerHost extends Pick<EnvironmentOptions, "openServers" | "supervisor" | "startLimit"> {
  readonly portBase: number | undefined;
}

/** Reserves the label, ports and folder of a run. */
export async function openRunContext(
  { plan, supervisor, startLimit, portBase }: ServerHost & Pick<SystemContext, "plan">,
  closers: Closers,
): Promise<SystemContext & { readonly stalls: StallWatch }> {
  const { topology } = systemOf(plan);
  const runLabel = randomUUID();
  supervisor.watchRun(runLabel);
  closers.add(() => supervisor.forgetRun(runLabel));
  const stalls = new StallWatch(runLabel);
  closers.add(async () => {
    await stalls.close();
  });
  const reservation = await reservePorts(
    portCount(plan, topology),
    portBase === undefined ? {} : { base: portBase },
  );
  closers.add(() => reservation.release());
  const folder = await createRunFolder(supervisor);
  closers.add(() => folder.remove());
  const ports = planPorts(plan, topology, reservation.ports);
  return { plan, supervisor, startLimit, runLabel, folder: folder.path, ports, closers, stalls };
}
