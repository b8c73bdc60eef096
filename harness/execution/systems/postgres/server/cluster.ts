/** Starts the PostgreSQL servers that a run injects faults into. */
import { allEnded } from "../../../infra/async.ts";
import type { ClockControl } from "../../../infra/clock/clock-control.ts";
import { UnsupportedError } from "../../../../model/errors.ts";
import { losesPower, whyNoDiskImages } from "../../disk-image.ts";
import type { Cluster, DockerContext, LocalContext, NodeServer, Shop } from "../../system.ts";
import { TOKEN_SEQUENCE } from "../client/advisory-lock.ts";
import { countRows, SHOP_TABLES, type Technique, TECHNIQUES } from "../client/shop-sql.ts";
import { containerRuntime } from "./container-runtime.ts";
import { Failover, type NamedServer, replicationOptions } from "./failover.ts";
import { PostgresServer, type Runtime, urlOf } from "./postgres-server.ts";
import { processRuntime } from "./process-runtime.ts";

const PROBE_JUMP_MS = 86_400_000;

interface Member extends NamedServer {
  readonly runtime: Runtime;
}

export async function startCluster(context: LocalContext | DockerContext): Promise<Cluster> {
  const { plan, ports } = context;
  const technique = TECHNIQUES.get(plan.strategy);
  assertSupported(context, technique);
  await context.linksOpen;
  const primary = await startMember(context, "A", technique);
  const standbys = await allEnded(
    standbyNames(technique).map((name) => startMember(context, name, technique)),
  );
  const failover = standbys.length === 0 ? undefined : await Failover.start(context, primary, standbys);
  const members = [primary, ...standbys];
  const leader = (): NamedServer => failover?.leader ?? primary;
  const current = async (): Promise<PostgresServer> => {
    await failover?.stop();
    return leader().server;
  };
  return {
    nodes: members.map((member) => nodeOf(member, member === primary && failover !== undefined)),
    connectionOf: (worker) => ({
      nodes: members.map(({ name }) => ({ name, url: urlOf(ports.linkPort(worker, name)) })),
      keyPrefix: "",
    }),
    serverPids: () => members.flatMap(({ runtime }) => runtime.pids?.() ?? []),
    leader: () => Promise.resolve(leader().name),
    ...(technique === undefined ? {} : { shop: shopOn(current, technique) }),
  };
}

function standbyNames(technique: Technique | undefined): readonly string[] {
  if (technique?.standby === undefined) return [];
  return technique.standby === "quorum" ? ["B", "C"] : ["B"];
}

function assertSupported(context: LocalContext | DockerContext, technique: Technique | undefined): void {
  const { strategy, nodes, workload } = context.plan;
  const count = 1 + standbyNames(technique).length;
  if (nodes.length !== count) {
    const servers = ["one server", "two servers", "three servers"][count - 1] ?? "";
    throw new UnsupportedError(
      `PostgreSQL runs as ${servers}, not ${nodes.length}. Set nodeCount to ${count}.`,
    );
  }
  if (technique !== undefined && workload !== "shop")
    throw new UnsupportedError(
      `${strategy} protects only its own rows. Run it with \`redlock-lab evaluate\`.`,
    );
  if (count > 1 && "engine" in context)
    throw new UnsupportedError("A PostgreSQL standby needs --backend local.");
}

async function startMember(
  context: LocalContext | DockerContext,
  name: string,
  technique: Technique | undefined,
): Promise<Member> {
  const { plan, ports, closers, startLimit } = context;
  const isStandby = name !== "A";
  const options = {
    name,
    port: ports.serverPort(name),
    isNode: true,
    isStandby,
    hasDiskImage: !("engine" in context) && losesPower(plan) && (await whyNoDiskImages()) === undefined,
    settings: {
      ...(technique?.skipsFsync && { fsync: "off" }),
      ...(technique?.standby && replicationOptions(isStandby, technique.standby)),
    },
  };
  const runtime = await ("engine" in context
    ? containerRuntime(context, options)
    : processRuntime(context, options));
  // The standby is not there yet to confirm the tables.
  const schema = `set synchronous_commit = local; ${technique === undefined ? TOKEN_SEQUENCE : SHOP_TABLES}`;
  const server = new PostgresServer(runtime, options.port, isStandby ? "" : schema);
  closers.add(() => server.close());
  await startLimit(() => server.start());
  if (plan.faults.some(({ fault }) => fault.kind === "jump-clock"))
    await requireClock(server, runtime.clockControl);
  return { name, server, runtime };
}

/** The loader skips a library that it cannot preload, and a clock fault would then pass without having happened. */
async function requireClock(server: PostgresServer, clock: ClockControl | undefined): Promise<void> {
  const session = await server.connect();
  const halfway = new Date(Date.now() - PROBE_JUMP_MS / 2);
  clock?.jump(-PROBE_JUMP_MS);
  const moved = await session
    .query({ text: "select 1 where clock_timestamp() < $1", values: [halfway] })
    .finally(() => session.close());
  clock?.jump(PROBE_JUMP_MS);
  if (moved === undefined)
    throw new UnsupportedError("This build of PostgreSQL does not load the clock shim.");
}

function nodeOf({ name, server, runtime: { clockControl } }: Member, hasStandby: boolean): NodeServer {
  const cannotStall = (): never => {
    throw new UnsupportedError("The lab cannot stall PostgreSQL.");
  };
  return {
    name,
    clockControl,
    get isRunning() {
      return server.isRunning;
    },
    start: () => server.start(),
    kill: () => server.kill(),
    losePower: () => server.losePower().then(() => 0),
    // A failover manager never starts an empty server as the primary.
    forgetAll: () => (hasStandby ? void server.close() : server.forgetAll()),
    stall: cannotStall,
    resume: cannotStall,
  };
}

function shopOn(primary: () => Promise<PostgresServer>, { servesStock }: Technique): Shop {
  return {
    async count() {
      const server = await primary();
      // The run may have ended with the server down.
      await server.start();
      const session = await server.connect();
      const totals = await countRows(session).finally(() => session.close());
      const { stock, ...withoutStock } = totals;
      return { unfenced: servesStock ? totals : withoutStock };
    },
  };
}
