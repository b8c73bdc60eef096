/** Finds the programs and reserves the ports and folders for the contract tests. */
import { randomUUID } from "node:crypto";
import { buildClockShim, whyNoClockShim } from "../../../harness/execution/infra/clock/clock-shim.ts";
import { cacheFolder } from "../../../harness/execution/infra/paths.ts";
import { reservePorts } from "../../../harness/execution/infra/port-reservation.ts";
import { findCompiler, requireProgram } from "../../../harness/execution/infra/programs.ts";
import { createRunFolder } from "../../../harness/execution/infra/run-folder.ts";
import { Supervisor } from "../../../harness/execution/infra/supervisor/supervisor.ts";
import { InfrastructureError } from "../../../harness/model/errors.ts";
import { requireServer } from "../../servers/other-servers.ts";
import type { ServerPlace } from "./frozen-server.ts";

export interface ContractRig {
  /** One for the long-lived server and one for those that are restarted. */
  readonly places: { readonly lasting: ServerPlace; readonly restarted: ServerPlace };
  readonly redisVersion: string;
  /** To be called when its servers have been stopped. */
  readonly close: () => Promise<void>;
}

/**
 * @param program a server executable to use instead of the lab's.
 * @throws InfrastructureError if this machine cannot run the real side.
 */
export async function openContractRig(program?: string): Promise<ContractRig> {
  const redis = await requireServer(program);
  const shimPath = await clockShim();
  const supervisor = await Supervisor.start();
  const runLabel = randomUUID();
  supervisor.watchRun(runLabel);
  const folder = await createRunFolder(supervisor);
  const reservation = await reservePorts(2);
  const [lastingPort = 0, restartedPort = 0] = reservation.ports;
  const place = { program: redis.path, shimPath, folder: folder.path, runLabel, ledger: supervisor };
  return {
    places: { lasting: { ...place, port: lastingPort }, restarted: { ...place, port: restartedPort } },
    redisVersion: redis.version,
    close: async () => {
      await folder.remove();
      await supervisor.close();
      await reservation.release();
    },
  };
}

export async function clockShim(): Promise<string> {
  const compiler = await findCompiler();
  const unsupported = whyNoClockShim({ platform: process.platform, compiler: "any" });
  if (unsupported !== undefined) throw new InfrastructureError(`The contract: ${unsupported.sentence}.`);
  return buildClockShim({ compiler: requireProgram(compiler).path, cacheDir: cacheFolder() });
}
