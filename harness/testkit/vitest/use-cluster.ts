/** The Vitest fixture for a test that drives its own application. See docs/reference/api.md. */
import { expect } from "vitest";
import { z } from "zod";
import type { AllowedServers } from "../../execution/backends/allowed-servers.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import { nodeCountOf, TOPOLOGIES } from "../../execution/backends/real/live/setup.ts";
import { Closers } from "../../execution/infra/async.ts";
import { UsageError } from "../../model/errors.ts";
import type { Fault } from "../../model/faults/fault.ts";
import type { Persistence } from "../../model/plan/lab-settings.ts";
import { SETTINGS_SCHEMA } from "../../model/plan/settings-schema.ts";
import { parseInput } from "../../model/schema-errors.ts";
import { strictObject } from "../../model/strict-object.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import type { Injection } from "../lab/fault-functions.ts";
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
  /** The keys of your lock, such as `lock:*`. It is needed only if your code writes other keys to the nodes too. */
  readonly lockKey?: string | readonly string[];
}

/** An enter or leave line, as a service prints it: see docs/guides/testing-your-service.md. */
export interface SectionLine {
  readonly lock: "enter" | "leave";
  readonly resource: string;
  /** Names the task, if an instance runs several at once. */
  readonly holder?: string | undefined;
  readonly token?: bigint | number | string | undefined;
  /** The version that the section wrote, or `null` if it wrote nothing. */
  readonly wrote?: bigint | number | null | undefined;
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

/** It ends with its test, or earlier with `await using`. */
export interface Cluster extends AsyncDisposable {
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
  /** Tells `verdict` of a critical section in the test's own process, whose client uses the instance's URLs. */
  readonly report: (instance: string, line: SectionLine) => void;
  /**
   * Injects the faults in order. Each lasts until `heal` or the end of its duration. A fault waits until someone holds
   * the lock if it names the worker `"holder"`, has `when: after(granted("holder"))`, or comes from `faults({ cluster: true })`.
   * @returns when all are in force: the id of the fault, or one id that stands for all of them.
   */
  readonly inject: ((...faults: readonly [Given, ...Given[]]) => Promise<string>) &
    ((fault: Given) => Promise<string>);
  /** Heals the faults with these ids, or all faults. */
  readonly heal: ((...ids: readonly string[]) => Promise<void>) & ((id?: string) => Promise<void>);
  /**
   * Judges what has happened so far, as `chaos` does. It first waits until the faults with a duration have ended, and a
   * spawned service has locked again. A fault that had no effect makes the verdict inconclusive.
   * @throws UsageError if the lab cannot tell which key is the lock.
   */
  readonly verdict: () => Promise<RunResult>;
}

export type Given = Injection | ToxicInjection | Fault;

const OPTIONS_SCHEMA = strictObject({
  topology: z.enum(TOPOLOGIES).default("masters"),
  tls: z.boolean().default(false),
  password: z.boolean().default(false),
  nodes: SETTINGS_SCHEMA.shape.nodeCount.optional(),
  instances: z.int().min(1).max(9).default(3),
  persistence: SETTINGS_SCHEMA.shape.persistence.default("none"),
  replicaCount: SETTINGS_SCHEMA.shape.replicaCount.optional(),
  allowServers: z.array(z.string()).optional(),
  lockKey: z
    .union([z.string().min(1), z.array(z.string().min(1)).min(1)], {
      error: 'expected a key such as "lock:*", or a list',
    })
    .transform((keys) => [keys].flat())
    .optional(),
});

/**
 * Starts real servers for the current test, and removes them afterwards. Until then, `process.env` has the lab's
 * variables, such as `REDIS_URL`. They bypass all link faults.
 * @param context the test context; required with `test.concurrent`.
 * @example
 * const cluster = await useCluster({ nodes: 3 });
 * cluster.spawn("W1", ["node", "app.js"]);
 * cluster.spawn("W2", ["node", "app.js"]);
 * await cluster.inject(pause("holder", { forMs: 3000 }));
 * expect(await cluster.verdict()).toHaveNoBug();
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
  const { openTestCluster } = await import("../cluster/test-cluster.ts");
  const options = { ...data, nodeCount, replicaCount: replicaCount ?? 0, instanceCount: data.instances };
  const title = expect.getState().currentTestName ?? "A test";
  return await openTestCluster(
    { ...options, lockKey: data.lockKey, title, backend: await backendFor(backend) },
    closers,
  );
}
