/** Empty Redis servers that belong to no cluster, so no fault reaches them. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import type { Member } from "../clients/worker-protocol.ts";
import { allEnded, type Closers } from "../infra/async.ts";
import { compiledFile } from "../infra/paths.ts";
import { reservePorts } from "../infra/port-reservation.ts";
import { findRedisServer, requireProgram } from "../infra/programs.ts";
import { onThisMachine, urlOf } from "../infra/resp/server-address.ts";
import { createRunFolder } from "../infra/run-folder.ts";
import type { Supervisor } from "../infra/supervisor/supervisor.ts";
import { RedisProcess } from "./redis/server/redis-process.ts";
import type { SystemContext } from "./system.ts";

const THREAD = "harness/execution/simulation/spare-server-thread.ts";

/** The docker and external backends need no redis-server on this machine. Without one, the servers are simulated. */
export async function openSpareServers(
  count: number,
  { supervisor, closers }: Pick<SystemContext, "supervisor" | "closers">,
): Promise<readonly Member[]> {
  if ((await findRedisServer()).kind === "found")
    return (await startRedisProcesses(count, supervisor, closers)).map(memberOf);
  const { ports, release } = await reservePorts(count);
  closers.add(release);
  const thread = new Worker(compiledFile(THREAD), { argv: [...ports], execArgv: [] });
  closers.add(async () => {
    await thread.terminate();
  });
  await once(thread, "message");
  return ports.map((port) => ({ name: String(port), url: urlOf(onThisMachine(port)) }));
}

export const memberOf = ({ name, address }: RedisProcess): Member => ({ name, url: urlOf(address) });

/** @throws InfrastructureError without redis-server. */
export async function startRedisProcesses(
  count: number,
  ledger: Supervisor,
  closers: Closers,
): Promise<readonly RedisProcess[]> {
  const program = requireProgram(await findRedisServer()).path;
  const reservation = await reservePorts(count);
  closers.add(() => reservation.release());
  const folder = await createRunFolder(ledger);
  closers.add(folder.remove);
  const shared = { program, ledger, runLabel: randomUUID(), persistence: "none" } as const;
  ledger.watchRun(shared.runLabel);
  return await allEnded(
    reservation.ports.map(async (port) => {
      const name = String(port);
      const server = new RedisProcess({ ...shared, name, port, folder: join(folder.path, name) });
      closers.add(() => server.stop());
      await server.start();
      return server;
    }),
  );
}
