/**
 * Lets a call wait for a node's address to lead to a master. A proxy such as HAProxy also leads to the replica until its
 * first health check, so a replica at start-up does not prove a wrong address.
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

/** The start-up checks of one coordinator's calls. */
export class MasterWait {
  readonly #options: MasterWaitOptions;
  /** All waiting calls share it, and so keep their order. */
  #nextProbe: Promise<void> | undefined;

  constructor(options: MasterWaitOptions) {
    this.#options = options;
  }

  /**
   * Call before each acquire, and await the promise if there is one.
   * @returns the part of `waitMs` that was spent on waiting for a master.
   * @throws RedlockError `misuse` if the nodes are refused, now or through the promise.
   */
  check(waitMs: number, abort?: Abort): Promise<number> | undefined {
    const { probe } = this.#options;
    if (probe.seesOnlyReplicas) return this.#awaitMasters(waitMs, abort);
    const probing = probe.check();
    return probing && this.outlast(probing, waitMs, abort);
  }

  /** Awaits a probe. If that refuses only replicas, it waits for masters for up to `waitMs`, and returns as `check` does. */
  async outlast(probing: Promise<void>, waitMs: number, abort?: Abort): Promise<number> {
    const { probe, driver } = this.#options;
    const unlessReplicas = (refusal: unknown): void => {
      if (!probe.seesOnlyReplicas) throw refusal;
    };
    await driver.wait(probing.catch(unlessReplicas), abort);
    return probe.seesOnlyReplicas ? await this.#awaitMasters(waitMs, abort) : 0;
  }

  async #awaitMasters(waitMs: number, abort: Abort | undefined): Promise<number> {
    const { probe, clock, rules } = this.#options;
    const startMs = clock.nowMs();
    // The address may have been right for hours, so even a call that does not wait looks again.
    if (startMs >= probe.probedAtMs + PAUSE_MS)
      await this.#awaitProbe(Math.max(waitMs, rules.nodeTimeoutMs), abort);
    while (probe.seesOnlyReplicas && clock.nowMs() < startMs + waitMs)
      await this.#awaitProbe(startMs + waitMs - clock.nowMs(), abort);
    probe.throwIfRefused();
    return Math.min(waitMs, clock.nowMs() - startMs);
  }

  async #awaitProbe(limitMs: number, abort: Abort | undefined): Promise<void> {
    const { probe, clock, timers, driver } = this.#options;
    this.#nextProbe ??= new Promise<void>((resolve) => {
      timers.after(probe.probedAtMs + PAUSE_MS - clock.nowMs(), resolve, { keepAlive: false });
    })
      .then(() => probe.askOpen())
      .finally(() => (this.#nextProbe = undefined));
    let cancel: (() => void) | undefined;
    const limit = new Promise<void>(
      (resolve) => (cancel = timers.after(limitMs, resolve, { keepAlive: true })),
    );
    try {
      await driver.wait(Promise.race([this.#nextProbe, limit]), abort);
    } finally {
      cancel?.();
    }
  }
}
