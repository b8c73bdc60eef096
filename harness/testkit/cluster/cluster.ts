/** What `useCluster` gives a test. */
import type { Fault } from "../../model/faults/fault.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import type { Injection } from "../lab/fault-functions.ts";
import type { ToxicInjection } from "./toxic.ts";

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
