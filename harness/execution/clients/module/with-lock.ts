/**
 * Turns `withLock(name, work)` into an acquire and a release. The lab passes a `work` that lasts until it wants to release:
 *
 *     withLock("orders", work) is called     the acquire begins
 *     it calls work                          the acquire has succeeded
 *     the lab lets work return or throw      the release begins
 *     withLock returns                       the release has ended
 *
 * A `work` that throws before it returns a promise has no such phases. That call of `withLock` counts as a failed attempt.
 */
import type { WithLockUnderTest } from "../lock-under-test.ts";
import { type ForeignLock, handleAfter, isRefusal, type JobWatch, pause } from "./module-lock.ts";

/** A further run of a failed job lasts this long, so that a release which nobody awaited arrives during it. */
const RERUN_MS = 20;
/** Enough to use up the retries of most wrappers. A wrapper that retries for ever must succeed in the end. */
const FAILURES_MAX = 10;

/** An object that also has `acquire` and `release` is tested through those. */
export function isWithLock(made: unknown): boolean {
  if (typeof made !== "object" || made === null) return false;
  return "withLock" in made && !("acquire" in made && "release" in made);
}

export function fromWithLock(lock: WithLockUnderTest): ForeignLock<Section> {
  const { clock, keyPrefix, reentrant } = lock;
  const [validUntilMs, signal] = [lock.validUntilMs?.bind(lock), lock.signal?.bind(lock)];
  const [value, fencingToken] = [lock.value?.bind(lock), lock.fencingToken?.bind(lock)];
  const extend = lock.extend?.bind(lock);
  return {
    jobs: {
      signature: takesTtl(lock) ? "withLock(name, work, ttlMs)" : "withLock(name, work)",
      watch: (section, watch) => section.watch(watch),
      throwAtOnce: (resource, ttlMs, onThrow) => throwAtOnce(lock, { resource, ttlMs, onThrow }),
      async takesWorkLast(resource, ttlMs) {
        let hasRun = false;
        await callWith(lock, [resource, ttlMs, () => Promise.resolve((hasRun = true))]);
        return hasRun;
      },
    },
    acquire: (resource, ttlMs) => new Section(ttlMs).enter(lock, resource),
    release: (section) => section.leave(),
    ...(extend && {
      async extend(section, ttlMs) {
        const answer = await extend(section.held, ttlMs);
        section.held = handleAfter(section.held, answer);
        return isRefusal(answer) ? null : section;
      },
    }),
    ...(validUntilMs && { validUntilMs: ({ held }) => validUntilMs(held) }),
    ...(signal && { signal: ({ held }) => signal(held) }),
    ...(value && { value: ({ held }) => value(held) }),
    ...(fencingToken && { fencingToken: ({ held }) => fencingToken(held) }),
    ...(clock && { clock }),
    ...(keyPrefix !== undefined && { keyPrefix }),
    ...(reentrant !== undefined && { reentrant }),
    close: () => lock.close?.(),
  };
}

/** An application's third parameter is often a TTL in seconds, or options. If it has a default, that stays. */
const takesTtl = (lock: WithLockUnderTest): boolean => lock.withLock.length > 2;

function callWith(lock: WithLockUnderTest, given: readonly unknown[]): Promise<unknown> {
  // oxlint-disable-next-line typescript/unbound-method -- It gets its receiver here.
  return new Promise((settle) => settle(Reflect.apply(lock.withLock, lock, given)));
}

class JobError extends Error {
  override readonly message = "the lab made this job fail";
}

/** Any further run of the job succeeds at once, so that a wrapper which retries it comes to an end. */
async function throwAtOnce(
  lock: WithLockUnderTest,
  {
    resource,
    ttlMs,
    onThrow,
  }: { readonly resource: string; readonly ttlMs: number; readonly onThrow: () => void },
): Promise<null> {
  let hasThrown = false;
  const work = (): Promise<void> => {
    if (hasThrown) return Promise.resolve();
    hasThrown = true;
    onThrow();
    throw new JobError();
  };
  await callWith(lock, takesTtl(lock) ? [resource, work, ttlMs] : [resource, work]).catch(
    (error: unknown) => {
      if (!hasThrown && lock.isBusy?.(error) !== true) throw error;
    },
  );
  return null;
}

/** One call of `withLock`, with each run of its job. */
class Section {
  /** What `withLock` passed to its function. */
  held: unknown;
  readonly #ttlMs: number;
  readonly #runs: { readonly finish: () => void; readonly fail: (error: Error) => void }[] = [];
  #call: Promise<unknown> | undefined;
  #watch: JobWatch | undefined;
  #leftAtMs: number | undefined;
  #failureCount = 0;

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  enter(lock: WithLockUnderTest, resource: string): Promise<Section | null> {
    return new Promise((resolve, reject) => {
      let hasEnded = false;
      const work = (held?: unknown): Promise<void> => {
        if (this.#leftAtMs !== undefined) return this.#runAgain(this.#leftAtMs);
        // A call that has already returned must not keep the lock for ever.
        if (hasEnded) return Promise.resolve();
        this.held ??= held;
        resolve(this);
        return new Promise((finish, fail) => this.#runs.push({ finish, fail }));
      };
      this.#call = callWith(lock, takesTtl(lock) ? [resource, work, this.#ttlMs] : [resource, work]);
      this.#call
        .catch((error: unknown) => {
          if (lock.isBusy?.(error) !== true) throw error;
        })
        .finally(() => (hasEnded = true))
        .then(() => resolve(null), reject);
    });
  }

  watch(watch: JobWatch): void {
    this.#watch = watch;
    const onEnd = (): void => {
      if (this.#leftAtMs !== undefined) return;
      watch.note("abandoned");
      // Nobody may be left to catch the job's error, and a crash would hide the real mistake.
      this.#watch = { ...watch, throws: false };
    };
    this.#call?.then(onEnd, onEnd);
  }

  async leave(): Promise<void> {
    this.#leftAtMs = performance.now();
    for (const { finish, fail } of this.#runs) {
      if (this.#watch?.throws === true) fail(this.#failure());
      else finish();
    }
    try {
      await this.#call;
    } catch (error) {
      if (!(error instanceof JobError)) throw error;
    }
  }

  async #runAgain(leftAtMs: number): Promise<void> {
    const throws = this.#watch?.throws === true;
    if (throws) await pause(RERUN_MS);
    this.#watch?.note("ran-again");
    // The job recovers within the lease, or a wrapper with growing pauses would outlast the run.
    const isEarly = performance.now() - leftAtMs < this.#ttlMs / 2;
    if (throws && isEarly && this.#failureCount < FAILURES_MAX) throw this.#failure();
  }

  #failure(): JobError {
    this.#failureCount += 1;
    this.#watch?.note("threw");
    return new JobError();
  }
}
