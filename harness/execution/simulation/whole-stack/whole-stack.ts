/**
 * Simulates clients that use sockets, timers and promises. They run in a dedicated thread, whose globals are virtual
 * and which can be stopped if the lock loops. The caller blocks, so both kinds of simulation are synchronous.
 */
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import type { CallSite } from "../../../model/call-site.ts";
import { needsWholeStack } from "../../../model/locks/libraries.ts";
import { bundledFile } from "../../infra/paths.ts";
import { InfrastructureError, revivedError, UsageError } from "../../../model/errors.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { Backend } from "../../backends/backend.ts";
import { whyNotOnWholeStack } from "../../backends/capabilities.ts";
import {
  createSimulatedBackend as createProcedureBackend,
  type SimulationResult,
  simulate,
} from "../engine/simulated-run.ts";
import { waitUnlessInterrupted } from "./interruptible.ts";
import { EscapeError } from "./node-process.ts";

export interface WholeStackOptions {
  /**
   * The absolute path of a module that is imported in the thread. Its optional export `instrument(path, source)`
   * rewrites each file of the lock before bundling, and `report()` supplies the result of `WholeStack.report`.
   */
  readonly hooks?: string;
  /** Real time after which a single callback counts as an endless loop. Default: 10 s. */
  readonly turnLimitMs?: number;
}

export interface ThreadData {
  readonly port: MessagePort;
  readonly signals: Int32Array;
  readonly hooksFile: string | undefined;
}

export interface WatcherData {
  /** The entry point of the simulation thread. */
  readonly file: string;
  readonly data: ThreadData;
  /** Gets a `Death`. */
  readonly deathPort: MessagePort;
}

type Death = Pick<NodeJS.ErrnoException, "code" | "message">;

/** Indices of `signals`: whether the answer was posted, and the number of turns in this run. */
export const ANSWERED = 0;
export const TURNS = 1;

export interface RunRequest {
  readonly plan: RunPlan;
  /** Whether to record where each command was sent. */
  readonly isTraced: boolean;
}

export type ThreadRequest = RunRequest | "report";

export interface Answer {
  readonly result?: SimulationResult;
  readonly callSites?: readonly CallSite[];
  readonly slowImports?: string | undefined;
  readonly report?: unknown;
  readonly error?: Pick<Error, "name" | "message">;
  /** The thread has real work pending, and must not be used again. */
  readonly isTainted?: boolean;
}

interface Thread extends Pick<ThreadData, "port" | "signals"> {
  /** Ending it also ends the simulation thread. */
  readonly watcher: Worker;
  readonly deathPort: MessagePort;
  /** The working folder when the thread started. esbuild stays in that folder, and fails if it is removed. */
  readonly folder: string;
}

const POLL_MS = 100;
/**
 * Once one callback has run this long, Ctrl-C ends it at once. That switch loses a Ctrl-C that was pressed before it,
 * so this time must be longer than any ordinary callback.
 */
const LONG_TURN_MS = 2_000;
const TURN_LIMIT_MS = 10_000;
const LOAD_LIMIT_MS = 120_000;

export class WholeStack {
  /** For the lock of the last run: says which import costs most, if its imports are slow. */
  slowImports: string | undefined;
  readonly #options: WholeStackOptions;
  #thread: Thread | undefined;

  constructor(options: WholeStackOptions = {}) {
    this.#options = options;
  }

  /**
   * Simulates a plan with the kind of process that its strategy needs.
   * @throws UsageError if the lock cannot be loaded or leaves the simulation.
   * @throws UnsupportedError if the plan needs a feature that the lock lacks.
   */
  readonly simulate = (plan: RunPlan): SimulationResult => {
    if (!needsWholeStack(plan)) return simulate(plan);
    const reason = whyNotOnWholeStack(plan);
    if (reason !== undefined) throw new UsageError(`${plan.strategy} cannot run this schedule: ${reason}`);
    const { result, slowImports } = this.#ask({ plan, isTraced: false });
    this.slowImports = slowImports;
    if (result === undefined) throw new Error("the simulation thread sent no result");
    return result;
  };

  /** Simulates a foreign lock, and records where it sends each command. */
  readonly trace = (plan: RunPlan): Pick<Answer, "result" | "callSites"> =>
    this.#ask({ plan, isTraced: true });

  report(): unknown {
    return this.#ask("report").report;
  }

  /** Ends the thread. The next run starts another one. */
  close(): void {
    void this.#thread?.watcher.terminate();
    this.#thread = undefined;
  }

  #ask(request: ThreadRequest): Answer {
    if (this.#thread?.folder !== process.cwd()) this.close();
    const thread = (this.#thread ??= this.#start());
    const { port, signals } = thread;
    signals.fill(0);
    port.postMessage(request);
    this.#wait(thread);
    const received: { readonly message: Answer } | undefined = receiveMessageOnPort(port);
    if (received?.message.isTainted === true) this.close();
    if (received?.message.error !== undefined) throw revivedError(received.message.error);
    return received?.message ?? {};
  }

  /** Ends the thread if it gives no answer. */
  #wait(thread: Thread): void {
    const { turnLimitMs = TURN_LIMIT_MS } = this.#options;
    try {
      if (answers(thread, LONG_TURN_MS)) return;
      waitUnlessInterrupted(() => {
        if (answers(thread, turnLimitMs)) return;
        throw new EscapeError(
          `it is in an endless loop. One callback and its promises ran for ${turnLimitMs} ms without waiting for a ` +
            "timer or a socket, and simulated clocks advance only between callbacks",
        );
      });
    } catch (error) {
      this.close();
      throw error;
    }
  }

  #start(): Thread {
    const { port1, port2 } = new MessageChannel();
    const signals = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
    const deaths = new MessageChannel();
    const watcher = new Worker(bundledFile("harness/execution/simulation/whole-stack/watcher-thread.ts"), {
      workerData: {
        file: bundledFile("harness/execution/simulation/whole-stack/thread-main.ts"),
        data: { port: port2, signals, hooksFile: this.#options.hooks },
        deathPort: deaths.port2,
      } satisfies WatcherData,
      transferList: [port2, deaths.port2],
      execArgv: [],
    });
    // If the watcher fails, no turn begins, which the blocked caller reports.
    watcher.on("error", () => undefined).unref();
    return { watcher, port: port1, deathPort: deaths.port1, signals, folder: process.cwd() };
  }
}

/**
 * Waits for the answer, and gives up if one turn takes longer than `turnMaxMs`. It counts polls instead of reading a
 * clock, so that suspending the lab does not look like a loop.
 */
function answers({ signals, deathPort }: Thread, turnMaxMs: number): boolean {
  let turnCount = Atomics.load(signals, TURNS);
  let stuckMs = 0;
  while (Atomics.wait(signals, ANSWERED, 0, POLL_MS) !== "not-equal") {
    const death: { readonly message: Death } | undefined = receiveMessageOnPort(deathPort);
    if (death !== undefined) throw errorOf(death.message);
    const before = turnCount;
    turnCount = Atomics.load(signals, TURNS);
    stuckMs = turnCount === before ? stuckMs + POLL_MS : 0;
    if (turnCount > 0 && stuckMs > turnMaxMs) return false;
    if (stuckMs > LOAD_LIMIT_MS)
      throw new InfrastructureError("The simulation thread did not start; reinstall the package.");
  }
  return true;
}

function errorOf({ code, message }: Death): Error {
  if (code !== "ERR_WORKER_OUT_OF_MEMORY")
    return new InfrastructureError(`The simulation thread failed: ${message}. Reinstall the package.`);
  return new UsageError(
    "The lock ran out of memory in the simulator. Look for a list or a cache that keeps growing. " +
      "If the lock needs that much, raise the limit with NODE_OPTIONS=--max-old-space-size=<megabytes>.",
  );
}

const usual = new WholeStack();

/** `simulate` for every strategy. The thread starts on first use and does not keep the process alive. */
export const simulateAny = usual.simulate;
export const traceCommands = usual.trace;

function whyNotAsProcedures({ strategy, workers }: RunPlan): string | undefined {
  const options = workers.flatMap(({ client = {} }) => Object.entries(client));
  const isOnlyLate = options.every(([name, value]) => name === "startUp" && value === "late");
  return isOnlyLate ? undefined : `${strategy} has one caller per process.`;
}

/**
 * The simulated backend, for built-in strategies, the coordinator, lock libraries and lock modules.
 * @example
 * const runs = await runLab({ ...request, backend: createSimulatedBackend() });
 */
export function createSimulatedBackend(): Backend {
  const backend = createProcedureBackend(simulateAny);
  return {
    ...backend,
    whySlow: () => usual.slowImports,
    whyNot: (plan) =>
      backend.whyNot(plan) ?? (needsWholeStack(plan) ? whyNotOnWholeStack(plan) : whyNotAsProcedures(plan)),
  };
}
