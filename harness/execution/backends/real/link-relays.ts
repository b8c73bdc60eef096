/** Describes the relays of a run. Each backend decides whether they sit behind its proxies or in front of them. */
import type { Relay } from "../../infra/proxy/relays.ts";
import { onThisMachine } from "../../infra/resp/server-address.ts";
import type { NodeName, WorkerId } from "../../../model/history/event.ts";
import { systemOf } from "../../systems/registry.ts";
import type { SystemContext } from "../../systems/system.ts";

export interface RelayPlace {
  /** Undefined for a route that bypasses the links. */
  readonly worker: WorkerId | undefined;
  readonly node: NodeName;
  readonly channel: string | undefined;
  readonly port: number;
  readonly toPort: number;
  /** The port at which this relay's client reaches a channel of the node. */
  readonly portOf: (channel: string) => number;
}

export function linkRelays(context: SystemContext, side: "behind" | "in-front"): readonly Relay[] {
  const { ports } = context;
  return ports.routes.flatMap(({ from: worker, node, channel, port, relayPort }) => {
    if (relayPort === undefined) return [];
    const ends =
      side === "behind"
        ? { port: relayPort, toPort: ports.serverPort(node, channel) }
        : { port, toPort: relayPort };
    const portOf = (other: string): number => ports.linkPort(worker, node, other);
    return relayAt(context, { worker, node, channel, portOf, ...ends });
  });
}

export function relayAt({ plan, ports, access }: SystemContext, place: RelayPlace): Relay {
  const { worker, node, channel = "", port, toPort, portOf } = place;
  const { clientChannels, sentinelChannels = [], announcesPorts } = systemOf(plan).topology;
  const onMismatch = access?.onMismatch;
  return {
    worker,
    port,
    to: onThisMachine(toPort, access?.password),
    tls: access?.certificate && { cert: access.certificate.cert, key: access.certificate.key },
    ports: announcesPorts && new Map(clientChannels.map((one) => [ports.serverPort(node, one), portOf(one)])),
    // Some teams protect their Sentinels with the password and some do not. The clients of both must work.
    lendsLogin: sentinelChannels.includes(channel),
    onMismatch: worker === undefined ? undefined : onMismatch && ((mismatch) => onMismatch(mismatch, worker)),
  };
}
