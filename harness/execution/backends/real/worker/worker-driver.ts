/** Performs the effects of a worker's procedure in a real process: with a lock, the protected resource and timers. */
import { setTimeout as delay } from "node:timers/promises";
import { adapterClientOf, isForeignLock } from "../../../../model/locks/libraries.ts";
import {
  exportedVariables,
  offerServers,
  offerUpstash,
  serverVariables,
  withReplacedText,
} from "../../../clients/module/connecting.ts";
import type { ReadKeys } from "../../../clients/module/key-layout.ts";
import { explainOtherStore } from "../../../clients/module/other-store.ts";
import type { LockContext, PreparedLock, WorkerLock } from "../../../clients/worker-lock.ts";
import type { WorkerInit } from "../../../clients/worker-protocol.ts";
import {
  DONE,
  type WorkerEffect,
  type WorkerProcedure,
  type WorkerResumption,
} from "../../../../model/workload/worker-effect.ts";
import type { WorkerEvent } from "../../../../model/history/event.ts";
import { callersOf, copyForResource } from "../../../../model/workload/callers.ts";
import type { WorkerPlan } from "../../../../model/workload/worker-plan.ts";
import { worker as workload } from "../../../../model/workload/worker-procedure.ts";
import { isRedis } from "../../../../model/system-name.ts";
import { systemOf } from "../../../systems/registry.ts";
import type { AskResource } from "../resource/resource-client.ts";

interface WorkerWorld extends Pick<LockContext, "worker" | "clock"> {
  /** Writes an event down. By default it is stamped now. */
  readonly note: (event: WorkerEvent, atMs?: number) => void;
  readonly lock: WorkerLock;
  readonly sleep: (forMs: number) => Promise<unknown>;
  readonly askResource: AskResource;
  /** Once this is true, a caller ends where it would begin its next acquire. */
  readonly isWindingDown?: (() => boolean) | undefined;
  /** Returns a promise if this event must wait for the lab. */
  readonly waitBefore?: ((event: WorkerEvent) => Promise<void> | undefined) | undefined;
}

interface WorkerHost
  extends Pick<PreparedLock, "startLocking">,
    Pick<WorkerWorld, "clock" | "note" | "askResource" | "isWindingDown" | "waitBefore"> {
  readonly fencing: boolean;
  /** Stands for a caller's work and idle time. Default: a timer. */
  readonly sleep?: WorkerWorld["sleep"] | undefined;
}

/** @throws Error what the lock or the resource threw: a fault that ends the run. */
export async function runWorker(plan: WorkerPlan, host: WorkerHost): Promise<void> {
  const { clock, startLocking, fencing, isWindingDown, waitBefore } = host;
  const { askResource, sleep = delay } = plan.client?.inStep === true ? inStep(host) : host;
  const worker = plan.id;
  const callers = callersOf(plan);
  let startedCount = 0;
  let runningCount = callers.length;
  const running = callers.map(async ({ plan: own, delayMs, alsoLocks }, index) => {
    const note = (noted: WorkerEvent, atMs = clock.nowMs()): void => {
      if (noted.kind === "worker-started" && startedCount++ > 0) return;
      if (noted.kind === "worker-finished" && --runningCount > 0) return;
      const event = index === 0 ? noted : { ...noted, worker };
      host.note(event, atMs);
      for (const copy of alsoLocks.flatMap((resource) => copyForResource(event, resource) ?? []))
        host.note(copy, atMs);
    };
    if (delayMs > 0) await delay(delayMs);
    const lock = startLocking({ worker, clock, note, alsoLocks });
    if (lock.startUp !== undefined) await lock.startUp();
    await drive(workload(own, { fencing }), {
      worker,
      note,
      clock,
      lock,
      askResource,
      sleep,
      isWindingDown,
      waitBefore,
    });
  });
  await Promise.all(running);
}

/** Longer than the spread of the callers' round trips to the resource. */
const STEP_MS = 4;

/** Holds back the callers until one shared timer fires. */
function inStep({ askResource, sleep = delay }: WorkerHost): Pick<WorkerHost, "askResource" | "sleep"> {
  let step: Promise<void> | undefined;
  const nextStep = (): Promise<void> => (step ??= delay(STEP_MS).then(() => (step = undefined)));
  return {
    askResource: (question) => askResource(question).finally(nextStep),
    sleep: (forMs) => sleep(forMs).finally(nextStep),
  };
}

async function drive(procedure: WorkerProcedure, world: WorkerWorld): Promise<void> {
  let step = procedure.next(DONE);
  while (step.done !== true) {
    const effect = step.value;
    if (effect.kind === "note") {
      if (effect.event.kind === "acquire-invoked" && world.isWindingDown?.() === true) return;
      const waiting = world.waitBefore?.(effect.event);
      if (waiting !== undefined) await waiting;
      // An event is stamped in the very step that caused it, so no other note waits for the event loop.
      const atMs = world.clock.nowMs();
      world.note(withValidityNow(effect.event, world.lock), atMs);
      step = procedure.next(DONE);
    } else step = procedure.next(await perform(effect, world));
  }
}

/**
 * The process may stall after the lock has reported its validity. For example, 80 ms are left, and the grant is stamped
 * 200 ms later. The lock would then seem to claim a lease that has ended. So the lock is asked again after the stamp.
 */
function withValidityNow(event: WorkerEvent, lock: WorkerLock): WorkerEvent {
  if (event.kind !== "acquire-granted" || event.remainingMs === undefined) return event;
  return { ...event, remainingMs: Math.min(event.remainingMs, lock.remainingMs()) };
}

async function perform(
  effect: Exclude<WorkerEffect, { kind: "note" }>,
  world: WorkerWorld,
): Promise<WorkerResumption> {
  const { lock } = world;
  switch (effect.kind) {
    case "sleep":
      await world.sleep(effect.forMs);
      return DONE;
    case "acquire":
      return await lock.acquire(effect);
    case "extend":
      return await lock.extend(effect.ttlMs);
    case "remaining":
      return { kind: "remaining", remainingMs: lock.remainingMs() };
    case "now":
      return { kind: "now", nowMs: world.clock.nowMs() };
    case "write":
    case "read":
    case "stamp":
      return await visit(effect, world);
    case "release":
      return await lock.release();
    case "renew":
      lock.renew(effect);
      return DONE;
    case "ask-replica":
      if (lock.isOnReplica === undefined) throw new Error("this client cannot read from a replica");
      return { kind: "replica-answered", isHeld: await lock.isOnReplica() };
  }
}

async function visit(
  effect: Extract<WorkerEffect, { kind: "write" | "read" | "stamp" }>,
  { worker, askResource }: WorkerWorld,
): Promise<WorkerResumption> {
  switch (effect.kind) {
    case "write": {
      const { kind, ...request } = effect;
      const { accepted } = await askResource({ kind, request: { ...request, worker } });
      return { kind: "written", accepted };
    }
    case "read": {
      const { kind, ...request } = effect;
      const { accepted, saw = null } = await askResource({ kind, request: { ...request, worker } });
      return { kind: "was-read", accepted, saw };
    }
    case "stamp": {
      const { kind, ...request } = effect;
      await askResource({ kind, request: { ...request, worker } });
      return DONE;
    }
  }
}

// From a strategy to a lock that has talked to every node.

/**
 * @throws UsageError if the lock cannot be loaded or used.
 * @throws UnsupportedError if the plan needs a feature that the lock lacks.
 */
export async function prepareLock(init: WorkerInit): Promise<PreparedLock> {
  const keyReader = isRedis(init) ? systemOf(init).keyReader?.(init) : undefined;
  if (!isForeignLock(init.strategy)) return await systemOf(init).prepareClient(init);
  if (init.rehearsedVariables === undefined) {
    for (const variable of init.readOnlyVariables ?? [])
      await (await import("../../../clients/module/read-only.ts")).allowOnlyReads(variable, init);
    const replaced = exportedVariables().filter((name) => init.keptVariables?.includes(name) !== true);
    const offered =
      init.emptyServers === undefined
        ? init
        : await (await import("../../../clients/module/stand-ins.ts")).offerEmptyServers(init);
    return await prepareForeignLock(offered, keyReader).catch((cause: unknown) => {
      throw withReplacedText(cause, replaced);
    });
  }
  const { rehearse } = await import("../../../clients/module/rehearsal.ts");
  return await rehearse(init, init.rehearsedVariables, (relayed) => prepareForeignLock(relayed, keyReader));
}

async function prepareForeignLock(init: WorkerInit, keyReader: ReadKeys | undefined): Promise<PreparedLock> {
  const hints = [...offerServers(serverVariables(init), init), ...offerUpstash(init)];
  if (adapterClientOf(init.strategy) !== undefined) {
    const { prepareAdapter } = await import("../../../clients/subprocess/adapter-lock.ts");
    return await prepareAdapter(init, keyReader, hints);
  }
  // Loaded only here: it takes as long as the rest of the worker, and every run starts several.
  const { prepareModule } = await import("../../../clients/module/prepare-module.ts");
  const { guardWrites } = await import("../../../clients/module/write-guard.ts");
  return await guardWrites(init, (guarded) =>
    explainOtherStore(guarded, hints, (watched) => prepareModule(watched, undefined, keyReader)),
  );
}
