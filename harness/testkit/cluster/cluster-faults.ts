/**
 * Injects a test's faults, and heals them. A fault that names the holder is aimed as in `chaos`: it waits for a lease, and is
 * tried again if that lease ends first. Any other fault comes at once. missed-faults.ts says afterwards whether a fault had an effect.
 */
import { ignoredFieldSentences } from "../../execution/backends/ignored-fields.ts";
import { InterruptedError, UsageError } from "../../model/errors.ts";
import { FAULT_CATALOGUE } from "../../model/faults/fault-catalogue.ts";
import { type Fault, faultDurationMs, faultTargets } from "../../model/faults/fault.ts";
import type { Trigger } from "../../model/faults/trigger.ts";
import type { Target } from "../../modes/chaos/faults/aim.ts";
import { noticeMsOf } from "../../modes/chaos/faults/injections.ts";
import { pinnedOf } from "../../modes/chaos/faults/strike.ts";
import type { ChaosRecord } from "../../modes/chaos/watching/record.ts";
import { checkInjection, type Injection } from "../lab/fault-functions.ts";
import { isAimed, isGenerated } from "../lab/generated-faults.ts";
import { refuseIgnored } from "../lab/ignored-options.ts";
import type { ToxicInjection } from "./toxic.ts";
import type { ClusterWatch } from "../../modes/chaos/watching/cluster-watch.ts";
import { chaosKindOf, HOLDER, withHolder } from "./holder-faults.ts";
import { Holders } from "./holders.ts";
import { type Applied, whyMissed } from "./missed-faults.ts";

export type AnyInjection = Injection | ToxicInjection;
type AnyFault = AnyInjection["fault"];

/** A fault that has come into force. */
interface InForce {
  readonly heal: () => Promise<void>;
  /** Settles when the fault has ended. Absent if it lasts until `heal`. */
  readonly ended?: Promise<void> | undefined;
}

export class ClusterFaults {
  /** The pauses that caught a holder. */
  readonly pauses: ChaosRecord["pauses"][number][] = [];
  readonly #watch: ClusterWatch;
  /** A healed fault keeps its id, so that healing it again is harmless. */
  readonly #byId = new Map<string, InForce | "waiting" | "healed">();
  /** For each fault that must have an effect: why it has had none so far. */
  readonly #checks: (() => string | undefined)[] = [];
  readonly #holders: Holders;
  readonly #failures: unknown[] = [];

  constructor(watch: ClusterWatch) {
    this.#watch = watch;
    this.#holders = new Holders(watch);
  }

  /** Whether a fault stays in force until the test heals it. */
  get hasLasting(): boolean {
    return this.#byId.values().some((fault) => typeof fault === "object" && fault.ended === undefined);
  }

  get whyMissed(): readonly string[] {
    return this.#checks.flatMap((check) => check() ?? []);
  }

  /** The faults of one call that aim at the holder meet the same lease. @returns their ids. */
  async inject(all: readonly AnyInjection[]): Promise<readonly string[]> {
    this.#check(all.filter((one): one is Injection => !isToxic(one)));
    const ids: string[] = [];
    let holder: string | undefined;
    for (const injection of all) {
      const { id = `${injection.fault.kind}-${this.#byId.size + 1}` } = injection;
      if (this.#byId.has(id)) throw new UsageError(`The fault id ${id} is taken. Choose another.`);
      this.#byId.set(id, "waiting");
      try {
        holder = await this.#injectOne(id, injection, holder);
      } catch (refusal) {
        this.#byId.delete(id);
        throw refusal;
      }
      ids.push(id);
    }
    return ids;
  }

  /** Heals the faults with these ids, or all faults. */
  async heal(ids: readonly string[]): Promise<void> {
    for (const id of ids.length === 0 ? [...this.#byId.keys()] : ids) {
      const fault = this.#byId.get(id);
      if (fault === undefined)
        throw new UsageError(`There is no fault ${id}. Pass an id that inject() resolved to.`);
      if (typeof fault === "object") await fault.heal();
    }
  }

  /** Waits for the faults that have a duration. @throws the error of one that could not be healed. */
  async ended(): Promise<void> {
    for (const fault of [...this.#byId.values()]) if (typeof fault === "object") await fault.ended;
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  #check(injections: readonly Injection[]): void {
    for (const injection of injections) checkInjection(injection);
    if (injections.some(({ when }) => when !== undefined && !isHolderGrant(when)))
      throw new UsageError(
        `A cluster injects a fault at once, or with when: after(granted("${HOLDER}")). Remove any other \`when\`.`,
      );
    const faults = injections.map(({ fault }) => fault);
    refuseIgnored(ignoredFieldSentences(faults, { ...this.#watch.live.plan, isDeterministic: false }));
  }

  /** @returns the holder that a fault of this call has hit, if any. */
  async #injectOne(
    id: string,
    injection: AnyInjection,
    holder: string | undefined,
  ): Promise<string | undefined> {
    const { fault } = injection;
    const isOptional = fault.kind !== "toxic" && isGenerated(fault);
    const { workers } = fault.kind === "toxic" ? fault : faultTargets(fault);
    const wantsHolder =
      (fault.kind !== "toxic" && isAimed(fault)) ||
      workers.includes(HOLDER) ||
      ("when" in injection && injection.when !== undefined);
    if (holder === undefined && wantsHolder && fault.kind !== "toxic")
      return await this.#aim(id, fault, isOptional);
    const worker = holder ?? (wantsHolder ? (await this.#holders.next(fault.kind, 0)).worker : undefined);
    await this.#applyNow(id, worker === undefined ? fault : withHolder(fault, worker), isOptional);
    return worker;
  }

  async #aim(id: string, fault: Fault, isOptional: boolean): Promise<string> {
    const fromMs = this.#watch.nowMs();
    for (let missCount = 0; this.#watch.nowMs() < this.#watch.patienceEndsMs(fromMs); missCount++) {
      const target = await this.#holders.next(fault.kind, missCount);
      const applied = {
        fault: withHolder(fault, target.worker),
        fromMs: this.#watch.nowMs(),
        toMs: Infinity,
      };
      if (!(await this.#strike(id, applied.fault, target))) continue;
      // The lease was live. But the fault may name another instance, or nodes that the lock does not use.
      const struck = this.#byId.get(id);
      const onEnd = isOptional ? undefined : this.#checkEffect(applied);
      if (typeof struck === "object") void struck.ended?.then(onEnd);
      return target.worker;
    }
    throw new UsageError(
      `The fault ${fault.kind} never hit a lock holder, because the lease had always just ended. Hold each lock for 10 ms or more.`,
    );
  }

  /** Resolves as soon as it is certain whether the fault has hit. It then stays in force in the background. */
  async #strike(id: string, fault: Fault, target: Target): Promise<boolean> {
    const { instances, service, nowMs } = this.#watch;
    const { lease, worker } = target;
    if (fault.kind === "crash-worker" && fault.worker === worker) {
      // A killed process does not come back, so the lab first makes sure that it still holds the lock.
      return await service.injections.paused(target, async (missed) => {
        if (await instances.until(noticeMsOf(lease), missed)) return false;
        await this.#applyNow(id, fault, true);
        return true;
      });
    }
    const forMs = lengthMsOf(fault);
    const hit = Promise.withResolvers<true>();
    let isOver: true | undefined;
    const pause = async (missed: () => true | undefined, fromMs: number): Promise<boolean> => {
      if (await instances.until(Math.min(forMs, noticeMsOf(lease)), missed)) return false;
      hit.resolve(true);
      await instances.until(fromMs + forMs - nowMs(), () => isOver);
      if (nowMs() - fromMs > noticeMsOf(lease)) this.pauses.push({ worker, fromMs, toMs: nowMs() });
      return true;
    };
    const pinned = instances.isRunning(worker) ? pinnedOf(target) : undefined;
    const blow = { lease, forMs, pinned, onHit: () => hit.resolve(true), isOver: () => isOver };
    const striking =
      fault.kind === "pause-worker" && fault.worker === worker
        ? service.injections.paused(target, pause)
        : service.injections.strike(chaosKindOf(fault), [fault], blow);
    if (!(await Promise.race([hit.promise, striking]))) return false;
    this.#keep(id, { ending: striking, forMs, end: () => (isOver = true) });
    return true;
  }

  async #applyNow(id: string, fault: AnyFault, isOptional: boolean): Promise<void> {
    const { instances, nowMs } = this.#watch;
    const applied: Applied = { fault, fromMs: nowMs(), toMs: Infinity };
    const heal = await this.#begin(id, fault);
    if (fault.kind === "pause-worker") applied.fromMs = this.#watch.service.injections.pausedMs;
    let isOver: true | undefined;
    const onEnd = isOptional ? undefined : this.#checkEffect(applied);
    const forMs = lengthMsOf(fault);
    const last = async (): Promise<void> => {
      await instances.until(forMs, () => isOver);
      onEnd?.();
      await heal();
    };
    this.#keep(id, { ending: last(), forMs, end: () => (isOver = true) });
  }

  /** Makes each verdict ask for the fault's effect. @returns the function to call when the fault ends. */
  #checkEffect(applied: Applied): () => void {
    let check = (): string | undefined => whyMissed(applied, this.#watch);
    this.#checks.push(() => check());
    return () => {
      applied.toMs = this.#watch.nowMs();
      // What the service does after the fault shows nothing of its effect.
      const why = check();
      check = () => why && whyMissed({ ...applied, isLeaseOnly: true }, this.#watch);
    };
  }

  /** @returns the function that heals the fault. */
  async #begin(id: string, fault: AnyFault): Promise<() => Promise<void>> {
    const { live, instances, service, queue, nowMs } = this.#watch;
    if (fault.kind === "toxic") {
      const named = { fault: id, workers: fault.workers, nodes: fault.nodes };
      const remove = await queue.take(() => live.addToxic(id, fault));
      service.record({ kind: "fault-applied", ...named, faultKind: fault.kind, atMs: nowMs() });
      return async () => {
        await queue.take(remove);
        service.record({ kind: "fault-healed", ...named, atMs: nowMs() });
      };
    }
    if (fault.kind !== "crash-worker")
      return (await service.injections.begin(chaosKindOf(fault), [fault])).heal;
    const kill = (): Promise<unknown> => service.injections.apply("kill", fault);
    await (instances.isRunning(fault.worker) ? instances.end(fault.worker, kill) : kill());
    return () => Promise.resolve();
  }

  #keep(
    id: string,
    { ending, forMs, end }: { ending: Promise<unknown>; forMs: number; end: () => void },
  ): void {
    const healed = ending.then(() => void this.#byId.set(id, "healed"));
    const settled = healed.catch((cause: unknown) => {
      if (!(cause instanceof InterruptedError) && !this.#watch.isClosed) this.#failures.push(cause);
    });
    const heal = (): Promise<void> => {
      end();
      return healed;
    };
    this.#byId.set(id, { heal, ended: forMs === Infinity ? undefined : settled });
  }
}

function lengthMsOf(fault: AnyFault): number {
  if (fault.kind === "toxic") return fault.forMs ?? Infinity;
  const isInstant = fault.kind === "crash-worker" || FAULT_CATALOGUE[fault.kind].isInstant === true;
  return faultDurationMs(fault) ?? (isInstant ? 0 : Infinity);
}

/** A caller without types can pass anything, which `checkInjection` then explains. */
function isToxic({ fault }: Partial<AnyInjection>): boolean {
  return fault?.kind === "toxic";
}

function isHolderGrant(when: Trigger): boolean {
  if (when.kind !== "after" || (when.delayMs ?? 0) > 0 || (when.nth ?? 1) > 1) return false;
  return when.event.kind === "acquire-granted" && when.event.worker === HOLDER;
}
