/** The lab's PostgreSQL server, started for a test without a run. */
import { randomUUID } from "node:crypto";
import { Closers } from "../../harness/execution/infra/async.ts";
import { reservePorts } from "../../harness/execution/infra/port-reservation.ts";
import { Supervisor } from "../../harness/execution/infra/supervisor/supervisor.ts";
import { PostgresServer, urlOf } from "../../harness/execution/systems/postgres/server/postgres-server.ts";
import { processRuntime } from "../../harness/execution/systems/postgres/server/process-runtime.ts";
import { optionalProgram } from "./other-servers.ts";

export interface TestDatabase {
  readonly url: string;
  readonly close: () => Promise<void>;
}

/** @throws Error if PostgreSQL is missing, or if the test is in the core suite. */
export async function startPostgres(): Promise<TestDatabase> {
  optionalProgram("postgres");
  const closers = new Closers();
  try {
    const supervisor = await Supervisor.start();
    closers.add(() => supervisor.close());
    const runLabel = randomUUID();
    supervisor.watchRun(runLabel);
    const reservation = await reservePorts(1);
    closers.add(() => reservation.release());
    const port = Number(reservation.ports[0]);
    const context = { supervisor, closers, runLabel, shimPath: undefined };
    const server = new PostgresServer(
      await processRuntime(context, { name: "test", port, isNode: false }),
      port,
    );
    closers.add(() => server.close());
    await server.start();
    return { url: urlOf(port), close: () => closers.closeAll() };
  } catch (error) {
    await closers.closeAll();
    throw error;
  }
}
