/**
 * Lets a call wait until the nodes' addresses lead to masters.
 *
 * Suppose that an application starts together with its HAProxy. Until its first health check, the proxy also sends
 * connections to the replica, and the start-up probe refuses a replica. The address is right all the same. So if replicas
 * are the probe's only objection, a call repeats the probe for as long as its caller will wait, and only then throws.
 */
import type { Abort, Driver } from "../runtime/driver.ts";
import type { World } from "../runtime/run.ts";
import type { StartUpProbe } from "./start-up-probe.ts";

/** The pause between two probes of a replica. */
const PAUSE_MS = 250;

interface MasterWaitOptions extends Pick<World, "clock" | "timers"> {
  readonly probe: StartUpProbe;
  readonly driver: Driver;
  readonly rules: { readonly nodeTimeoutMs: number };
}

/** The wait for masters, which all calls of one coordinator share. */
export class MasterWait {
  readonly #options: MasterWaitOptions;
  /** The probe that is scheduled or running. All waiting calls await this one promise, and so keep their order. */
  #nextProbe: Promise<void> | undefined;

  constructor(options: MasterWaitOptions) {
    this.#options = options;
  }

  /**
   * Call before each acquire. Usually the nodes have passed the probe long ago. It then returns `undefined`, so that the
   * acquire can start at once.
   * @returns otherwise a promise of the part of `waitMs` that was spent waiting for masters.
   * @throws RedlockError `misuse` if the probe refuses the nodes, now or through the promise.
   */
  check(waitMs: number, abort?: Abort): Promise<number> | undefined {
    const { probe } = this.#options;
    if (probe.seesOnlyReplicas) return this.#pollForMasters(waitMs, abort);
    const firstProbe = probe.check();
    if (firstProbe === undefined) return undefined;
    return this.waitForMasters(firstProbe, waitMs, abort);
  }

  /**
   * Waits for a running probe. If it failed only because some nodes are replicas, polls until they are masters or `waitMs`
   * has passed.
   * @returns the part of `waitMs` that was spent polling.
   * @throws RedlockError `misuse` if the probe still refuses the nodes.
   */
  async waitForMasters(runningProbe: Promise<void>, waitMs: number, abort?: Abort): Promise<number> {
    const { probe, driver } = this.#options;
    const ignoreReplicas = (refusal: unknown): void => {
      if (!probe.seesOnlyReplicas) throw refusal;
    };
    await driver.wait(runningProbe.catch(ignoreReplicas), abort);
    if (!probe.seesOnlyReplicas) return 0;
    return await this.#pollForMasters(waitMs, abort);
  }

  async #pollForMasters(waitMs: number, abort: Abort | undefined): Promise<number> {
    const { probe, clock, rules } = this.#options;
    const startedAtMs = clock.nowMs();
    const giveUpAtMs = startedAtMs + waitMs;
    // The last probe may be hours old. So even a call that does not wait gives a new probe one node timeout.
    const isProbeStale = startedAtMs >= probe.probedAtMs + PAUSE_MS;
    if (isProbeStale) await this.#awaitNextProbe(Math.max(waitMs, rules.nodeTimeoutMs), abort);
    while (probe.seesOnlyReplicas && clock.nowMs() < giveUpAtMs) {
      await this.#awaitNextProbe(giveUpAtMs - clock.nowMs(), abort);
    }
    probe.throwIfRefused();
    return Math.min(waitMs, clock.nowMs() - startedAtMs);
  }

  /** Resolves when the next probe has ended, or after `limitMs`. The probe then goes on for the other calls. */
  async #awaitNextProbe(limitMs: number, abort: Abort | undefined): Promise<void> {
    const { timers, driver } = this.#options;
    this.#nextProbe ??= this.#probeAfterPause().finally(() => {
      this.#nextProbe = undefined;
    });
    let cancelLimit: (() => void) | undefined;
    const limit = new Promise<void>((resolve) => {
      cancelLimit = timers.after(limitMs, resolve, { keepAlive: true });
    });
    try {
      await driver.wait(Promise.race([this.#nextProbe, limit]), abort);
    } finally {
      cancelLimit?.();
    }
  }

  async #probeAfterPause(): Promise<void> {
    const { probe, clock, timers } = this.#options;
    const pauseLeftMs = probe.probedAtMs + PAUSE_MS - clock.nowMs();
    await new Promise<void>((resolve) => {
      timers.after(pauseLeftMs, resolve, { keepAlive: false });
    });
    await probe.askOpen();
  }
}
