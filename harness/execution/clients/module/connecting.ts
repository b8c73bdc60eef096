/** How a user's lock finds the lab's servers, and what the lab advises if the lock does not find them. */
import { UsageError } from "../../../model/errors.ts";
import { listText } from "../../../model/list-text.ts";
import { addressOfNode, loginCommand, openSocket } from "../../infra/resp/server-address.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { UPSTASH_VARIABLES, UpstashFetch, URL_VARIABLES } from "./upstash.ts";

/** Many applications create their client when a module loads, which is before `create` can pass it a URL. */
export function serverVariables({ nodes }: Pick<WorkerInit, "nodes">): Readonly<Record<string, string>> {
  const urls = nodes.map(({ url }) => url).filter((url) => url.startsWith("redis"));
  return urls[0] === undefined ? {} : { REDIS_URL: urls[0], REDIS_URLS: urls.join() };
}

export const CONNECT_ADVICE =
  "Connect the lock to process.env.REDIS_URL, or to the urls that create() receives. If your application reads " +
  "other variables, set them in create(), and then load the lock with await import().";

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

/** The variables that name one of the user's own servers. rehearsal.ts decides which of them stay. */
export const exportedVariables = (): readonly string[] =>
  ["REDIS_URL", "REDIS_URLS", ...URL_VARIABLES].filter((name) => (process.env[name] ?? "") !== "");

/** A lock that cannot start may miss the user's own server, so its error names the variables that the lab replaced. */
export function withReplacedText(cause: unknown, replaced: readonly string[]): unknown {
  if (!(cause instanceof UsageError) || replaced.length === 0) return cause;
  return new UsageError(
    `${cause.message}\nThe lab had replaced your ${listText(replaced)} with an empty server of its own, without TLS, so that it takes no lock on yours. If the lock needs your server for other data, read that address from another variable.`,
    { cause },
  );
}

/**
 * Sets the variables in a real worker, except those that keep the user's value. A token stays with its URL.
 * @returns a sentence for each address that stays, which starts the advice if the lock is not connected.
 */
export function offerServers(
  variables: Readonly<Record<string, string>>,
  { keptVariables = [], rehearsedVariables }: WorkerInit,
): readonly string[] {
  for (const [name, value] of Object.entries(variables)) {
    const isKept = keptVariables.includes(name.replace(/TOKEN$/, "URL")) && (process.env[name] ?? "") !== "";
    if (!isKept) process.env[name] = value;
  }
  // In a rehearsal, these variables already lead to the lab's servers.
  if (rehearsedVariables !== undefined) return [];
  return keptVariables
    .filter((name) => name in variables)
    .map(
      (name) =>
        `${name} is already set in your environment: unset it, and the lab sets it to its own servers.`,
    );
}

/** `offerServers` for Upstash's client, whose requests this worker then answers. */
export function offerUpstash(init: WorkerInit): readonly string[] {
  const [node] = init.nodes;
  if (node?.url.startsWith("redis") !== true) return [];
  const address = addressOfNode(node);
  const upstash = new UpstashFetch({
    connect: () => openSocket(address).setNoDelay(),
    login: loginCommand(address),
    exported: (init.keptVariables ?? []).map((name) => process.env[name]),
    refuse: (reason) => {
      throw new UsageError(`The lab cannot run this lock: ${reason}.`);
    },
  });
  const { fetch } = globalThis;
  const answer = (...given: Parameters<typeof fetch>): unknown => upstash.answer(...given) ?? fetch(...given);
  Reflect.set(globalThis, "fetch", answer);
  return offerServers(UPSTASH_VARIABLES, init);
}
