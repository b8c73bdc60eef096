/** Feeds events to the fault scheduler and performs the actions that become due. */
import { InterruptedError, toError } from "../../../model/errors.ts";
import { type Action, FaultScheduler } from "../../../model/faults/fault-scheduler.ts";
import { isLinkFault } from "../../../model/faults/fault.ts";
import type { CoordinatorStep } from "../../../model/faults/trigger.ts";
import type { HistoryEvent, WorkerId, WorkerEvent } from "../../../model/history/event.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";

export interface RunLoopOptions {
  readonly plan: RunPlan;
  readonly nowMs: () => number;
  /** Performs one action; rejects with an InfrastructureError when it cannot. */
  readonly perform: (action: Action) => Promise<void>;
  readonly signal: AbortSignal;
}

export class RunLoop {
  readonly #options: RunLoopOptions;
  readonly #scheduler: FaultScheduler;
  readonly #performing = new Set<Promise<void>>();
  /** The faults on links that are planned for a fixed time, and are being applied. */
  readonly #linkFaults = new Set<Promise<void>>();
  #failure: Error | undefined;
  #end:
    | { readonly resolve: (cause: "done" | "limit") => void; readonly reject: (reason: unknown) => void }
    | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: RunLoopOptions) {
    this.#options = options;
    this.#scheduler = new FaultScheduler(options.plan);
  }

  observe(event: HistoryEvent): void {
    this.#scheduler.observe(event);
    if (this.#end !== undefined) this.#step();
  }

  /** Resolves when the actions planned before this step are done. The worker blocks until then. */
  async observeStep(worker: WorkerId, step: CoordinatorStep): Promise<void> {
    this.#scheduler.observeEffect(worker, step, this.#options.nowMs());
    if (this.#end !== undefined) this.#step();
    await Promise.allSettled(this.#performing);
  }

  /** Resolves when the faults that are aimed at this call are in force. The worker begins the call only then. */
  async anticipate(call: WorkerEvent): Promise<void> {
    this.#scheduler.anticipate({ ...call, seq: -1, atMs: this.#options.nowMs() });
    if (this.#end !== undefined) this.#step();
    await Promise.allSettled(this.#performing);
  }

  /** Ends the run with an error. */
  fail(reason: Error): void {
    this.#end?.reject(reason);
  }

  /**
   * Resolves when the timeline or its time limit ends.
   * @throws InfrastructureError if an action fails, InterruptedError if the run is aborted.
   */
  async run(): Promise<"done" | "limit"> {
    const { signal } = this.#options;
    const interrupt = (): void => this.fail(new InterruptedError("The run was interrupted."));
    signal.addEventListener("abort", interrupt, { once: true });
    try {
      const cause = await new Promise<"done" | "limit">((resolve, reject) => {
        this.#end = { resolve, reject };
        if (signal.aborted) interrupt();
        else this.#step();
      });
      await this.#finish();
      // A late failure still invalidates the run.
      if (this.#failure !== undefined) throw this.#failure;
      return cause;
    } finally {
      await this.#finish();
      signal.removeEventListener("abort", interrupt);
    }
  }

  /** Let pending actions finish before teardown. */
  async #finish(): Promise<void> {
    this.#end = undefined;
    clearTimeout(this.#timer);
    await Promise.allSettled(this.#performing);
  }

  #step(): void {
    const { plan, nowMs } = this.#options;
    for (const action of this.#scheduler.due(nowMs())) this.#perform(action);
    if (this.#scheduler.isScenarioOver(nowMs())) this.#end?.resolve("done");
    else if (nowMs() >= plan.limitMs) this.#end?.resolve("limit");
    else this.#wake(Math.min(this.#scheduler.nextDueMs() ?? plan.limitMs, plan.limitMs));
  }

  #perform(action: Action): void {
    const done = this.#inTurn(action).catch((reason: unknown) => {
      this.#failure ??= toError(reason);
      this.#end?.reject(this.#failure);
    });
    this.#performing.add(done);
    if (action.kind === "apply-fault" && action.fault.when.kind === "at" && isLinkFault(action.fault.fault))
      this.#linkFaults.add(done);
    void done.finally(() => {
      this.#performing.delete(done);
      this.#linkFaults.delete(done);
    });
  }

  /**
   * A proxy needs longer to change a link than a worker needs to acquire. If a plan slows a link at 0 ms and starts a
   * worker at 0 ms, the worker therefore waits for the proxy.
   */
  async #inTurn(action: Action): Promise<void> {
    if (action.kind === "start-worker" && action.worker.startWhen.kind === "at" && this.#linkFaults.size > 0)
      await Promise.all(this.#linkFaults);
    await this.#options.perform(action);
  }

  #wake(atMs: number): void {
    clearTimeout(this.#timer);
    const delayMs = Math.max(0, atMs - this.#options.nowMs());
    this.#timer = setTimeout(() => {
      if (this.#end !== undefined) this.#step();
    }, Math.ceil(delayMs));
  }
}
