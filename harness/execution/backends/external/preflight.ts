/** Checks external servers before the first run. */
import { randomUUID } from "node:crypto";
import { factsFromAnswers, checkNodes, type NodeFacts } from "../../../../src/internal.ts";
import { allEnded, Closers } from "../../infra/async.ts";
import { REDIS_MAJOR_MIN } from "../../infra/programs.ts";
import type { Supervisor } from "../../infra/supervisor/supervisor.ts";
import { InfrastructureError, messageOf, UsageError } from "../../../model/errors.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";
import { nodeNames } from "../../../model/plan/lab-settings.ts";
import { NodeObserver } from "../../systems/redis/observer/node-observer.ts";
import { askRedis } from "../../infra/resp/ask-redis.ts";
import { respText } from "../../infra/resp/resp-reader.ts";
import { addressText, type ServerAddress } from "../../infra/resp/server-address.ts";
import type { ExternalCluster } from "./external-cluster.ts";
import { findLabKeys, scan } from "./lab-keys.ts";
import { isLabKey } from "./lab-label.ts";
import type { LinkPorts } from "./open-links.ts";
import { type ExternalServers, openExternalServers } from "./open-servers.ts";
import { type Ask, withSession } from "./redis-session.ts";

export interface ExaminedNode {
  /** `host:port`. */
  readonly name: string;
  readonly facts: NodeFacts;
  /** A description of a key that is not the lab's, if there is one. */
  readonly foreignKey: string | undefined;
  /** The keys of past and current runs. */
  readonly labKeys: readonly string[];
}

const KEY_SHOWN_CHARACTERS = 40;

/** @throws InfrastructureError if a server does not answer. */
export function examineNodes(servers: readonly ServerAddress[]): Promise<readonly ExaminedNode[]> {
  return allEnded(
    servers.map((server) => withSession(server, (ask) => examineNode(ask, addressText(server)))),
  );
}

/** @throws UsageError if an address is wrong or a server is unsuitable. */
export function checkExternalNodes(
  nodes: readonly Omit<ExaminedNode, "labKeys">[],
  { allowsOtherKeys }: { readonly allowsOtherKeys: boolean },
): void {
  const reports = nodes.map(({ name: node, facts }) => ({ kind: "told", node, facts }) as const);
  const refusal = checkNodes(reports).find(({ severity }) => severity === "refusal");
  if (refusal !== undefined) throw new UsageError(`${refusal.message}.`);
  const old = nodes.find(({ facts: { version } }) => isTooOld(version));
  if (old !== undefined) {
    throw new UsageError(
      `${old.name} is ${old.facts.version ?? "of an unknown version"}; the lab needs Redis ${REDIS_MAJOR_MIN} or newer, or Valkey.`,
    );
  }
  const shared = nodes.find(({ foreignKey }) => foreignKey !== undefined);
  if (shared === undefined || allowsOtherKeys) return;
  throw new UsageError(
    `${shared.name} holds keys of another application (${shared.foreignKey ?? ""}): use dedicated servers, or pass --allow-other-keys.`,
  );
}

function isTooOld(version: string | undefined): boolean {
  const major = /^redis (\d+)\./.exec(version ?? "")?.[1];
  return major !== undefined && Number(major) < REDIS_MAJOR_MIN;
}

async function examineNode(ask: Ask, name: string): Promise<ExaminedNode> {
  const info = String(await ask("INFO"));
  const facts = factsFromAnswers({ info, role: undefined, config: undefined });
  return {
    name,
    facts: { ...facts, givenAs: "server", clock: undefined, denied: [] },
    foreignKey: await findForeignKey(ask, info),
    labKeys: await findLabKeys(ask),
  };
}

async function findForeignKey(ask: Ask, info: string): Promise<string | undefined> {
  const databases = [...info.matchAll(/^db(\d+):keys=(\d+)/gm)].map(([, number]) => number);
  const other = databases.find((number) => number !== "0");
  if (other !== undefined) return `some in database ${other}`;
  if (databases.length === 0) return undefined;
  for await (const keys of scan(ask, "*")) {
    const foreign = keys.find((key) => !isLabKey(key));
    if (foreign !== undefined) return JSON.stringify(foreign.slice(0, KEY_SHOWN_CHARACTERS));
  }
  return undefined;
}

// The dry run opens and closes everything that a run needs, without workers.

export interface DryRun {
  readonly cluster: ExternalCluster;
  /** In the order of the nodes. */
  readonly runIds: readonly (string | undefined)[];
  readonly supervisor: Supervisor;
  readonly linkPorts: LinkPorts;
}

const WORKER = { id: "W1" };

/**
 * @returns the interface on which Toxiproxy has to listen so that its proxies are reached from here.
 * @throws UsageError, InfrastructureError
 */
export async function dryRun(options: DryRun): Promise<string> {
  let failure: unknown;
  for (const listenHost of options.cluster.listen.hosts) {
    try {
      await dryRunOn(listenHost, options);
      return listenHost;
    } catch (cause) {
      if (!(cause instanceof UnreachedProxy)) throw cause;
      failure ??= cause;
    }
  }
  throw failure;
}

/** Another interface may be worth a try. */
class UnreachedProxy extends InfrastructureError {}

async function dryRunOn(listenHost: string, options: DryRun): Promise<void> {
  const { cluster, runIds } = options;
  const closers = new Closers();
  try {
    const plan = { nodes: nodeNames(cluster.nodes.length), workers: [WORKER] };
    const servers = await openExternalServers({
      ...options,
      plan,
      closers,
      listenHost,
      runLabel: randomUUID(),
    });
    await allEnded(
      plan.nodes.map((node, index) => passThrough(node, { servers, cluster, runId: runIds[index] })),
    );
    await allEnded(servers.nodes.map((node) => watch(node, closers)));
  } finally {
    await closers.closeAll();
  }
}

async function passThrough(
  node: string,
  {
    servers,
    cluster,
    runId,
  }: { servers: ExternalServers; cluster: ExternalCluster; runId: string | undefined },
): Promise<void> {
  const link = servers.linkTo(WORKER.id, node);
  const upstream = cluster.nodes[servers.nodes.findIndex(({ name }) => name === node)]?.upstream ?? "";
  const info = await askRedis(link, ["INFO", "server"], { limitMs: PATIENCE_MS }).catch((cause: unknown) => {
    const why = messageOf(cause);
    throw new UnreachedProxy(
      `Cannot connect through Toxiproxy to ${upstream} (${why}): its ports must be reachable from here (--toxiproxy-listen), and it may know the node by another name (--toxiproxy-upstreams).`,
      { cause },
    );
  });
  if (runId === undefined || respText(info)?.includes(`run_id:${runId}`) === true) return;
  throw new UsageError(
    `Toxiproxy reaches a different server at ${upstream} than the lab does: set its node addresses with --toxiproxy-upstreams.`,
  );
}

async function watch({ name, address: server, clock }: ExternalServers["nodes"][number], closers: Closers) {
  const observer = new NodeObserver({
    node: name,
    server,
    clockOf: () => clock,
    originNs: process.hrtime.bigint(),
    keys: { prefix: "", resources: ["nothing"], isObserved: () => false },
    onEvent: () => undefined,
  });
  closers.add(() => observer.close());
  await observer.watch();
}
