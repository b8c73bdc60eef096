/**
 * A logger may import a cloud SDK or a StatsD client, which builds an HTTP agent or a UDP socket as it loads.
 * Building one is harmless. The run ends only when something would leave the simulation.
 */
import dns from "node:dns";
import { EventEmitter } from "node:events";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { LOCALHOST } from "../../../model/network.ts";
import { escape } from "./node-process.ts";
import { withRef } from "./with-ref.ts";

const ADVICE =
  "If the lock does not need this traffic, turn it off for the test. Otherwise run the same command with --backend local.";

/** Stands in for a function that sends something. */
export const sending = (act: string) => (): never => escape(`it ${act}`, ADVICE);

// Agents and servers are the real classes, because packages extend them. Only these methods open a socket.
Object.assign(http.Agent.prototype, { createConnection: sending("opens an HTTP connection") });
Object.assign(https.Agent.prototype, { createConnection: sending("opens an HTTPS connection") });
Object.assign(net.Server.prototype, { listen: sending("listens on a port") });

export class IdleUdpSocket extends withRef(EventEmitter) {
  readonly send = sending("sends a UDP packet");
  readonly sendto = this.send;
  readonly bind = this.#step("listening");
  /** UDP has no handshake, so this sends nothing. */
  readonly connect = this.#step("connect");
  readonly close = this.#step("close");
  readonly address = (): net.AddressInfo => ({ address: LOCALHOST, family: "IPv4", port: 0 });

  #step(event: string): (...given: unknown[]) => this {
    return (...given) => {
      const callback = given.at(-1);
      if (typeof callback === "function") this.once(event, () => void Reflect.apply(callback, this, []));
      process.nextTick(() => this.emit(event));
      return this;
    };
  }
}

for (const name of ["disconnect", "setBroadcast", "setTTL", "setRecvBufferSize", "setSendBufferSize"])
  Reflect.set(IdleUdpSocket.prototype, name, () => undefined);

export class IdleResolver {
  readonly setServers = (): void => undefined;
  readonly getServers = (): string[] => [];
  readonly cancel = (): void => undefined;
}

for (const name of Object.keys(dns).filter((one) => /^(resolve|reverse)/.test(one)))
  Reflect.set(IdleResolver.prototype, name, sending("sends a DNS query"));
