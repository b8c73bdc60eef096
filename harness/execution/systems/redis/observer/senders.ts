/** Who is behind each connection of one node, learned from the marks in its MONITOR lines. */
import { senderMarkedBy } from "../../../infra/resp/sender-mark.ts";
import type { ServerAddress } from "../../../infra/resp/server-address.ts";
import type { Sender } from "../../../../model/history/event.ts";
import type { MonitorLine } from "../../../../evidence/traffic/monitor-line.ts";
import { ObserverConnection } from "./observer-connection.ts";

const UNKNOWN: Sender = { sender: "unknown" };

export class Senders {
  /** By address. `id` is the node's number for the connection, once a list has shown it. */
  readonly #byClient = new Map<string, { readonly sender: Sender; id?: string | undefined }>();
  #latest = UNKNOWN;
  #early: ObserverConnection | undefined;

  /** Call for each line in order. A script's calls have the sender of the script. */
  of(line: MonitorLine): Sender {
    if (line.client === undefined) return this.#latest;
    this.#learn(line);
    return (this.#latest = this.#byClient.get(line.client)?.sender ?? UNKNOWN);
  }

  /** Forgets each connection that a reply to CLIENT LIST lacks, because a later one may get its port. */
  keepOnly(list: string): void {
    const open = new Map([...list.matchAll(/^id=(\d+) addr=(\S+)/gm)].map(([, id, client]) => [client, id]));
    for (const [client, known] of this.#byClient) {
      known.id ??= open.get(client);
      if (known.id === undefined || known.id !== open.get(client)) this.#byClient.delete(client);
    }
  }

  /** Collects marks until `stopListening`, for workers that connect while the observer does not watch. */
  async listen(server: ServerAddress, anyKey: string): Promise<void> {
    const ignore = (): void => undefined;
    const listener = { onScan: ignore, onNotice: ignore, onLine: (line: MonitorLine) => this.#learn(line) };
    this.close();
    this.#early = new ObserverConnection({ server, keys: [anyKey] }, listener);
    // The observer reports a refusal, with its remedy.
    await this.#early.ready;
  }

  /** Call when the observer watches. */
  async stopListening(): Promise<void> {
    const early = this.#early;
    if (early?.isWatching === true) await Promise.race([early.catchUp(), early.ended]);
    this.close();
  }

  close(): void {
    this.#early?.close();
    this.#early = undefined;
  }

  #learn({ client, args }: MonitorLine): void {
    const sender = senderMarkedBy(args);
    if (client !== undefined && sender !== undefined) this.#byClient.set(client, { sender });
  }
}
