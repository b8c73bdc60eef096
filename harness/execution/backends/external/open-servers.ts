/** Prepares external servers for one run. It starts nothing and reverts every change. */
import { NS_PER_MS } from "../../../model/time-units.ts";
import { allEnded } from "../../infra/async.ts";
import { type NodeClock, startNodeClock } from "../../infra/clock/node-clock.ts";
import { compiledFile } from "../../infra/paths.ts";
import { reservePorts } from "../../infra/port-reservation.ts";
import type { LinkFaults } from "../../infra/proxy/link-faults.ts";
import { openRelays } from "../../infra/proxy/relays.ts";
import type { NodeName, WorkerId } from "../../../model/history/event.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { RedisServers } from "../../systems/redis/cluster.ts";
import { onThisMachine, type ServerAddress, urlOf } from "../../infra/resp/server-address.ts";
import type { RedisServer } from "../../systems/redis/server/redis-server.ts";
import type { SystemContext } from "../../systems/system.ts";
import { type ExternalCluster, type ExternalMember, membersOf } from "./external-cluster.ts";
import { enterServer } from "./lab-keys.ts";
import { keyPrefixOf, runLabel, type RunLabel } from "./lab-label.ts";
import { leaveCluster, type LeftCluster } from "./leave-cluster.ts";
import { type LinkPorts, openLinks, type OpenLinks } from "./open-links.ts";
import { type Ask, withSession } from "./redis-session.ts";

export interface ExternalServersOptions extends Pick<SystemContext, "supervisor" | "closers" | "runLabel"> {
  readonly plan: Pick<RunPlan, "nodes"> & {
    readonly workers: readonly { readonly id: string }[];
  };
  readonly cluster: ExternalCluster;
  readonly listenHost: string;
  readonly linkPorts: LinkPorts;
}

export interface ExternalServers extends RedisServers, Pick<OpenLinks, "links"> {}

const CLEANUP_MODULE = "harness/execution/backends/external/leave-cluster.ts";

/** @throws InfrastructureError when a server refuses what a run needs. */
export async function openExternalServers(options: ExternalServersOptions): Promise<ExternalServers> {
  const { plan, cluster, closers, linkPorts } = options;
  const { workers } = plan;
  const label = runLabel(Date.now(), options.runLabel);
  const members = membersOf(cluster, plan.nodes);
  const ports: number[] = [];
  // Runs last, so that the ports are reused only after the proxies are gone.
  closers.add(() => linkPorts.giveBack(ports));
  promiseToLeave(options, {
    label,
    toxiproxyUrl: cluster.toxiproxyUrl,
    servers: members.map(({ address }) => address),
  });

  const clocks = await allEnded(members.map((member) => enter(member, label)));
  const opened = await openLinks({ ...options, members, workers, label });
  ports.push(...opened.ports);
  const { links, linkTo } = opened;
  return {
    nodes: clocks.map(
      ({ member, clock }) =>
        new ExternalNode({ ...member, clock, links, workers: workers.map(({ id }) => id) }),
    ),
    links,
    counterUrl: counterUrlOf(members),
    linkTo,
    keyPrefix: keyPrefixOf(label),
    clockUncertaintyMs: Math.max(...clocks.map(({ uncertaintyMs }) => uncertaintyMs)),
  };
}

/** Puts a relay in front of each proxy, which may run on another machine. The senders on a TLS link stay unknown. */
export async function withRelays(
  servers: ExternalServers,
  { plan, closers }: SystemContext,
): Promise<ExternalServers> {
  const plain = plan.workers
    .flatMap(({ id: worker }) =>
      plan.nodes.map((node) => ({ worker, node, to: servers.linkTo(worker, node) })),
    )
    .filter(({ to }) => to.tlsHost === undefined);
  if (plain.length === 0) return servers;
  const reserved = await reservePorts(plain.length);
  closers.add(() => reserved.release());
  const relays = plain.map((link, index) => ({ ...link, port: reserved.ports[index] ?? 0 }));
  const setListening = await openRelays(relays, closers);
  const portOf = (worker: WorkerId, node: NodeName): number | undefined =>
    relays.find((relay) => relay.worker === worker && relay.node === node)?.port;
  servers.links.onAccepting = async ({ from, node }, isAccepting) => {
    const port = portOf(from, node);
    if (port !== undefined) await setListening(port, isAccepting);
  };
  const linkTo: ExternalServers["linkTo"] = (worker, node) => {
    const port = portOf(worker, node);
    return { ...servers.linkTo(worker, node), ...(port !== undefined && onThisMachine(port)) };
  };
  return { ...servers, linkTo };
}

/** Said before there is anything to take away: the supervisor does it where this process cannot. */
function promiseToLeave({ supervisor, closers }: ExternalServersOptions, left: LeftCluster): void {
  supervisor.watchCleanup(left.label, { module: compiledFile(CLEANUP_MODULE), data: left });
  closers.add(async () => {
    await leaveCluster(left);
    supervisor.forgetCleanup(left.label);
  });
}

async function enter(
  member: ExternalMember,
  label: RunLabel,
): Promise<MeasuredClock & { readonly member: ExternalMember }> {
  return await withSession(member.address, async (ask) => {
    await enterServer(ask, label);
    return { member, ...(await measureClock(ask)) };
  });
}

/** On the first node, but past the links, so that no fault touches it. */
function counterUrlOf([first]: readonly ExternalMember[]): string {
  if (first === undefined) throw new Error("a run has nodes");
  return urlOf(first.address);
}

// The lab never starts or stops an external node. It stalls one by delaying its own workers' requests only.

export interface ExternalNodeParts {
  readonly name: NodeName;
  readonly address: ServerAddress;
  readonly clock: NodeClock;
  readonly links: LinkFaults;
  readonly workers: readonly WorkerId[];
}

export class ExternalNode implements RedisServer {
  readonly name: NodeName;
  readonly address: ServerAddress;
  readonly clock: NodeClock;
  readonly clockControl = undefined;
  readonly isRunning = true;
  readonly #links: LinkFaults;
  readonly #workers: readonly WorkerId[];

  constructor({ name, address, clock, links, workers }: ExternalNodeParts) {
    this.name = name;
    this.address = address;
    this.clock = clock;
    this.#links = links;
    this.#workers = workers;
  }

  stall(): Promise<void> {
    return this.#links.apply(this.#stallId, {
      kind: "hold-link",
      workers: this.#workers,
      nodes: [this.name],
    });
  }

  resume(): Promise<void> {
    return this.#links.heal(this.#stallId);
  }

  start(): Promise<void> {
    return this.#refuse("start");
  }

  kill(): Promise<void> {
    return this.#refuse("kill");
  }

  losePower(): Promise<number> {
    return this.#refuse("cut the power of");
  }

  forgetAll(): void {
    throw new Error(`the lab may not empty the external node ${this.name}`);
  }

  get #stallId(): string {
    return `stall-of-${this.name.toLowerCase()}`;
  }

  /** The backend refuses a plan that asks for it before anything is done. */
  #refuse(what: string): Promise<never> {
    return Promise.reject(new Error(`the lab may not ${what} the external node ${this.name}`));
  }
}

// The wall clock of a server on another machine, measured: its stamps are turned into this machine's time by it, as
// exactly as the shortest of some questions was answered.

interface MeasuredClock {
  readonly clock: NodeClock;
  /** How far it may be off. */
  readonly uncertaintyMs: number;
}

const QUESTIONS = 8;

async function measureClock(ask: Ask): Promise<MeasuredClock> {
  const readings = [];
  for (let question = 0; question < QUESTIONS; question++) readings.push(await readClock(ask));
  const best = readings.reduce((one, other) => (other.tookNs < one.tookNs ? other : one));
  return {
    clock: startNodeClock(best),
    uncertaintyMs: Number(best.tookNs) / 2 / NS_PER_MS,
  };
}

async function readClock(ask: Ask) {
  const askedNs = process.hrtime.bigint();
  const answer = await ask("TIME");
  const tookNs = process.hrtime.bigint() - askedNs;
  const [seconds, micros] = Array.isArray(answer) ? answer.map(String) : [];
  if (seconds === undefined || micros === undefined) throw new Error("its reply to TIME is invalid");
  return {
    tookNs,
    // Between question and answer, wherever that was.
    anchorMonotonicNs: askedNs + tookNs / 2n,
    anchorShownNs: BigInt(seconds) * 1_000_000_000n + BigInt(micros) * 1_000n,
  };
}
