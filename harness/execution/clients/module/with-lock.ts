/**
 * Turns `withLock(name, work)` into an acquire and a release. The lab passes a `work` that lasts until it wants to release:
 *
 *     withLock("orders", work) is called     the acquire begins
 *     it calls work                          the acquire has succeeded
 *     the lab lets work return               the release begins
 *     withLock returns                       the release has ended
 */
import type { LockUnderTest, WithLockUnderTest } from "../lock-under-test.ts";
import { handleAfter, isRefusal } from "./module-lock.ts";

interface Section {
  /** What `withLock` passed to its function. */
  held: unknown;
  readonly leave: () => Promise<unknown>;
}

/** An object that also has `acquire` and `release` is tested through those. */
export function isWithLock(made: unknown): boolean {
  if (typeof made !== "object" || made === null) return false;
  return "withLock" in made && !("acquire" in made && "release" in made);
}

export function fromWithLock(
  lock: WithLockUnderTest,
): LockUnderTest<Section> & { readonly isWithLock: true } {
  const { clock, keyPrefix, reentrant } = lock;
  const [validUntilMs, signal] = [lock.validUntilMs?.bind(lock), lock.signal?.bind(lock)];
  const [value, fencingToken] = [lock.value?.bind(lock), lock.fencingToken?.bind(lock)];
  const extend = lock.extend?.bind(lock);
  return {
    isWithLock: true,
    acquire: (resource, ttlMs) => enter(lock, resource, ttlMs),
    release: ({ leave }) => leave(),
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

function enter(lock: WithLockUnderTest, resource: string, ttlMs: number): Promise<Section | null> {
  return new Promise((resolve, reject) => {
    let isOver = false;
    const work = (held?: unknown): Promise<void> =>
      new Promise((finish) => {
        const leave = async (): Promise<void> => {
          isOver = true;
          finish();
          await call;
        };
        // A call that has already returned must not keep the lock for ever.
        if (isOver) finish();
        else resolve({ held, leave });
      });
    // An application's third parameter is often a TTL in seconds, or options. If it has a default, that stays.
    const given = lock.withLock.length > 2 ? [resource, work, ttlMs] : [resource, work];
    // eslint-disable-next-line @typescript-eslint/unbound-method -- It gets its receiver here.
    const call = new Promise((settle) => settle(Reflect.apply(lock.withLock, lock, given)));
    call
      .catch((error: unknown) => {
        if (lock.isBusy?.(error) !== true) throw error;
      })
      .finally(() => (isOver = true))
      .then(() => resolve(null), reject);
  });
}
