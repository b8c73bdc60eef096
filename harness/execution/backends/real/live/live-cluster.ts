/** Real servers and proxies for a user's own processes. Faults are injected on demand instead of from a plan. */
import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { redirectedVariables, type Variables, withGiven } from "../../../clients/lab-variables.ts";
import { inheritedVariables } from "../../../clients/lent-variables.ts";
import { PROGRAM_DATA } from "../../../clients/module/connecting.ts";
import { type GuardSupport, guardSupport, requireGuard } from "../../../infra/guard/guard-support.ts";
import { ServerSet } from "../../../infra/server-set.ts";
import { addressesInVariables } from "../../../infra/variable-servers.ts";
import { allEnded, type Closers } from "../../../infra/async.ts";
import { reservePorts } from "../../../infra/port-reservation.ts";
import { Refusal } from "../../../infra/refusal.ts";
import type { ToxicFault } from "../../../infra/proxy/link-faults.ts";
import { commandRedis } from "../../../infra/resp/ask-redis.ts";
import type { RespValue } from "../../../infra/resp/resp-reader.ts";
import { addressText, onThisMachine } from "../../../infra/resp/server-address.ts";
import { RunClock } from "../../../infra/run-clock.ts";
import type { StallWatch } from "../../../infra/stalls/stall-watch.ts";
import { UsageError } from "../../../../model/errors.ts";
import {
  type Fault,
  type FaultOf,
  isLinkFault,
  isWorkerFault,
  type PlannedFault,
} from "../../../../model/faults/fault.ts";
import type { EventBody, NodeName, WorkerId } from "../../../../model/history/event.ts";
import { at, planWorker } from "../../../../model/plan/builders.ts";
import {
  DEFAULT_SETTINGS,
  type LabSettings,
  majorityOf,
  nodeNames,
} from "../../../../model/plan/lab-settings.ts";
import type { RunPlan } from "../../../../model/plan/run-plan.ts";
import { validateTimeline } from "../../../../model/plan/validate-plan.ts";
import { systemOf } from "../../../systems/registry.ts";
import type { Access, ObserverContext, SystemContext } from "../../../systems/system.ts";
import { portCount } from "../../../systems/topology.ts";
import { type AllowedServers, checkAllowedServers } from "../../allowed-servers.ts";
import type { Backend } from "../../backend.ts";
import type { ClusterNode } from "../cluster-node.ts";
import type { Servers } from "../environment.ts";
import { FaultInjector } from "../fault-injector.ts";
import { type ServerBackend, watchNodes } from "../real-run.ts";
import { createAccess, directPortCount, Endpoints } from "./endpoints.ts";
import { type NamedServer, ProxiedServers, type TcpAddress } from "./proxied-servers.ts";
import type { RunningService, ServiceSpec } from "./service.ts";
import { ServiceContainer, type ServiceImage } from "./service-container.ts";
import { ServiceProcess } from "./service-process.ts";
import { groupOf, type Setup } from "./setup.ts";
import { openRunContext } from "../run-context.ts";

export interface LiveOptions
  extends Setup,
    AllowedServers,
    Pick<Access, "onMismatch">,
    Pick<LabSettings, "nodeCount" | "persistence" | "replicaCount"> {
  readonly backend: Backend;
  readonly instanceCount: number;
  /** Receives fault and key events, in order of arrival. */
  readonly onEvent?: (event: EventBody & { readonly atMs: number }) => void;
  readonly onCommand?: ObserverContext["onCommand"];
}

interface Parts extends Servers {
  readonly backend: Backend;
  readonly context: SystemContext & { readonly stalls: StallWatch };
  readonly clock: RunClock;
  readonly nodes: readonly ClusterNode[];
  readonly endpoints: Endpoints;
  readonly proxied: ProxiedServers;
  readonly servicePorts: readonly number[];
  readonly allowServers: readonly string[];
  readonly guard: GuardSupport;
  readonly record: (body: EventBody, atMs?: number) => void;
}

const DATA_FOLDER = "service-data";
const IN_A_CONTAINER = { kind: "unavailable", reason: "The guard does not reach into a container." } as const;

export class LiveCluster {
  readonly clock: RunClock;
  /** The servers and instances, without faults. */
  readonly plan: RunPlan;
  readonly instances: readonly WorkerId[];
  /** A temporary folder that is removed with the cluster. */
  readonly folder: string;
  /** A Redis server that no fault touches. */
  readonly dataUrl: string;
  /** Knows the servers and the instances. It measures nothing until it is started. */
  readonly stalls: StallWatch;
  /** What the connection guard has refused. The other instances run the same code, so all of them end. */
  readonly refusal = new Refusal(() => {
    // The closers kill each process again, and report a failure.
    for (const service of this.#services) service.kill().catch(() => undefined);
  });
  /** The local addresses without a listener that the instances have tried. */
  readonly closedPorts = new Set<string>();
  readonly #parts: Parts;
  readonly #services: RunningService[] = [];
  readonly #injector: FaultInjector;
  readonly #processes = new Map<WorkerId, RunningService>();
  /** The instance of each `slow-resource` that is in force, by the fault's id. */
  readonly #slowed = new Map<string, WorkerId>();

  private constructor(parts: Parts) {
    this.#parts = parts;
    parts.links.shieldsDelays = true;
    this.clock = parts.clock;
    this.stalls = parts.context.stalls;
    this.plan = parts.context.plan;
    this.folder = parts.context.folder;
    this.instances = this.plan.workers.map(({ id }) => id);
    this.dataUrl = parts.endpoints.dataUrl;
    const nodes = new Map(parts.nodes.map((node) => [node.name, node]));
    this.#injector = new FaultInjector({
      ...parts,
      nodes,
      workers: this.#processes,
      keyLayout: { keyPrefix: "" },
    });
  }

  /** @param closers receives every cleanup, even if the start fails. */
  static async open(options: LiveOptions, closers: Closers): Promise<LiveCluster> {
    const { backend, instanceCount, onEvent, onCommand, onMismatch, allowServers = [] } = options;
    checkAllowedServers(options);
    if (!startsServers(backend))
      throw new UsageError(`The ${backend.name} backend starts no servers. Use local or docker.`);
    const host = await backend.host();
    const plan = planOf(options);
    const access = { ...(await createAccess(options)), onMismatch };
    const context = { ...(await openRunContext({ ...host, plan }, closers)), access };
    const reserve = portsAfter(plan, host.portBase, closers);
    const ports = await reserve(instanceCount + directPortCount(plan, options));
    mkdirSync(join(context.folder, DATA_FOLDER));
    const servers = await host.openServers(context);
    const endpoints = new Endpoints(context, servers.cluster, ports.slice(instanceCount));
    await endpoints.open();
    const clock = new RunClock(process.hrtime.bigint());
    const record = (body: EventBody, atMs = clock.nowMs()): void => onEvent?.({ atMs, ...body });
    const nodes = await watchNodes(servers, context, {
      keyLayout: { keyPrefix: "" },
      originNs: clock.originNs,
      record,
      onCommand,
    });
    return new LiveCluster({
      ...servers,
      backend,
      context,
      clock,
      nodes,
      record,
      endpoints,
      proxied: new ProxiedServers(context, servers.links, async () => Number((await reserve(1))[0])),
      servicePorts: ports,
      allowServers,
      guard: await guardSupport(allowServers),
    });
  }

  /** The nodes through an instance's proxies or, without an instance, bypassing all link faults. */
  urls(instance?: WorkerId): string[] {
    this.#assertKnown(instance);
    return this.#parts.endpoints.urls(instance);
  }

  env(instance?: WorkerId): Variables {
    this.#assertKnown(instance);
    const { endpoints, servicePorts } = this.#parts;
    return {
      ...endpoints.variables(instance),
      CHAOS_DATA_DIR: join(this.folder, DATA_FOLDER),
      ...(instance === undefined
        ? {}
        : { CHAOS_INSTANCE: instance, PORT: String(servicePorts[this.instances.indexOf(instance)]) }),
    };
  }

  /** The inherited variables that now lead to the Redis for data. @param given the user's variables for the process. */
  redirected(given: Variables = {}): Variables {
    const all = redirectedVariables(inheritedVariables(), {
      dataUrl: this.dataUrl,
      permitted: this.#permitted(given),
    });
    return Object.fromEntries(Object.entries(all).filter(([name]) => !(name in given)));
  }

  /** The lab's servers and proxies, the instances, and the servers that the user has named. */
  #permitted(given: Variables): ServerSet {
    const { context, servicePorts, endpoints, proxied, allowServers } = this.#parts;
    const { ports } = context;
    const own = [
      ...servicePorts,
      ...ports.routes.flatMap(({ port, relayPort = port }) => [port, relayPort]),
      ...ports.listeners.map(({ server, channel }) => ports.serverPort(server, channel)),
    ].map((port) => addressText(onThisMachine(port)));
    return new ServerSet([
      ...own,
      ...endpoints.addresses,
      ...proxied.addresses,
      ...allowServers,
      ...addressesInVariables(given),
    ]);
  }

  /** Opens a link from an instance to a user's own server. @returns the address for the instance's client. */
  async proxy(instance: WorkerId, server: NamedServer): Promise<TcpAddress> {
    this.#assertKnown(instance);
    const isNew = !this.#parts.proxied.namesOf(instance).includes(server.name);
    if (isNew && this.#slowed.values().some((slowed) => slowed === instance))
      throw new UsageError(
        `The slowResource of ${instance} would miss this link. Call proxy() before you inject it.`,
      );
    return await this.#parts.proxied.open(instance, server);
  }

  /** Starts a process. Worker faults on `instance` then act on it. */
  spawn(instance: WorkerId | undefined, spec: ServiceSpec): ServiceProcess {
    const env = { ...this.redirected(spec.env), ...withGiven(this.env(instance), spec.env ?? {}) };
    const { guard, context } = this.#parts;
    requireGuard(guard, "the service");
    const started = new ServiceProcess({ ...spec, env }, context.supervisor, {
      support: guard,
      subject: instance ?? "The command of --verify",
      permitted: (): ServerSet => this.#permitted(spec.env ?? {}),
      dataName: PROGRAM_DATA,
      closedPorts: this.closedPorts,
      onStop: (error): void => this.refusal.add(error),
    });
    if (instance !== undefined) this.stalls.add({ role: "worker", process: instance, pid: started.pid });
    return this.#adopt(instance, started);
  }

  /** Like `spawn`, but starts a container. */
  spawnContainer(instance: WorkerId, image: ServiceImage, spec: ServiceSpec): RunningService {
    if (this.#parts.guard.kind !== "off") requireGuard(IN_A_CONTAINER, `the image ${image.name}`);
    const env = withGiven(this.env(instance), spec.env ?? {});
    const folder = join(this.folder, DATA_FOLDER);
    // The image may run as any user. The folder above stays private.
    chmodSync(folder, 0o777);
    const { supervisor } = this.#parts.context;
    const { caFolder } = this.#parts.endpoints;
    const folders = caFolder === undefined ? [folder] : [folder, caFolder];
    const onStarted = (pid: number | undefined): void =>
      this.stalls.add({ role: "worker", process: instance, pid });
    return this.#adopt(
      instance,
      new ServiceContainer({ ...spec, env, instance, image, folders, onStarted }, supervisor),
    );
  }

  #adopt<Started extends RunningService>(instance: WorkerId | undefined, started: Started): Started {
    const { closers } = this.#parts.context;
    closers.add(() => started.kill());
    if (instance !== undefined) this.#processes.set(instance, started);
    this.#services.push(started);
    return started;
  }

  /** Resolves when the fault is in force. It lasts until `heal`, whatever duration it states. */
  async inject(id: string, asked: Fault): Promise<PlannedFault> {
    const fault = asked.kind === "slow-resource" ? this.#slowLinksFor(asked) : asked;
    const planned = { id, when: at(0), fault };
    if (isLinkFault(fault)) this.#assertLinks(fault);
    this.#assertPossible({ ...planned, fault: this.#asOnNodes(fault) });
    await this.#injector.perform({ kind: "apply-fault", fault: planned });
    if (asked.kind === "slow-resource") this.#slowed.set(id, asked.worker);
    return { ...planned, when: at(Math.round(this.clock.nowMs())) };
  }

  /** A toxic leaves no event, because a history has no such fault. @returns the function that removes it. */
  async addToxic(id: string, toxic: ToxicFault): Promise<() => Promise<void>> {
    const { links } = this.#parts;
    this.#assertLinks(toxic);
    await links.apply(id, toxic);
    return () => links.heal(id);
  }

  /** The protected resource of an instance is whatever it reaches through `proxy`. */
  #slowLinksFor({ worker, latencyMs }: FaultOf<"slow-resource">): Fault {
    this.#assertKnown(worker);
    const nodes = this.#parts.proxied.namesOf(worker);
    if (nodes.length === 0)
      throw new UsageError(
        `Cannot inject slow-resource: ${worker} has no link to a server of yours. Open one with proxy("${worker}", { host, port }).`,
      );
    return { kind: "slow-link", workers: [worker], nodes, direction: "request", latencyMs };
  }

  #assertLinks({ workers, nodes }: Pick<ToxicFault, "workers" | "nodes">): void {
    for (const worker of workers) {
      this.#assertKnown(worker);
      const linked = [...this.plan.nodes, ...this.#parts.proxied.namesOf(worker)];
      const unknown = nodes.find((node) => !linked.includes(node));
      if (unknown !== undefined)
        throw new UsageError(
          `${worker} has no link to ${unknown}. Use one of ${linked.join(", ")}, or open a link with proxy().`,
        );
    }
  }

  /** A plan knows no proxied server. A link to one can have the same faults as a link to the node A. */
  #asOnNodes(fault: Fault): Fault {
    if (!isLinkFault(fault)) return fault;
    const proxied = fault.workers.flatMap((worker) => this.#parts.proxied.namesOf(worker));
    return {
      ...fault,
      nodes: [...new Set(fault.nodes.map((node) => (proxied.includes(node) ? "A" : node)))],
    };
  }

  #assertPossible(planned: PlannedFault): void {
    const { fault } = planned;
    const { workers, staging, demands, limitMs, settings, topology } = this.plan;
    validateTimeline({ workers, staging, demands, limitMs, faults: [planned] }, "of the cluster", {
      ...settings,
      topology,
    });
    const whyNot = this.#whyNot(fault) ?? this.#parts.backend.whyNot({ ...this.plan, faults: [planned] });
    if (whyNot !== undefined) throw new UsageError(`Cannot inject ${fault.kind}: ${whyNot}`);
  }

  async heal(fault: PlannedFault): Promise<void> {
    await this.#injector.perform({ kind: "heal-fault", fault });
    this.#slowed.delete(fault.id);
  }

  /** Sends a command of the lab to a node's primary, bypassing all link faults. @throws Error if it does not succeed. */
  command(node: NodeName, args: readonly string[]): Promise<RespValue> {
    const { cluster, context } = this.#parts;
    const channel = cluster.nodes.find(({ name }) => name === node)?.group?.primary.channel;
    return commandRedis(
      onThisMachine(context.ports.serverPort(node, channel), context.access?.password),
      args,
    );
  }

  /** Waits for outstanding key events. @throws InfrastructureError if some were missed. */
  async finish(): Promise<void> {
    await allEnded(this.#parts.nodes.map((node) => node.finish()));
  }

  #assertKnown(instance: WorkerId | undefined): void {
    if (instance !== undefined && !this.instances.includes(instance))
      throw new UsageError(`There is no instance ${instance}. Use one of ${this.instances.join(", ")}.`);
  }

  #whyNot(fault: Fault): string | undefined {
    if (fault.kind === "pause-worker" || fault.kind === "crash-worker") {
      return this.#processes.get(fault.worker)?.isEnding === false
        ? undefined
        : `${fault.worker} has no process. Start one with spawn().`;
    }
    if (fault.kind === "fail-over" && fault.outrunsReplication === true)
      return "inject hold-replication first, instead of outrunsReplication.";
    const { topology } = this.plan;
    if (fault.kind === "fail-over" && topology !== undefined && this.#parts.nodes[0]?.canAnswer === false)
      return `${fault.node} is down or stalled. Heal that fault first.`;
    if (fault.kind === "errors" && fault.reply === "READONLY" && topology === "cluster")
      return "a primary in cluster mode never answers READONLY. Use OOM.";
    if (fault.kind === "evict-key") return "a real server chooses which keys to evict. Use delete-key.";
    return isWorkerFault(fault) || fault.kind === "rewind-counter"
      ? "it applies only to the lab's own workers."
      : undefined;
  }
}

/** Reserves further ports until the cluster closes. With a `portBase`, they follow those of the plan without a gap. */
function portsAfter(
  plan: RunPlan,
  portBase: number | undefined,
  closers: Closers,
): (count: number) => Promise<readonly number[]> {
  let takenCount = portCount(plan, systemOf(plan).topology);
  return async (count) => {
    const reserved = await reservePorts(count, portBase === undefined ? {} : { base: portBase + takenCount });
    closers.add(() => reserved.release());
    takenCount += count;
    return reserved.ports;
  };
}

function startsServers(backend: Backend): backend is ServerBackend {
  return "host" in backend;
}

/** Instances take the place of workers, so each gets its own proxies. Their workload is never run. */
function planOf(options: LiveOptions): RunPlan {
  const { nodeCount, persistence, instanceCount } = options;
  const topology = groupOf(options);
  const replicaCount = topology === undefined ? options.replicaCount : 1;
  const settings = {
    ...DEFAULT_SETTINGS,
    nodeCount,
    persistence,
    replicaCount,
    quorum: majorityOf(nodeCount),
  };
  return {
    version: 1,
    scenario: "chaos",
    variant: "service",
    ...(topology !== undefined && { topology }),
    strategy: "service",
    seed: "1",
    nodes: nodeNames(nodeCount),
    settings,
    workers: Array.from({ length: instanceCount }, (_, index) =>
      planWorker(`W${index + 1}`, settings, { startWhen: at(0) }),
    ),
    faults: [],
    staging: [],
    demands: { contention: true, events: [] },
    limitMs: 3_600_000,
  };
}
