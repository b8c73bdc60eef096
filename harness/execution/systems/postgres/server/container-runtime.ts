/** Runs PostgreSQL in a container. The data stays inside it, because its user differs from the lab's. */
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { ClockControl } from "../../../infra/clock/clock-control.ts";
import type { Container } from "../../../infra/docker/engine.ts";
import { ensureImage, serverImage } from "../../../infra/docker/images.ts";
import {
  type ContainerPlan,
  createContainer,
  startContainer,
  whyEnded,
} from "../../../infra/docker/run-container.ts";
import type { DockerContext } from "../../system.ts";
import {
  INITDB_ARGUMENTS,
  PASSWORD,
  type Runtime,
  serverArguments,
  type ServerOptions,
} from "./postgres-server.ts";

const CELL = "/clock";

const START_SCRIPT = `
if [ ! -d "$PGDATA" ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb ${INITDB_ARGUMENTS.join(" ")} --pwfile=/tmp/password
  echo "host all all all md5" >> "$PGDATA/pg_hba.conf"
fi
exec postgres "$@"`;

export async function containerRuntime(context: DockerContext, options: ServerOptions): Promise<Runtime> {
  const { engine, runLabel, network, hostOf } = context;
  await ensureImage(engine, serverImage("postgres"), () => undefined);
  const clock = options.isNode ? openClock(context) : undefined;
  const plan: ContainerPlan = {
    name: options.name.toLowerCase(),
    image: serverImage("postgres"),
    runLabel,
    network,
    aliases: [hostOf(options.name)],
    // Toxiproxy publishes the port of a node.
    ports: options.isNode ? [] : [options.port],
    user: "postgres",
    entrypoint: ["sh", "-ec", START_SCRIPT, "sh"],
    command: serverArguments(options, "0.0.0.0"),
    environment: { PGDATA: "/tmp/data", POSTGRES_PASSWORD: PASSWORD, ...clock?.environment },
    mounts: clock?.mounts ?? [],
    isUnprivileged: true,
  };
  let container: Container | undefined;
  return {
    clockControl: clock?.control,
    async launch(data) {
      if (container === undefined || data === "new") {
        await container?.remove({ force: true, v: true });
        container = await createContainer(engine.docker, plan);
      }
      await startContainer(container, "PostgreSQL");
    },
    async crash() {
      if (container === undefined || (await whyEnded(container)) !== undefined) return;
      await container.kill({ signal: "SIGKILL" });
      await container.wait();
    },
    whyEnded: async () => (container === undefined ? undefined : await whyEnded(container)),
  };
}

type Clock = Pick<ContainerPlan, "environment" | "mounts"> & { readonly control: ClockControl };

function openClock({ shim, folder, closers }: DockerContext): Clock | undefined {
  if (shim === undefined) return undefined;
  const control = new ClockControl(join(folder, "clock"));
  closers.add(() => control.close());
  // For the container's user. The folder keeps other users of this machine out.
  chmodSync(control.path, 0o666);
  return {
    control,
    environment: { LD_PRELOAD: shim.path, REDLOCK_LAB_CELL: CELL },
    mounts: [{ source: control.path, at: CELL }, ...shim.mounts],
  };
}
