// The configuration that all wrappers share: one timeout for every command, no command sent twice, and equal delays.
import { Redis } from "ioredis";

export const DELAY_MS = 60;
export const ignore = () => {};

/** The number of retries that fit into the time that the lab grants. */
export const retriesWithin = (waitMs) => Math.floor(waitMs / DELAY_MS);

export const ioredisOptions = ({ nodeTimeoutMs }) => ({
  commandTimeout: nodeTimeoutMs,
  maxRetriesPerRequest: 0,
  autoResendUnfulfilledCommands: false,
  retryStrategy: () => DELAY_MS,
});

export const ioredis = (worker, url = worker.urls[0]) =>
  new Redis(url, ioredisOptions(worker)).on("error", ignore);
export const ioredisForEachNode = (worker) => worker.urls.map((url) => ioredis(worker, url));

/** Returns integer replies as strings, as an application with large counters needs. */
export const ioredisWithStringNumbers = (worker, url = worker.urls[0]) =>
  new Redis(url, { ...ioredisOptions(worker), stringNumbers: true }).on("error", ignore);

/** node-redis has no timeout for a command that it has sent, so this adds one. */
export async function nodeRedis(createClient, { urls, nodeTimeoutMs }) {
  const options = { url: urls[0], disableOfflineQueue: true, socket: { reconnectStrategy: () => DELAY_MS } };
  const client = await createClient(options).on("error", ignore).connect();
  for (const name of [
    "set",
    "setNX",
    "get",
    "del",
    "incr",
    "expire",
    "eval",
    "evalSha",
    "scriptLoad",
    "sendCommand",
  ]) {
    const send = client[name].bind(client);
    client[name] = (...args) =>
      new Promise((resolve, reject) => {
        const timer = setTimeout(() => reject(new Error("Command timed out")), nodeTimeoutMs);
        send(...args)
          .then(resolve, reject)
          .finally(() => clearTimeout(timer));
      });
  }
  return client;
}

/** Turns a library's `withLock(job)` into a handle. The job lasts until `release` is called. */
export const hold = (withLock) =>
  new Promise((resolve, reject) => {
    const done = withLock(
      (signal) => new Promise((end) => resolve({ signal, release: () => (end(), done) })),
    );
    done.catch(reject);
  });
