/** What the lab advises if a user's lock does not use the lab's servers. */
import { UsageError } from "../../../model/errors.ts";
import { listText } from "../../../model/list-text.ts";
import { addressInUrl } from "../../infra/server-set.ts";

export const CONNECT_ADVICE =
  "Connect the lock to process.env.REDIS_URL, to REDIS_HOST and REDIS_PORT, or to the urls that create() receives. " +
  "If your application reads other variables, set them in create(), and then load the lock with await import().";

export const HTTP_ADVICE =
  "The lab answers only the global fetch, for the address in process.env.UPSTASH_REDIS_REST_URL or KV_REST_API_URL. " +
  "Give your client that address. If your application reads another variable, copy the address to it in create(), " +
  "and then load the lock with await import().";

/** Upstash's client names itself in the headers of each request. */
export const isRedisOverHttp = (request: string): boolean => /upstash/i.test(request);

/** No fault would reach such a lock and no checker would see its keys, so it would pass whatever its bugs. */
export function notConnectedError(name: string, advice: string): UsageError {
  return new UsageError(
    `${name} acquired a lock without storing it on the lab's servers, so the lab cannot test it. ${advice}`,
  );
}

/** For a lock that is on the lab's Redis for data, or on an allowed server. */
export function unreachedText(addresses: readonly string[], dataUrl = ""): string {
  const names = addresses.map((one) =>
    one === addressInUrl(dataUrl) ? "the lab's Redis for data" : `another server, at ${one}`,
  );
  return `It used ${listText(names)}, which no fault reaches.`;
}

/** How a module finds the lab's Redis for data. */
export const MODULE_DATA = "the dataUrl that create() receives";

/** How an adapter or a service finds it. */
export const PROGRAM_DATA = "CHAOS_DATA_URL";
