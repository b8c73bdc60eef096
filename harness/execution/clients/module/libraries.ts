/** Adapters for third-party lock libraries. */
import type { LibraryVariant, LockLibrary } from "../../../model/locks/libraries.ts";
import type { CreateLock, WorkerUnderTest } from "../lock-under-test.ts";
import { userClass } from "./user-library.ts";

/** @throws UsageError with the line that installs it. */
export function createFromLibrary(library: LibraryVariant): CreateLock {
  switch (library.base) {
    case "redlock@4":
      return redlock4(library);
    case "redlock@5":
      return redlock5(library, "default");
    case "sesamecare-redlock":
      return redlock5(library, "Redlock");
    case "redlock-universal":
      return redlockUniversal(library);
    case "redis-semaphore":
      return redisSemaphore(library);
  }
}

// One client for each node, for a library that is handed clients.

interface Client {
  on(event: "error", listener: () => void): Client;
}

const RECONNECT_MS = 50;

/** The clients are handed on to the library; the lab asks them nothing. */
function ioredisClients(
  library: LockLibrary,
  { urls, nodeTimeoutMs }: Pick<WorkerUnderTest, "urls" | "nodeTimeoutMs">,
): readonly Client[] {
  const Redis = userClass<[url: string, options: object], Client>({
    library,
    package: "ioredis",
    exported: "Redis",
  });
  const options = library.clients === "default" ? {} : boundedBy(nodeTimeoutMs);
  // Without a listener, an error of a connection is written to the terminal.
  return urls.map((url) => new Redis(url, options).on("error", () => undefined));
}

/** Nothing waits for a node that is away, and nothing is sent when its caller has given up. */
function boundedBy(commandTimeout: number): object {
  return {
    commandTimeout,
    enableOfflineQueue: false,
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    retryStrategy: () => RECONNECT_MS,
  };
}

/** Libraries that count their attempts get as many as fit into the time, as far apart as the lab's own. */
const DELAY_MS = 60;
const JITTER_MS = 40;

interface Retries {
  readonly retryCount: number;
  readonly retryDelay: number;
  readonly retryJitter: number;
}

function retriesWithin(waitMs: number): Retries {
  return { retryCount: Math.floor(waitMs / DELAY_MS), retryDelay: DELAY_MS, retryJitter: JITTER_MS };
}

// redlock 4: `lock`, `extend`, `unlock`.

interface Redlock4Lock {
  readonly value: string;
  readonly expiration: number;
  extend(ttlMs: number): Promise<Redlock4Lock>;
  unlock(): Promise<void>;
}

interface Redlock4 {
  on(event: "clientError", listener: () => void): Redlock4;
  lock(resource: string, ttlMs: number): Promise<Redlock4Lock>;
}

function redlock4(library: LockLibrary): CreateLock<Redlock4Lock> {
  const Redlock4 = userClass<[clients: unknown, settings: object], Redlock4>({ library });
  return ({ driftFactor, ...worker }) => {
    const clients = ioredisClients(library, worker);
    return {
      // How often it tries is a setting of the whole, so that each acquire has one of its own.
      acquire: (resource, ttlMs, { waitMs }) =>
        new Redlock4(clients, { driftFactor, ...retriesWithin(waitMs) })
          .on("clientError", () => undefined)
          .lock(resource, ttlMs),
      extend: (lock, ttlMs) => lock.extend(ttlMs),
      release: (lock) => lock.unlock(),
      validUntilMs: ({ expiration }) => expiration,
      value: ({ value }) => value,
    };
  };
}

// redlock 5 and its fork: `acquire` with settings, `extend` to another lock, `release`.

interface Redlock5Lock {
  readonly value: string;
  readonly expiration: number;
  extend(ttlMs: number): Promise<Redlock5Lock>;
  release(): Promise<unknown>;
}

interface Redlock5 {
  on(event: "error", listener: () => void): Redlock5;
  acquire(resources: readonly string[], ttlMs: number, settings: object): Promise<Redlock5Lock>;
}

/** @param exported the name of its class. */
export function redlock5(library: LockLibrary, exported: string): CreateLock<Redlock5Lock> {
  const Redlock5 = userClass<[clients: unknown, settings: object], Redlock5>({ library, exported });
  return ({ driftFactor, ...worker }) => {
    const redlock = new Redlock5(ioredisClients(library, worker), { driftFactor }).on(
      "error",
      () => undefined,
    );
    return {
      acquire: (resource, ttlMs, { waitMs }) => redlock.acquire([resource], ttlMs, retriesWithin(waitMs)),
      extend: (lock, ttlMs) => lock.extend(ttlMs),
      release: (lock) => lock.release(),
      validUntilMs: ({ expiration }) => expiration,
      value: ({ value }) => value,
    };
  };
}

// redlock-universal: a lock object for each resource, and handles that say when they were acquired.

interface Handle {
  readonly value: string;
  readonly acquiredAt: number;
  readonly ttl: number;
}

interface UniversalRedlock {
  acquire(): Promise<Handle>;
  extend(handle: Handle, ttlMs: number): Promise<boolean>;
  release(handle: Handle): Promise<boolean>;
}

interface UniversalHandle {
  readonly redlock: UniversalRedlock;
  readonly handle: Handle;
  /** The handle keeps its old expiry. */
  readonly isExtended: boolean;
}

function redlockUniversal(library: LockLibrary): CreateLock<UniversalHandle> {
  const UniversalRedlock = userClass<[settings: object], UniversalRedlock>({ library, exported: "RedLock" });
  const Adapter = userClass<[client: unknown], object>({ library, exported: "IoredisAdapter" });
  return ({ driftFactor, ...worker }) => {
    const adapters = ioredisClients(library, worker).map((client) => new Adapter(client));
    return {
      acquire: async (key, ttl, { waitMs }) => {
        const { retryCount: retryAttempts, retryDelay } = retriesWithin(waitMs);
        const settings = { adapters, key, ttl, retryAttempts, retryDelay, clockDriftFactor: driftFactor };
        const redlock = new UniversalRedlock(settings);
        return { redlock, handle: await redlock.acquire(), isExtended: false };
      },
      extend: async ({ redlock, handle }, ttlMs) =>
        (await redlock.extend(handle, ttlMs)) ? { redlock, handle, isExtended: true } : null,
      release: ({ redlock, handle }) => redlock.release(handle),
      validUntilMs: ({ handle, isExtended }) => (isExtended ? undefined : handle.acquiredAt + handle.ttl),
      value: ({ handle }) => handle.value,
    };
  };
}

// redis-semaphore: a mutex that refreshes itself, has no deadline, and calls back when it has been lost.

interface Mutex {
  readonly identifier: string;
  acquire(): Promise<void>;
  release(): Promise<void>;
}

interface Held {
  readonly mutex: Mutex;
  readonly lost: AbortController;
}

function redisSemaphore(library: LockLibrary): CreateLock<Held> {
  const RedlockMutex = userClass<[clients: unknown, key: string, options: object], Mutex>({
    library,
    exported: "RedlockMutex",
  });
  return (worker) => {
    const clients = ioredisClients(library, worker);
    return {
      acquire: async (key, lockTimeout, { waitMs }) => {
        const lost = new AbortController();
        const patience = waitMs > 0 ? { acquireTimeout: waitMs } : { acquireAttemptsLimit: 1 };
        const onLockLost = (): void => lost.abort();
        const mutex = new RedlockMutex(clients, key, { lockTimeout, onLockLost, ...patience });
        await mutex.acquire();
        return { mutex, lost };
      },
      release: ({ mutex }) => mutex.release(),
      signal: ({ lost }) => lost.signal,
      value: ({ mutex }) => mutex.identifier,
      keyPrefix: "mutex:",
    };
  };
}
