/** How a user's lock finds the lab's servers, and what the lab advises if the lock does not find them. */
import { UsageError } from "../../../model/errors.ts";
import type { WorkerInit } from "../worker-protocol.ts";

/** Many applications create their client when a module loads, which is before `create` can pass it a URL. */
export function serverVariables({ nodes }: WorkerInit): Readonly<Record<string, string>> {
  const urls = nodes.map(({ url }) => url).filter((url) => url.startsWith("redis"));
  return urls[0] === undefined ? {} : { REDIS_URL: urls[0], REDIS_URLS: urls.join() };
}

export const CONNECT_ADVICE =
  "Connect the lock to process.env.REDIS_URL, or to the urls that create() receives. If your application reads " +
  "other variables, set them in create(), and then load the lock with await import().";

export const HTTP_ADVICE =
  "The lab's servers do not speak HTTP, on any backend. To test the lock's logic, replace its HTTP client with an " +
  'object that has the same methods and calls ioredis. See "HTTP clients" in docs/reference/lock-modules.md.';

/** Upstash's client names itself in the headers of each request. */
export const isRedisOverHttp = (request: string): boolean => /upstash/i.test(request);

/** No fault would reach such a lock and no checker would see its keys, so it would pass whatever its bugs. */
export function notConnectedError(name: string, advice: string): UsageError {
  return new UsageError(
    `${name} acquired a lock without storing it on the lab's servers, so the lab cannot test it. ${advice}`,
  );
}

/**
 * Sets the variables in a real worker. One that the user has set stays as it is, because the lock may keep its fencing
 * tokens on that server.
 * @returns a sentence for each variable that stays, which starts the advice if the lock is not connected.
 */
export function offerServers(init: WorkerInit): readonly string[] {
  const hints: string[] = [];
  for (const [name, value] of Object.entries(serverVariables(init))) {
    if ((process.env[name] ?? "") === "") process.env[name] = value;
    else
      hints.push(
        `${name} is already set in your environment: unset it, and the lab sets it to its own servers.`,
      );
  }
  return hints;
}
