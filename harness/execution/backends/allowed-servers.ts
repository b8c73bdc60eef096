/** `--allow-server`: the user's own servers that the code under test may reach. A stored plan never names them. */
import { UsageError } from "../../model/errors.ts";
import type { Backend } from "./backend.ts";

export interface AllowedServers {
  /**
   * Your own servers that the code under test may reach, each as `host:port`. It can change any data there.
   * `*` turns the connection guard off.
   */
  readonly allowServers?: readonly string[] | undefined;
}

const ADDRESS = /^(\*|[/@].+|([\w.-]+|\[[\da-f:.]+\]):\d{1,5})$/i;

/** @throws UsageError, which does not quote the address, because a URL may have a password. */
export function checkAllowedServers({ allowServers = [] }: AllowedServers): void {
  if (allowServers.every((address) => ADDRESS.test(address))) return;
  throw new UsageError(
    "An allowed server must be host:port, such as localhost:5432, or the absolute path of a Unix socket. Leave out the protocol, such as redis://, and any login.",
  );
}

/** @throws UsageError if an address is invalid, or the backend reaches no server. */
export function withAllowedServers(backend: Backend, { allowServers = [] }: AllowedServers): Backend {
  if (allowServers.length === 0) return backend;
  checkAllowedServers({ allowServers });
  if (backend.isDeterministic)
    throw new UsageError(
      "The simulator reaches no real server, so it cannot allow one. Use the local backend, or remove --allow-server (the option allowServers in Vitest).",
    );
  return {
    ...backend,
    play: (plan, context) =>
      backend.play(plan, { ...context, allowServers: [...allowServers, ...(context.allowServers ?? [])] }),
  };
}
