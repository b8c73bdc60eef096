/** The cluster that `useCluster` returns. Its faults and its verdict come from the engine of `chaos`. */
import { z } from "zod";
import { LiveCluster, type LiveOptions } from "../../execution/backends/real/live/live-cluster.ts";
import { outputOf, setOnly } from "../../execution/backends/real/live/service.ts";
import { lendVariables } from "../../execution/clients/lent-variables.ts";
import type { Closers } from "../../execution/infra/async.ts";
import { withHostNames } from "../../execution/infra/host-names.ts";
import { InterruptedError, UsageError } from "../../model/errors.ts";
import { LEADER } from "../../model/faults/fault.ts";
import { PORT_MAX } from "../../model/network.ts";
import { parseInput } from "../../model/schema-errors.ts";
import { strictObject } from "../../model/strict-object.ts";
import type { Cluster, Given } from "./cluster.ts";
import { ClusterFaults } from "./cluster-faults.ts";
import { verdictOf } from "./cluster-verdict.ts";
import { ClusterWatch } from "../../modes/chaos/watching/cluster-watch.ts";

interface TestClusterOptions extends LiveOptions {
  readonly lockKey: readonly string[] | undefined;
  /** The name of the test. */
  readonly title: string;
}

/** Joins the ids of several faults. The id of a fault cannot contain it. */
const ID_SEPARATOR = "+";
const OUTPUT_BYTES_MAX = 16_000_000;
const ENDED = "The cluster's test has ended. Await every call, or raise the test timeout.";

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

export async function openTestCluster(options: TestClusterOptions, closers: Closers): Promise<Cluster> {
  let watch: ClusterWatch | undefined;
  const live = await LiveCluster.open(
    {
      ...options,
      onEvent: (event) => watch?.service.record(event),
      onCommand: (command) => command.sender === "lab" || watch?.service.commands.begin(command),
    },
    closers,
  );
  const opened = (watch = new ClusterWatch(live, {
    lockKey: options.lockKey,
    backend: options.backend.name,
  }));
  closers.add(() => opened.close());
  closers.add(lendVariables({ ...live.redirected(), ...live.env() }));
  return new TestCluster(opened, options.title, closers);
}

class TestCluster implements Cluster {
  readonly dataUrl: string;
  readonly #live: LiveCluster;
  readonly #watch: ClusterWatch;
  readonly #faults: ClusterFaults;
  readonly #title: string;
  readonly #closers: Closers;

  constructor(watch: ClusterWatch, title: string, closers: Closers) {
    this.#live = watch.live;
    this.#watch = watch;
    this.#faults = new ClusterFaults(watch);
    this.#title = title;
    this.#closers = closers;
    this.dataUrl = watch.live.dataUrl;
    closers.add(() => this.#stop());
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
    return await this.#watch.queue.take(() => this.#live.proxy(instance, server));
  };

  readonly spawn: Cluster["spawn"] = (instance, command, env = {}) => {
    this.#assertOpen();
    const { process, logFile } = this.#watch.spawn(instance, { command, env });
    return { pid: process.pid, exited: process.exited, output: () => outputOf(logFile, OUTPUT_BYTES_MAX) };
  };

  readonly report: Cluster["report"] = (instance, line) => {
    this.#assertOpen();
    // This refuses an unknown instance.
    this.#live.urls(instance);
    this.#watch.report(instance, line);
  };

  readonly inject = async (...given: readonly Given[]): Promise<string> => {
    const all = ownArguments(given).map((one) => ("kind" in one ? { fault: one } : one));
    if (all.length === 0) throw new UsageError('Pass a fault to inject(), such as crashNode("A").');
    return (await this.#whileOpen(() => this.#faults.inject(all))).join(ID_SEPARATOR);
  };

  readonly heal = async (...given: readonly (string | undefined)[]): Promise<void> => {
    const ids = ownArguments(given).flatMap((id) => id?.split(ID_SEPARATOR) ?? []);
    await this.#whileOpen(() => this.#faults.heal(ids));
  };

  readonly verdict: Cluster["verdict"] = () =>
    this.#whileOpen(() => verdictOf(this.#watch, this.#faults, this.#title));

  readonly [Symbol.asyncDispose] = (): Promise<void> => this.#closers.closeAll();

  async #stop(): Promise<void> {
    await this.#watch.stop();
    const refusal = await this.#live.refusal.whole();
    if (refusal !== undefined) throw await withHostNames(refusal, process.env);
    await this.#faults.ended();
  }

  async #whileOpen<Result>(call: () => Promise<Result>): Promise<Result> {
    this.#assertOpen();
    return await call().catch((cause: unknown) => {
      throw cause instanceof InterruptedError ? new UsageError(ENDED) : cause;
    });
  }

  #assertOpen(): void {
    if (this.#live.refusal.error !== undefined) throw this.#live.refusal.error;
    if (this.#watch.isClosed) throw new UsageError(ENDED);
  }
}

/** `faults.map(cluster.inject)` also passes an index and the list, which are not meant as faults. */
function ownArguments<Argument>(given: readonly Argument[]): readonly Argument[] {
  return typeof given[1] === "number" ? given.slice(0, 1) : given;
}
