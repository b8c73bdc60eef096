/** A simulated worker that runs the code of a real one: the same driver, lock adapter and Redis client. */
import { noteWithLock } from "./command-origins.ts";
import { isForeignLock } from "../../../model/locks/libraries.ts";
import { labVariables, setVariables } from "../../clients/lab-variables.ts";
import { LAB_URL, UpstashFetch } from "../../clients/module/upstash.ts";
import { isWithLock } from "../../clients/module/with-lock.ts";
import type { LockContext } from "../../clients/worker-lock.ts";
import type { WorkerInit } from "../../clients/worker-protocol.ts";
import { RunClock } from "../../infra/run-clock.ts";
import { toError, UsageError } from "../../../model/errors.ts";
import type { EventBody, HoldId, WorkerEvent } from "../../../model/history/event.ts";
import { hasRivalCallers } from "../../../model/workload/callers.ts";
import type { ProtectedResource } from "../../../model/workload/protected-resource.ts";
import { plainWorker } from "../../../model/workload/worker-plan.ts";
import type {
  AskResource,
  ResourceAnswer,
  ResourceQuestion,
} from "../../backends/real/resource/resource-client.ts";
import { runWorker } from "../../backends/real/worker/worker-driver.ts";
import type { SimulatedWorker } from "../engine/fault-injector.ts";
import { SideChannel } from "../engine/network/side-channel.ts";
import type { ProcessClock, VirtualProcess } from "../engine/process/virtual-process.ts";
import type { CallTracker } from "./call-tracker.ts";
import type { PrepareClient, PreparedClient } from "./load-client.ts";
import { connect } from "./virtual-socket.ts";
import { escape, type NodeProcess, VirtualTimer } from "./node-process.ts";
import type { Outbox } from "./outbox.ts";
import type { StreamLink } from "./sockets.ts";

export interface StackWorkerParts {
  readonly init: WorkerInit;
  readonly prepareClient: PrepareClient;
  /** The lock loads when the worker starts, and not before the run. */
  readonly loadsLate: boolean;
  /** The generator cannot know whether a lock can extend or is re-entrant, so extensions and callers are optional. */
  readonly isGenerated: boolean;
  readonly node: NodeProcess;
  readonly calls: CallTracker;
  readonly outbox: Outbox;
  readonly links: readonly StreamLink[];
  readonly resource: ProtectedResource;
  readonly record: (body: EventBody) => void;
  /** The queue's time at the start of the timeline. */
  readonly originMs: () => number;
}

/** The queue of transferred locks of each run. Its workers share the protected resource. */
const TRANSFERS = new WeakMap<ProtectedResource, LockContext["transfers"]>();

export class StackWorker implements SimulatedWorker {
  readonly node: NodeProcess;
  readonly process: VirtualProcess;
  readonly links: readonly StreamLink[];
  readonly resourceChannel: SideChannel;
  readonly record: (body: EventBody) => void;
  readonly #parts: StackWorkerParts;
  #counterChannel: SideChannel | undefined;
  client: PreparedClient | undefined;
  /** Ends each caller's present work or idle time. */
  readonly #sleepers = new Set<() => void>();
  #state: "working" | "finished" | "closing" | "closed" = "working";

  constructor(parts: StackWorkerParts) {
    const { process, queue, random } = parts.node.parts;
    this.#parts = parts;
    this.node = parts.node;
    this.process = process;
    this.links = parts.links;
    this.record = parts.record;
    this.resourceChannel = new SideChannel({ queue, process, random: random.fork("resource") });
  }

  get loadsLate(): boolean {
    return this.#parts.loadsLate;
  }

  /** Sets `client` when the lock has connected. */
  prepare(): void {
    const { init, isGenerated, prepareClient } = this.#parts;
    const required =
      isGenerated && isForeignLock(init.strategy) ? { ...init, plan: plainWorker(init.plan) } : init;
    const members = this.links.filter(({ nodeName }) => init.nodes.some(({ name }) => name === nodeName));
    // This thread has its own copy of the environment, and can reach no server but the simulated ones.
    const urls = init.nodes.map(({ url }) => url);
    setVariables(labVariables({ urls, dataUrl: init.dataUrl ?? "", upstashUrl: LAB_URL }));
    this.node.openUpstash = () =>
      new UpstashFetch({
        connect: () => connect(Number(new URL(init.nodes[0]?.url ?? "").port)),
        refuse: (reason) => escape(reason, "The lab answers single commands, pipelines and transactions."),
      });
    this.node.turn(() => {
      prepareClient({ ...required, loadsLate: this.loadsLate }, () =>
        Promise.resolve(members.map(({ parts }) => parts.node.server.findLockKeys())),
      ).then(
        (client) => {
          this.client = client;
          if (this.loadsLate) this.#work();
        },
        (error: unknown) => {
          if (error instanceof UsageError) error.message += this.node.output.quote;
          this.node.fail(toError(error));
        },
      );
    });
  }

  start(): void {
    if (!this.loadsLate) {
      this.node.turn(() => this.#work());
      return;
    }
    const isOutage = this.links.some((link) => !link.isHealthy || !link.parts.node.isRunning);
    if (isOutage) this.node.onFailedStart = this.#exit;
    this.prepare();
  }

  /** A process that cannot reach Redis may give up, at any time before its first grant. It then holds no lock. */
  readonly #exit = (): void => {
    this.record({ kind: "worker-killed", worker: this.process.id, failedToStart: true });
    this.process.kill();
  };

  #work(): void {
    const { client, node } = this;
    const {
      init: { plan, counterUrl, isFenced },
      calls,
    } = this.#parts;
    if (client === undefined) throw new Error(`worker ${plan.id} was not prepared`);
    const { foreign } = client;
    const fitting =
      foreign === undefined
        ? plan
        : plainWorker(plan, {
            extend: foreign.extend !== undefined,
            concurrent: foreign.reentrant !== true || !hasRivalCallers(plan),
          });
    const clock = new DeadlineTracker(this.#parts, client);
    const transfers = TRANSFERS.get(this.#parts.resource) ?? [];
    TRANSFERS.set(this.#parts.resource, transfers);
    if (foreign !== undefined) node.storages.add(calls.storage);
    if (isWithLock(foreign)) noteWithLock();
    const host = {
      clock,
      note: (event: WorkerEvent) => {
        if (event.kind === "acquire-granted") node.onFailedStart = undefined;
        calls.note(event);
        clock.note(event);
      },
      startLocking: (context: LockContext) => {
        const lock = client.startLocking({ ...context, transfers });
        return foreign === undefined ? lock : calls.track(lock, isWithLock(foreign));
      },
      askResource: this.#askResource,
      fencing: counterUrl !== undefined,
      needsToken: isFenced,
      sleep: this.#sleep,
    };
    runWorker(fitting, host).then(
      () => (this.#state = "finished"),
      (error: unknown) => (error instanceof UsageError ? node.fail(error) : node.crash("other", error)),
    );
  }

  /** Closes the lock, unless the worker is still busy or the lock has no `close`. */
  close(): void {
    const { client } = this;
    if (client === undefined || this.#state !== "finished" || !this.process.isRunning) return;
    if (client.foreign !== undefined && client.foreign.close === undefined) return;
    this.#state = "closing";
    this.node.turn(() => void client.close().then(() => (this.#state = "closed")));
  }

  /** Anything that outlives `close`. A foreign lock may keep handles that let the process exit. */
  findLeak(): string | undefined {
    if (this.#state === "closing") return "a pending close()";
    if (this.#state !== "closed") return undefined;
    const isStrict = this.client?.foreign === undefined;
    for (const handle of this.node.handles) if (isStrict || handle.hasRef()) return handle.description;
    return undefined;
  }

  readonly finishWork = (): void => {
    this.node.turn(() => {
      for (const wake of this.#sleepers) wake();
    });
  };

  readonly delayWrites = (): void => this.#parts.outbox.delay();

  readonly #sleep = (forMs: number): Promise<void> =>
    new Promise((resolve) => {
      const wake = (): void => {
        timer.close();
        this.#sleepers.delete(wake);
        resolve();
      };
      const timer = new VirtualTimer("setTimeout", wake, forMs);
      this.#sleepers.add(wake);
    });

  readonly #askResource: AskResource = (question) =>
    new Promise((resolve) => {
      this.#channelFor(question).ask(
        () => this.#answer(question),
        (answer) => this.node.turn(() => resolve(answer)),
      );
    });

  #channelFor({ kind }: ResourceQuestion): SideChannel {
    if (kind !== "draw-token") return this.resourceChannel;
    const { process, queue, random } = this.node.parts;
    return (this.#counterChannel ??= new SideChannel({ queue, process, random: random.fork("lab tokens") }));
  }

  #answer({ kind, request }: ResourceQuestion): ResourceAnswer {
    const { resource } = this.#parts;
    if (kind === "draw-token") return { accepted: true, fencingToken: resource.drawToken() };
    if (kind === "stamp") {
      resource.stamp(request.resource, request.hold);
      return { accepted: true };
    }
    const result = kind === "write" ? resource.checkWrite(request) : resource.read(request);
    this.record(result);
    return result;
  }
}

/** Smaller changes of a deadline are rounding errors. */
const MOVE_MIN_MS = 0.001;

/**
 * The worker's run clock. Lock adapters report a deadline as the run time plus the time left on the lock's clock,
 * which is wrong if that clock is skewed or stops. This converts deadlines exactly and follows later clock faults.
 */
class DeadlineTracker extends RunClock {
  readonly #parts: StackWorkerParts;
  readonly #clock: ProcessClock;
  readonly #isWall: boolean;
  /** The deadlines of open leases, on the lock's clock and in run time. */
  readonly #leases = new Map<HoldId, { readonly clockMs: number; runMs: number }>();

  constructor(parts: StackWorkerParts, { foreign }: PreparedClient) {
    super(0n);
    const { process, noticesSuspension } = parts.node.parts;
    this.#parts = parts;
    this.#isWall = foreign !== undefined && foreign.clock !== "monotonic";
    const monotonic = foreign === undefined && noticesSuspension ? process.noticingClock : process;
    this.#clock = this.#isWall ? process.wallClock : monotonic;
    process.onClockMoved(() => this.#follow());
  }

  override nowMs(): number {
    return this.#parts.node.parts.queue.nowMs - this.#parts.originMs();
  }

  override fromMonotonicMs(atMs: number): number {
    return this.nowMs() + atMs - this.#parts.node.parts.process.nowMs();
  }

  note(event: WorkerEvent): void {
    const { record, node } = this.#parts;
    if (event.kind === "belief-ended" || event.kind === "release-invoked") this.#leases.delete(event.hold);
    if (!("deadlineMs" in event) || typeof event.deadlineMs !== "number") {
      record(event);
      return;
    }
    // Date.now() drops the fraction.
    const leftMs = event.deadlineMs - this.nowMs() - (this.#isWall ? node.unixMs() % 1 : 0);
    const clockMs = this.#clock.nowMs() + leftMs;
    const runMs = leftMs > 0 ? this.#runMs(clockMs) : this.nowMs() + leftMs;
    if (event.kind === "deadline-moved" && !this.#hasMoved(event.hold, runMs)) return;
    this.#leases.set(event.hold, { clockMs, runMs });
    record({ ...event, deadlineMs: runMs });
  }

  #follow(): void {
    for (const [hold, lease] of this.#leases) {
      const deadlineMs = this.#runMs(lease.clockMs);
      if (!this.#hasMoved(hold, deadlineMs)) continue;
      lease.runMs = deadlineMs;
      this.#parts.record({ kind: "deadline-moved", worker: this.#parts.init.plan.id, hold, deadlineMs });
    }
  }

  #hasMoved(hold: HoldId, toMs: number): boolean {
    const fromMs = this.#leases.get(hold)?.runMs ?? toMs;
    // A stopped clock has no deadline in run time until it resumes.
    return (
      toMs !== Infinity && Math.abs(toMs - fromMs) > MOVE_MIN_MS && Math.max(fromMs, toMs) > this.nowMs()
    );
  }

  /** Rounded to nanoseconds, as the clocks are. */
  #runMs(clockMs: number): number {
    return Math.round((this.#clock.runTimeMs(clockMs) - this.#parts.originMs()) * 1e6) / 1e6;
  }
}
