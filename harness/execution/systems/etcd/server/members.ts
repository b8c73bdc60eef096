/**
 * Starts three etcd members, with a proxy on each directed link between them.
 *
 * A member has one peer URL for the whole cluster, but each of its two peers must use a different proxy. So the
 * members form a ring. The URL is the link from the member's predecessor. Its successor has its own link as
 * HTTP_PROXY instead, which works because etcd serves a proxied request like a direct one.
 */
import { join } from "node:path";
import { z } from "zod";
import { allEnded } from "../../../infra/async.ts";
import { serverImage } from "../../../infra/docker/images.ts";
import { pollUntil } from "../../../infra/poll.ts";
import { ETCD_ENVIRONMENT, requireServer } from "../../../infra/programs.ts";
import { UnsupportedError } from "../../../../model/errors.ts";
import { PATIENCE_MS } from "../../../../model/patience.ts";
import type { NodeName } from "../../../../model/history/event.ts";
import { consensusCluster } from "../../consensus.ts";
import {
  type LaunchCommand,
  type CreateServer,
  inContainers,
  inProcesses,
  type ManagedServer,
  type ServerPlace,
} from "../../managed-server.ts";
import type { Cluster, DockerContext, LocalContext } from "../../system.ts";
import { post } from "../client/gateway.ts";

const MEMBER_COUNT = 3;
const STATUS = z.object({ header: z.object({ member_id: z.string() }), leader: z.string().optional() });
const MEMBERS = z.object({
  members: z.array(z.object({ ID: z.string(), name: z.string().optional(), peerURLs: z.array(z.string()) })),
});

const FLAGS = [
  // Half the defaults, which lowers the shortest lease from 2 s to 1 s.
  "--heartbeat-interval=50",
  "--election-timeout=500",
  // The default since 3.5: a member that was cut off does not force an election when it returns.
  "--pre-vote=true",
  // The check refuses membership changes in a cluster that is less than 5 s old.
  "--strict-reconfig-check=false",
  "--logger=zap",
  "--log-level=warn",
];

export async function startProcesses(context: LocalContext): Promise<Cluster> {
  const { path } = await requireServer("etcd");
  // Go ignores HTTP_PROXY for loopback addresses. As a destination, 0.0.0.0 also means this machine.
  return await new Members(context, path, "0.0.0.0").start(await inProcesses(context));
}

export async function startContainers(context: DockerContext): Promise<Cluster> {
  const create = await inContainers(context, serverImage("etcd"));
  return await new Members(context, "etcd", context.proxyHost).start(create);
}

class Members {
  readonly #context: LocalContext | DockerContext;
  readonly #names: readonly NodeName[];
  readonly #program: string;
  readonly #peerHost: string;
  #isFormed = false;

  constructor(context: LocalContext | DockerContext, program: string, peerHost: string) {
    this.#context = context;
    this.#names = context.plan.nodes;
    this.#program = program;
    this.#peerHost = peerHost;
  }

  async start(create: CreateServer): Promise<Cluster> {
    if (this.#names.length !== MEMBER_COUNT) {
      throw new UnsupportedError(
        `The lab runs etcd with ${MEMBER_COUNT} members: set nodeCount to ${MEMBER_COUNT}.`,
      );
    }
    await this.#context.linksOpen;
    const nodes = this.#names.map((name) => this.#server(name, create));
    await this.#context.startLimit(() => allEnded(nodes.map((node) => node.start())));
    const cluster = consensusCluster(this.#context, {
      nodes,
      scheme: "http://",
      isLeader: async (name, limitMs) => {
        const { header, leader } = await this.#status(name, limitMs);
        return header.member_id === leader;
      },
    });
    await pollUntil((limitMs) => this.#leadFromFirst(limitMs), {
      needs: nodes,
      failure: "The etcd members did not agree on a leader",
    });
    await allEnded(nodes.map((node) => node.syncDisk()));
    this.#isFormed = true;
    return cluster;
  }

  #server(name: NodeName, create: CreateServer): ManagedServer {
    // The client port stays silent until there is a quorum; the peer port does not.
    const url = `http://127.0.0.1:${this.#context.ports.serverPort(name, "peer")}/version`;
    return create({
      name,
      command: (place) => this.#command(name, place),
      answers: async (limitMs) => {
        const response = await fetch(url, { signal: AbortSignal.timeout(limitMs) });
        return (await response.text()).includes("etcdserver");
      },
    });
  }

  /** Moves the leadership to the first member, so that every run starts alike. True once all members follow it. */
  async #leadFromFirst(limitMs: number): Promise<true | undefined> {
    const statuses = await Promise.all(this.#names.map((name) => this.#status(name, limitMs)));
    const targetID = statuses[0]?.header.member_id;
    if (statuses.every(({ leader }) => leader === targetID)) return true;
    const current = this.#names[statuses.findIndex(({ header, leader }) => header.member_id === leader)];
    if (current !== undefined)
      await this.#ask(current, "maintenance/transfer-leadership", { body: { targetID }, limitMs });
    return undefined;
  }

  async #command(name: NodeName, { folder, bindHost, isEmpty }: ServerPlace): Promise<LaunchCommand> {
    const { ports, proxyHost } = this.#context;
    const data = join(folder, "data");
    if (this.#isFormed && isEmpty) await this.#replace(name);
    return {
      program: this.#program,
      args: [
        ...FLAGS,
        `--name=${name}`,
        `--data-dir=${data}`,
        `--listen-client-urls=http://${bindHost}:${ports.serverPort(name)}`,
        `--advertise-client-urls=http://127.0.0.1:${ports.serverPort(name)}`,
        `--listen-peer-urls=http://${bindHost}:${ports.serverPort(name, "peer")}`,
        `--initial-advertise-peer-urls=${this.#peerUrl(name)}`,
        `--initial-cluster=${this.#names.map((member) => `${member}=${this.#peerUrl(member)}`).join(",")}`,
        `--initial-cluster-state=${this.#isFormed ? "existing" : "new"}`,
      ],
      environment: {
        ...ETCD_ENVIRONMENT,
        HTTP_PROXY: `http://${proxyHost}:${ports.linkPort(name, this.#neighbour(name, -1), "peer")}`,
        NO_PROXY: new URL(this.#peerUrl(this.#neighbour(name, 1))).host,
      },
    };
  }

  /** etcd refuses a known member that has lost its log. As an operator would, this removes it and adds a new one. */
  async #replace(name: NodeName): Promise<void> {
    const url = this.#peerUrl(name);
    const isReplacedOn = async (peer: NodeName, limitMs: number): Promise<boolean> => {
      const { members } = MEMBERS.parse(await this.#ask(peer, "cluster/member/list", { limitMs }));
      const member = members.find(({ peerURLs }) => peerURLs.includes(url));
      // A member has no name until its first start.
      if (member !== undefined && member.name === undefined) return true;
      if (member === undefined)
        await this.#ask(peer, "cluster/member/add", { body: { peerURLs: [url] }, limitMs });
      else await this.#ask(peer, "cluster/member/remove", { body: { ID: member.ID }, limitMs });
      return false;
    };
    await pollUntil(
      async (limitMs) =>
        ((await isReplacedOn(this.#neighbour(name, 1), limitMs)) &&
          (await isReplacedOn(this.#neighbour(name, -1), limitMs))) ||
        undefined,
      {
        // One of them may be cut off for a lease.
        limitMs: PATIENCE_MS + this.#context.plan.settings.ttlMs,
        failure: `Replacing etcd member ${name} needs both other members, which did not agree`,
      },
    );
  }

  #neighbour(name: NodeName, step: 1 | -1): NodeName {
    return this.#names.at((this.#names.indexOf(name) + step) % MEMBER_COUNT) ?? name;
  }

  #peerUrl(name: NodeName): string {
    return `http://${this.#peerHost}:${this.#context.ports.linkPort(this.#neighbour(name, -1), name, "peer")}`;
  }

  async #status(name: NodeName, limitMs: number): Promise<z.infer<typeof STATUS>> {
    return STATUS.parse(await this.#ask(name, "maintenance/status", { limitMs }));
  }

  #ask(
    name: NodeName,
    path: string,
    { body = {}, limitMs }: { body?: object; limitMs: number },
  ): Promise<unknown> {
    return post(`http://127.0.0.1:${this.#context.ports.serverPort(name)}/v3/${path}`, body, limitMs);
  }
}
