/** The Vitest fixture for a test that drives its own application. See docs/reference/api.md. */
import { z } from "zod";
import type { AllowedServers } from "../../execution/backends/allowed-servers.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import { ignoredFieldSentences } from "../../execution/backends/ignored-fields.ts";
import type { LiveCluster } from "../../execution/backends/real/live/live-cluster.ts";
import { outputOf, setOnly } from "../../execution/backends/real/live/service.ts";
import { nodeCountOf, TOPOLOGIES } from "../../execution/backends/real/live/setup.ts";
import { lendVariables } from "../../execution/clients/lent-variables.ts";
import { Closers, SerialQueue } from "../../execution/infra/async.ts";
import { withHostNames } from "../../execution/infra/host-names.ts";
import { UsageError } from "../../model/errors.ts";
import { type Fault, faultDurationMs, LEADER } from "../../model/faults/fault.ts";
import { PORT_MAX } from "../../model/network.ts";
import type { Persistence } from "../../model/plan/lab-settings.ts";
import { SETTINGS_SCHEMA } from "../../model/plan/settings-schema.ts";
import { parseInput } from "../../model/schema-errors.ts";
import { strictObject } from "../../model/strict-object.ts";
import { checkInjection, type Injection } from "../lab/fault-functions.ts";
import { refuseIgnored } from "../lab/ignored-options.ts";
import type { ToxicInjection } from "./toxic.ts";
import { afterThisTest, backendFor, CLOSING_LIMIT_MS, type TestContext } from "./use-lab.ts";

export interface ClusterOptions extends AllowedServers {
  /** Default: `local`. */
  readonly backend?: "local" | "docker" | Backend;
  /**
   * `masters`, the default, starts independent servers. `sentinel` and `cluster` start one primary with one replica,
   * which together are the node A.
   */
  readonly topology?: "masters" | "sentinel" | "cluster";
  /** Clients must use TLS, and trust the file in `CHAOS_REDIS_CA` of `env`. */
  readonly tls?: boolean;
  /** Clients must log in. The password is in the URLs, and in `CHAOS_REDIS_PASSWORD` of `env`. */
  readonly password?: boolean;
  /** Redis masters, 1 to 9, named A, B, C and so on. Default: 5, or 1 with another topology. */
  readonly nodes?: number;
  /** Sets of proxies, 1 to 9, named W1, W2 and so on. Default: 3. */
  readonly instances?: number;
  readonly persistence?: Persistence;
  readonly replicaCount?: number;
}

export interface Service {
  readonly pid: number;
  /** The exit code, or the name of a signal. */
  readonly exited: Promise<number | string>;
  /** Standard output and standard error so far, up to the last 16 MB. */
  readonly output: () => string;
}

/** A TCP server of your own, such as a database. */
export interface ProxiedServer {
  readonly host: string;
  readonly port: number;
  /** Its name in a link fault, in lower case, as in `cutLink("W1", "resource")`. Default: `resource`. */
  readonly name?: string;
}

export interface Cluster {
  /** A Redis server that no fault touches. */
  readonly dataUrl: string;
  /** The nodes through an instance's proxies or, without an instance, bypassing all link faults. */
  readonly urls: (instance?: string) => string[];
  /** The environment variables that `redlock-lab chaos` gives an instance. */
  readonly env: (instance: string) => Record<string, string>;
  /**
   * Puts an instance's link to your own server behind Toxiproxy. Link faults then take the server's name in place of a
   * node, and `slowResource` delays the instance's requests to all such servers.
   * The instances may then change any data on that server.
   * @returns the address that the instance's client must use.
   */
  readonly proxy: (instance: string, server: ProxiedServer) => Promise<{ host: string; port: number }>;
  /**
   * Starts a command with those variables. `pause` and `crashWorker` then act on all of its processes.
   * If it tries to connect to a server that you have not named, the lab kills it and fails the test. An address in
   * `env` is allowed, and so is a listener of the test's own process.
   */
  readonly spawn: (instance: string, command: readonly string[], env?: Record<string, string>) => Service;
  /**
   * Injects the faults in order. Each lasts until `heal` or the end of its duration.
   * @returns when all are in force: the id of the fault, or one id that stands for all of them.
   */
  readonly inject: ((...faults: readonly [Given, ...Given[]]) => Promise<string>) &
    ((fault: Given) => Promise<string>);
  /** Heals the faults with these ids, or all faults. */
  readonly heal: ((...ids: readonly string[]) => Promise<void>) & ((id?: string) => Promise<void>);
}

type Given = Injection | ToxicInjection | Fault;
type Heal = () => Promise<void>;

/** Joins the ids of several faults. The id of a fault cannot contain it. */
const ID_SEPARATOR = "+";
const OUTPUT_BYTES_MAX = 16_000_000;
const OPTIONS_SCHEMA = strictObject({
  topology: z.enum(TOPOLOGIES).default("masters"),
  tls: z.boolean().default(false),
  password: z.boolean().default(false),
  nodes: SETTINGS_SCHEMA.shape.nodeCount.optional(),
  instances: z.int().min(1).max(9).default(3),
  persistence: SETTINGS_SCHEMA.shape.persistence.default("none"),
  replicaCount: SETTINGS_SCHEMA.shape.replicaCount.optional(),
  allowServers: z.array(z.string()).optional(),
});

const SERVER_SCHEMA = strictObject({
  // The message does not quote the host, because a URL may have a password.
  host: z
    .string()
    .regex(/^([\w.-]+|\[?[\da-f]*:[\da-f]*:[\da-f:.]*\]?)$/i, {
      error: "expected a host name or an IP address, without a port",
    })
    .transform((host) => host.replace(/^\[|\]$/g, "")),
  port: z.int().min(1).max(PORT_MAX),
  name: z
    .string()
    .regex(/^[a-z][a-z\d]{0,19}$/, { error: "expected up to 20 small letters and digits, such as db2" })
    .refine((name) => name !== LEADER, { error: `faults use ${LEADER} for a node, so choose another` })
    .default("resource"),
});

/**
 * Starts real servers for the current test, and removes them afterwards. Until then, `process.env` has the lab's
 * variables, such as `REDIS_URL`. They bypass all link faults.
 * @param context the test context; required with `test.concurrent`.
 * @example
 * const cluster = await useCluster({ nodes: 3 });
 * cluster.spawn("W1", ["node", "app.js"]);
 * await cluster.inject(cutLink("W1", ["A", "B"]));
 */
export async function useCluster(
  options: ClusterOptions = {},
  context: TestContext = { onTestFinished: afterThisTest },
): Promise<Cluster> {
  const closers = new Closers();
  context.onTestFinished(async () => {
    await opening.catch(() => undefined);
    await closers.closeAll();
  }, CLOSING_LIMIT_MS);
  const opening = openCluster(options, closers);
  return await opening;
}

async function openCluster(
  { backend = "local", ...given }: ClusterOptions,
  closers: Closers,
): Promise<Cluster> {
  const data = parseInput(OPTIONS_SCHEMA, given, "The options of the cluster");
  const { topology, replicaCount } = data;
  const nodeCount = nodeCountOf(data, data.nodes, "the option nodes");
  if (topology !== "masters" && (replicaCount ?? 1) !== 1)
    throw new UsageError(`The ${topology} topology has one replica. Remove the option replicaCount.`);
  const { LiveCluster } = await import("../../execution/backends/real/live/live-cluster.ts");
  const options = { ...data, nodeCount, replicaCount: replicaCount ?? 0, instanceCount: data.instances };
  const live = await LiveCluster.open({ ...options, backend: await backendFor(backend) }, closers);
  closers.add(lendVariables({ ...live.redirected(), ...live.env() }));
  const cluster = new TestCluster(live);
  closers.add(() => cluster.close());
  return cluster;
}

class TestCluster implements Cluster {
  readonly dataUrl: string;
  readonly #live: LiveCluster;
  readonly #queue = new SerialQueue();
  /** A healed fault keeps its id, so that healing it again is harmless. */
  readonly #faults = new Map<string, Heal | undefined>();
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #timerFailures: unknown[] = [];
  #count = 0;
  #isClosed = false;

  constructor(live: LiveCluster) {
    this.#live = live;
    this.dataUrl = live.dataUrl;
  }

  readonly urls: Cluster["urls"] = (instance) => this.#live.urls(instance);

  readonly env: Cluster["env"] = (instance) =>
    setOnly({ ...this.#live.redirected(), ...this.#live.env(instance) });

  readonly proxy: Cluster["proxy"] = async (instance, given) => {
    this.#assertOpen();
    if (typeof instance !== "string" || typeof given !== "object")
      throw new UsageError(
        'Pass an instance and a server, as in proxy("W1", { host: "127.0.0.1", port: 5432 }).',
      );
    const server = parseInput(SERVER_SCHEMA, given, "The server for proxy()");
    return await this.#queue.take(() => this.#live.proxy(instance, server));
  };

  readonly spawn: Cluster["spawn"] = (instance, command, env = {}) => {
    this.#assertOpen();
    const logFile = `${this.#live.folder}/service-${++this.#count}.log`;
    const service = this.#live.spawn(instance, { command, env, logFile });
    return { pid: service.pid, exited: service.exited, output: () => outputOf(logFile, OUTPUT_BYTES_MAX) };
  };

  readonly inject = async (...given: readonly Given[]): Promise<string> => {
    this.#assertOpen();
    const all = ownArguments(given).map((one) => ("kind" in one ? { fault: one } : one));
    if (all.length === 0) throw new UsageError('Pass a fault to inject(), such as crashNode("A").');
    const injections = all.filter((one): one is Injection => !isToxic(one));
    for (const injection of injections) checkInjection(injection);
    if (injections.some(({ when }) => when !== undefined))
      throw new UsageError("A cluster injects a fault at once. Remove `when`.");
    const faults = injections.map(({ fault }) => fault);
    refuseIgnored(ignoredFieldSentences(faults, { ...this.#live.plan, isDeterministic: false }));
    const ids: string[] = [];
    for (const injection of all) ids.push(await this.#injectOne(injection));
    return ids.join(ID_SEPARATOR);
  };

  async #injectOne({
    fault,
    id = `${fault.kind}-${++this.#count}`,
  }: Injection | ToxicInjection): Promise<string> {
    await this.#queue.take(async () => {
      if (this.#faults.has(id)) throw new UsageError(`The fault id ${id} is taken. Choose another.`);
      this.#faults.set(id, await this.#apply(id, fault));
      const forMs = fault.kind === "toxic" ? fault.forMs : faultDurationMs(fault);
      if (forMs !== undefined) this.#timers.push(setTimeout(() => this.#expire(id), forMs));
    });
    return id;
  }

  async #apply(id: string, fault: Fault | ToxicInjection["fault"]): Promise<Heal> {
    if (fault.kind === "toxic") return await this.#live.addToxic(id, fault);
    const planned = await this.#live.inject(id, fault);
    return () => this.#live.heal(planned);
  }

  readonly heal = async (...given: readonly (string | undefined)[]): Promise<void> => {
    this.#assertOpen();
    const ids = ownArguments(given).flatMap((id) => id?.split(ID_SEPARATOR) ?? []);
    await this.#queue.take(async () => {
      for (const one of ids.length === 0 ? [...this.#faults.keys()] : ids) {
        if (!this.#faults.has(one))
          throw new UsageError(`There is no fault ${one}. Pass an id that inject() resolved to.`);
        await this.#faults.get(one)?.();
        this.#faults.set(one, undefined);
      }
    });
  };

  /** Waits for pending operations, so that none restarts a server during cleanup. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#queue.take(() => Promise.resolve());
    for (const timer of this.#timers) clearTimeout(timer);
    const refusal = await this.#live.refusal.whole();
    if (refusal !== undefined) throw await withHostNames(refusal, process.env);
    if (this.#timerFailures.length > 0) throw this.#timerFailures[0];
  }

  #expire(id: string): void {
    if (!this.#isClosed) this.heal(id).catch((cause: unknown) => this.#timerFailures.push(cause));
  }

  #assertOpen(): void {
    if (this.#live.refusal.error !== undefined) throw this.#live.refusal.error;
    if (this.#isClosed)
      throw new UsageError("The cluster's test has ended. Await every call, or raise the test timeout.");
  }
}

/** A caller without types can pass anything, which `checkInjection` then explains. */
function isToxic({ fault }: Partial<Injection | ToxicInjection>): boolean {
  return fault?.kind === "toxic";
}

/** `faults.map(cluster.inject)` also passes an index and the list, which are not meant as faults. */
function ownArguments<Argument>(given: readonly Argument[]): readonly Argument[] {
  return typeof given[1] === "number" ? given.slice(0, 1) : given;
}
