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
import { UnsupportedError } from "../../../model/errors.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { consensusCluster, ELECTION_LIMIT_MS, PROBE_LIMIT_MS } from "../../consensus.ts";
import {
  type Command,
  type CreateServer,
  inContainers,
  inProcesses,
  type ManagedServer,
  type ServerPlace,
} from "../../managed-server.ts";
import type { Cluster, DockerContext, LocalContext } from "../../system.ts";
import { post } from "../client/gateway.ts";

const MEMBER_COUNT = 3;
const REPLACE_LIMIT_MS = 15_000;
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
      isLeader: async (name) => {
        const { header, leader } = await this.#status(name);
        return header.member_id === leader;
      },
    });
    await pollUntil(async () => this.#leadFromFirst(await cluster.leader()), {
      limitMs: ELECTION_LIMIT_MS,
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
      answers: async () => {
        const response = await fetch(url, { signal: AbortSignal.timeout(PROBE_LIMIT_MS) });
        return (await response.text()).includes("etcdserver");
      },
    });
  }

  /** Moves the leadership to the first member, so that every run starts alike. True once all members follow it. */
  async #leadFromFirst(current: NodeName): Promise<true | undefined> {
    const statuses = await Promise.all(this.#names.map((name) => this.#status(name)));
    const targetID = statuses[0]?.header.member_id;
    if (statuses.every(({ leader }) => leader === targetID)) return true;
    await this.#ask(current, "maintenance/transfer-leadership", { targetID });
    return undefined;
  }

  async #command(name: NodeName, { folder, bindHost, isEmpty }: ServerPlace): Promise<Command> {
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
    const isReplacedOn = async (peer: NodeName): Promise<boolean> => {
      const { members } = MEMBERS.parse(await this.#ask(peer, "cluster/member/list"));
      const member = members.find(({ peerURLs }) => peerURLs.includes(url));
      // A member has no name until its first start.
      if (member !== undefined && member.name === undefined) return true;
      if (member === undefined) await this.#ask(peer, "cluster/member/add", { peerURLs: [url] });
      else await this.#ask(peer, "cluster/member/remove", { ID: member.ID });
      return false;
    };
    await pollUntil(
      async () =>
        ((await isReplacedOn(this.#neighbour(name, 1))) && (await isReplacedOn(this.#neighbour(name, -1)))) ||
        undefined,
      {
        // One of them may be cut off for a lease.
        limitMs: REPLACE_LIMIT_MS + this.#context.plan.settings.ttlMs,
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

  async #status(name: NodeName): Promise<z.infer<typeof STATUS>> {
    return STATUS.parse(await this.#ask(name, "maintenance/status"));
  }

  #ask(name: NodeName, path: string, body: object = {}): Promise<unknown> {
    return post(`http://127.0.0.1:${this.#context.ports.serverPort(name)}/v3/${path}`, body, PROBE_LIMIT_MS);
  }
}
