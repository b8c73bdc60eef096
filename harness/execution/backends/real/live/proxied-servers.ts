/**
 * Links from an instance to a user's own server, such as a database.
 *
 * Their Toxiproxy always runs on this machine, because one in a container could not reach a server on 127.0.0.1.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../../../model/errors.ts";
import type { WorkerId } from "../../../../model/history/event.ts";
import { LOCALHOST } from "../../../../model/network.ts";
import { findToxiproxyServer, requireProgram } from "../../../infra/programs.ts";
import type { LinkFaults } from "../../../infra/proxy/link-faults.ts";
import type { ToxiproxyClient } from "../../../infra/proxy/toxiproxy-client.ts";
import { ToxiproxyServer } from "../../../infra/proxy/toxiproxy-server.ts";
import { addressText } from "../../../infra/resp/server-address.ts";
import type { SystemContext } from "../../../systems/system.ts";

export interface TcpAddress {
  readonly host: string;
  readonly port: number;
}

export interface NamedServer extends TcpAddress {
  /** Takes the place of a node's name in a link fault. */
  readonly name: string;
}

interface ProxiedLink {
  readonly instance: WorkerId;
  readonly server: NamedServer;
  readonly proxy: TcpAddress;
}

export class ProxiedServers {
  readonly #context: SystemContext;
  readonly #links: LinkFaults;
  readonly #reservePort: () => Promise<number>;
  readonly #opened: ProxiedLink[] = [];
  #toxiproxy: ToxiproxyClient | undefined;

  constructor(context: SystemContext, links: LinkFaults, reservePort: () => Promise<number>) {
    this.#context = context;
    this.#links = links;
    this.#reservePort = reservePort;
  }

  /** The addresses of the proxies, and of the servers behind them. */
  get addresses(): readonly string[] {
    return this.#opened.flatMap(({ proxy, server }) => [proxy, server].map(addressText));
  }

  namesOf(instance: WorkerId): readonly string[] {
    return this.#opened.filter((link) => link.instance === instance).map(({ server }) => server.name);
  }

  /**
   * Calls must not overlap.
   * @returns the address of the proxy.
   * @throws UsageError if the name is taken.
   */
  async open(instance: WorkerId, server: NamedServer): Promise<TcpAddress> {
    const { name } = server;
    const earlier = this.#opened.find((link) => link.instance === instance && link.server.name === name);
    if (earlier !== undefined) {
      if (addressText(earlier.server) === addressText(server)) return { ...earlier.proxy };
      throw new UsageError(
        `${instance} already has a link called ${name}, to ${addressText(earlier.server)}. Give this server another name, as in { host, port, name: "queue" }.`,
      );
    }
    this.#toxiproxy ??= await this.#startToxiproxy();
    const proxy = { host: LOCALHOST, port: await this.#reservePort() };
    const link = { from: instance, node: name, listen: addressText(proxy), upstream: addressText(server) };
    await this.#links.open(link, this.#toxiproxy);
    this.#opened.push({ instance, server, proxy });
    return { ...proxy };
  }

  async #startToxiproxy(): Promise<ToxiproxyClient> {
    const { runLabel, supervisor, closers } = this.#context;
    const program = requireProgram(await findToxiproxyServer()).path;
    const folder = join(this.#context.folder, "proxied-servers");
    mkdirSync(folder, { recursive: true });
    const port = await this.#reservePort();
    const toxiproxy = await ToxiproxyServer.start({ program, port, folder, runLabel, ledger: supervisor });
    closers.add(() => toxiproxy.stop());
    return toxiproxy.client;
  }
}
