/** Proxies in a Toxiproxy that may have others, one for each pair of worker and node. */
import { type PortReservation, reserveNumber } from "../../infra/port-reservation.ts";
import { type Link, LinkFaults } from "../../infra/proxy/link-faults.ts";
import { ToxiproxyClient, ToxiproxyError } from "../../infra/proxy/toxiproxy-client.ts";
import { InfrastructureError } from "../../../model/errors.ts";
import type { NodeName, WorkerId } from "../../../model/history/event.ts";
import { addressText, type ServerAddress } from "../../infra/resp/server-address.ts";
import type { ExternalCluster, ExternalMember, ListenRange } from "./external-cluster.ts";
import { proxyPrefixOf, type RunLabel } from "./lab-label.ts";
import { removeProxies } from "./leave-cluster.ts";

export interface LinksOptions {
  readonly members: readonly ExternalMember[];
  readonly workers: readonly { readonly id: WorkerId }[];
  readonly label: RunLabel;
  readonly cluster: ExternalCluster;
  /** The interface on which Toxiproxy listens. */
  readonly listenHost: string;
  readonly linkPorts: LinkPorts;
}

export interface OpenLinks {
  readonly links: LinkFaults;
  /** To be given back when the proxies have gone. */
  readonly ports: readonly number[];
  /** A worker's proxy address for a node, with the node's credentials and TLS settings. */
  readonly linkTo: (worker: WorkerId, node: NodeName) => ServerAddress;
}

/** Whether a port is taken shows only when Toxiproxy is to listen there. */
const TRIES_MAX = 5;
const CANNOT_LISTEN = 500;

/**
 * Leaves no proxy behind on failure.
 * @throws InfrastructureError if Toxiproxy does not answer or cannot listen.
 */
export async function openLinks(options: LinksOptions): Promise<OpenLinks> {
  const { members, workers, label, cluster, linkPorts } = options;
  const client = new ToxiproxyClient({ url: cluster.toxiproxyUrl });
  const taken = new Set((await client.overview()).map(({ listen }) => portOf(listen)));
  for (let tries = 1; ; tries++) {
    const ports = await linkPorts.take(members.length * workers.length, taken);
    const planned = planLinks(options, ports);
    const links = new LinkFaults(client, { namePrefix: proxyPrefixOf(label) });
    const outcomes = await Promise.allSettled(planned.map((link) => links.open(link)));
    const refusals = outcomes.flatMap((outcome): readonly unknown[] =>
      outcome.status === "rejected" ? [outcome.reason] : [],
    );
    if (refusals.length === 0) return { links, ports, linkTo: addressesOf(options, planned) };
    for (const [index, { status }] of outcomes.entries()) {
      if (status === "rejected") taken.add(ports[index] ?? 0);
    }
    await removeProxies(label, cluster.toxiproxyUrl).finally(() => linkPorts.giveBack(ports));
    const isOver = tries === TRIES_MAX || !refusals.every(isAboutListening);
    if (isOver) throw refusals[0];
  }
}

function planLinks(
  { members, workers, listenHost }: LinksOptions,
  ports: readonly number[],
): readonly Link[] {
  const left = ports.values();
  return workers.flatMap(({ id: worker }) =>
    members.map(({ name: node, upstream }) => {
      const listen = addressText({ host: listenHost, port: left.next().value ?? 0 });
      return { from: worker, node, listen, upstream };
    }),
  );
}

function addressesOf({ members, cluster }: LinksOptions, links: readonly Link[]): OpenLinks["linkTo"] {
  return (worker, node) => {
    const link = links.find((one) => one.from === worker && one.node === node);
    const member = members.find(({ name }) => name === node);
    if (link === undefined || member === undefined)
      throw new Error(`no link leads from ${worker} to ${node}`);
    return { ...member.address, host: cluster.toxiproxyHost, port: portOf(link.listen) };
  };
}

function isAboutListening(cause: unknown): boolean {
  return cause instanceof ToxiproxyError && cause.status === CANNOT_LISTEN;
}

function portOf(listen: string): number {
  return Number(listen.slice(listen.lastIndexOf(":") + 1));
}

/**
 * The listen ports of the proxies. A disabled proxy does not listen, so another lab's Toxiproxy on the same machine
 * could take its port and lead a worker to foreign servers. Local ports are therefore also reserved among lab processes.
 */
export class LinkPorts {
  readonly count: number;
  readonly #first: number;
  readonly #isLocal: boolean;
  readonly #held = new Map<number, PortReservation | undefined>();
  #waiting: (() => void)[] = [];

  constructor({ firstPort, lastPort }: Pick<ListenRange, "firstPort" | "lastPort">, toxiproxyHost: string) {
    this.#first = firstPort;
    this.count = lastPort - firstPort + 1;
    this.#isLocal = /^(127\.|localhost$|::1$)/.test(toxiproxyHost);
  }

  /**
   * Waits for concurrent runs to return ports if too few are free.
   * @param taken ports that other programs use.
   * @throws InfrastructureError if the range is too small.
   */
  async take(count: number, taken: ReadonlySet<number>): Promise<readonly number[]> {
    const foreign = new Set(taken);
    for (;;) {
      const all = Array.from({ length: this.count }, (_, index) => this.#first + index);
      const usable = all.filter((port) => this.#held.has(port) || !foreign.has(port));
      if (usable.length < count) {
        throw new InfrastructureError(
          `Toxiproxy has ${usable.length} free ports between ${this.#first} and ${this.#first + this.count - 1}, and the run needs ${count}: name another range with --toxiproxy-listen.`,
        );
      }
      const free = usable.filter((port) => !this.#held.has(port)).slice(0, count);
      if (free.length < count) {
        await new Promise<void>((resolve) => this.#waiting.push(resolve));
        continue;
      }
      const refused = await this.#hold(free);
      if (refused.length === 0) return free;
      for (const port of refused) foreign.add(port);
      await this.giveBack(free);
    }
  }

  async giveBack(ports: readonly number[]): Promise<void> {
    for (const port of ports) await this.#held.get(port)?.release();
    for (const port of ports) this.#held.delete(port);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  /** @returns the ports that another lab has reserved. */
  async #hold(ports: readonly number[]): Promise<readonly number[]> {
    for (const port of ports) this.#held.set(port, undefined);
    if (!this.#isLocal) return [];
    for (const port of ports) this.#held.set(port, await reserveNumber(port));
    return ports.filter((port) => this.#held.get(port) === undefined);
  }
}
