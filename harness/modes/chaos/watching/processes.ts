/** Follows the processes of a service and their lines. instances.ts also starts and restarts them. */
import { setTimeout as delay } from "node:timers/promises";
import { outputOf, type RunningService } from "../../../execution/backends/real/live/service.ts";
import { allEnded } from "../../../execution/infra/async.ts";
import { InterruptedError } from "../../../model/errors.ts";
import { maskedQuote } from "../../../model/secrets/mask.ts";
import { plainText } from "../../../report/text.ts";
import type { Progress, Wait } from "../progress.ts";
import { type Exit, type ReportedSection, ServiceLog } from "./service-log.ts";

export interface Watcher {
  readonly nowMs: () => number;
  readonly signal: AbortSignal;
  readonly progress: Progress;
  /** An error that ends the run without a verdict, if there is one. Each wait asks for it. */
  readonly refusal: () => Error | undefined;
  /** Called when an instance exits, or the lab begins to end it. */
  readonly onEnd: (id: string) => void;
}

export interface Running {
  readonly service: RunningService;
  readonly log: ServiceLog;
  readonly bornMs: number;
  /** The last time that its processes were listed. */
  seenMs: number;
  /** The earliest time at which each may have started, by process id. */
  readonly children: Map<number, number>;
}

/** Ends the faults early. The evidence so far is still checked, but the run cannot pass. */
export class IncompleteRunError extends Error {}

/** Ends the faults early, because the run has already proved a bug. */
export class BugProvedError extends Error {}

const POLL_MS = 2;
const CHILDREN_POLL_MS = 50;
const QUOTED_BYTES = 600;
export const NO_OUTPUT = "(no output)";

export class Processes {
  /** One for each process, including those that have ended. */
  readonly logs: ServiceLog[] = [];
  /** Describes the first exit that no fault explains. */
  crash: string | undefined;
  /** Once set, it ends every wait. */
  isBugProved = false;
  protected readonly nowMs: () => number;
  /** The latest process of each instance, until it has ended. */
  protected readonly running = new Map<string, Running>();
  readonly #watcher: Watcher;
  /** The logs that can still grow. */
  readonly #followed = new Set<ServiceLog>();
  /** The processes of each instance that have ended, for whatever reason. */
  readonly #ended: (Pick<Exit, "bornMs" | "goneMs"> & { readonly id: string })[] = [];
  readonly #timers = [
    setInterval(() => this.poll(), POLL_MS),
    setInterval(() => this.#watchChildren(), CHILDREN_POLL_MS),
  ];

  constructor(watcher: Watcher) {
    this.#watcher = watcher;
    this.nowMs = watcher.nowMs;
  }

  /** Creates a file for an instance's lines, and follows it. */
  openLog(id: string, logFile: string): ServiceLog {
    const log = new ServiceLog(id, logFile, this.nowMs);
    this.logs.push(log);
    this.#followed.add(log);
    return log;
  }

  follow(id: string, log: ServiceLog, service: RunningService): Running {
    const running = { service, log, bornMs: this.nowMs(), seenMs: this.nowMs(), children: new Map() };
    this.running.set(id, running);
    return running;
  }

  isRunning(id: string): boolean {
    return this.running.get(id)?.service.isEnding === false;
  }

  /** Whether the instance has had a process, and has none now. A client in the lab's own process never has one. */
  hasEnded(id: string): boolean {
    return !this.isRunning(id) && (this.running.has(id) || this.#ended.some((one) => one.id === id));
  }

  /** Whether a process that the instance had at that time has ended since. */
  hasLostProcess(id: string, atMs: number): boolean {
    return this.#ended.some((one) => one.id === id && one.bornMs <= atMs && atMs <= one.goneMs);
  }

  /** Ends an instance with `action`, then reads the rest of its log. */
  async end(id: string, action: (service: RunningService) => Promise<unknown>): Promise<void> {
    const running = this.running.get(id);
    if (running === undefined) return;
    // The time of a crash is unknown, so open sections cannot be assumed to have lasted until now.
    const stoppedMs = this.crash === undefined ? this.nowMs() : undefined;
    this.#watcher.onEnd(id);
    await action(running.service);
    running.log.finish(stoppedMs);
    this.#forget(id, running);
  }

  /** Reads the rest of the log of a process that has exited by itself. */
  noteExit(id: string, running: Running): void {
    const { log, bornMs, seenMs } = running;
    log.noteExit({ bornMs, aliveMs: seenMs, goneMs: Infinity });
    log.finish(seenMs);
    this.#forget(id, running);
  }

  async close(): Promise<void> {
    for (const timer of this.#timers.splice(0)) clearInterval(timer);
    await this.endAll();
    for (const log of this.logs) log.close();
  }

  hasLines(): boolean {
    return this.logs.some(({ sections, openSections }) => sections.length + openSections.length > 0);
  }

  openSections(): readonly ReportedSection[] {
    return [...this.#followed].flatMap(({ openSections }) => openSections);
  }

  /** Resolves to the first defined result of `probe`, or to undefined after `limitMs`. Rejects once the run must end. */
  async until<Value>(limitMs: number, probe?: () => Value | undefined): Promise<Value | undefined> {
    const untilMs = performance.now() + limitMs;
    for (;;) {
      if (this.#watcher.signal.aborted) throw new InterruptedError("The run was interrupted.");
      const refusal = this.#watcher.refusal();
      if (refusal !== undefined) throw refusal;
      if (this.crash !== undefined) throw new IncompleteRunError(this.crash);
      if (this.isBugProved) throw new BugProvedError();
      const value = probe?.();
      if (value !== undefined || performance.now() >= untilMs) return value;
      await delay(POLL_MS);
    }
  }

  /** Like `until`, for a wait that may be long. */
  waitFor<Value>(wait: Wait, probe?: () => Value | undefined): Promise<Value | undefined> {
    return this.#watcher.progress.during(wait, () => this.until(wait.limitMs, probe));
  }

  poll(): void {
    for (const log of this.#followed) log.poll();
  }

  protected get isClosed(): boolean {
    return this.#timers.length === 0;
  }

  protected async endAll(): Promise<void> {
    await allEnded([...this.running.values()].map(({ service }) => service.kill()));
  }

  #forget(id: string, running: Running): void {
    this.#followed.delete(running.log);
    this.#ended.push({ id, bornMs: running.bornMs, goneMs: this.nowMs() });
    if (this.running.get(id) === running) this.running.delete(id);
  }

  /**
   * Notes the exits of an instance's child processes. The user's command may be a script that restarts the real service
   * in a loop. A holder can then die inside its section while the instance itself keeps running.
   */
  #watchChildren(): void {
    for (const [id, running] of this.running) {
      const { service, log, children, seenMs } = running;
      if (service.isEnding) continue;
      running.seenMs = this.nowMs();
      const pids = service.descendants();
      for (const pid of pids) children.getOrInsert(pid, seenMs);
      for (const [pid, bornMs] of children) {
        if (pids.includes(pid)) continue;
        children.delete(pid);
        const exit = { bornMs, aliveMs: seenMs, goneMs: this.nowMs() };
        log.noteExit(exit);
        this.#ended.push({ id, ...exit });
      }
    }
  }
}

/** The end of a process's output on one line, without stack frames and without secrets. */
export function lastOutput(logFile: string): string {
  const lines = maskedQuote(outputOf(logFile, 16 * QUOTED_BYTES))
    .split("\n")
    .filter((line) => !/^\s+at /.test(line));
  return plainText(lines.join(" ").replaceAll(/\s+/g, " ").trim()).slice(-QUOTED_BYTES) || NO_OUTPUT;
}
