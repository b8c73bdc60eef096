/** Finds out, on a further connection, whether a node's address leads to another server than its open connection does. */
import type { Redis } from "ioredis";
import { clearRealTimeout, setRealTimeout } from "../../runtime/real-timers.ts";
import { endClient, isUsable } from "./client.ts";
import { askWithin } from "../queries.ts";
import { infoFieldsFrom, replicationFrom, runIdIn } from "../server-info.ts";

const LIMIT_MS = 1000;
/** The pause between two looks while the connection leads to a replica. It doubles. */
const FIRST_PAUSE_MS = 125;
const LONGEST_PAUSE_MS = 1000;

/** The address of one node. No method rejects. */
export class AddressWatch {
  readonly #client: Redis;
  readonly #openClient: () => Redis;
  /** The further connections that are open now. */
  readonly #looking = new Set<Redis>();
  #pause: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** @param openClient opens a further connection to the same address. */
  constructor(client: Redis, openClient: () => Redis) {
    this.#client = client.on("close", () => clearRealTimeout(this.#pause));
    this.#openClient = openClient;
  }

  /**
   * Gives up the open connection if the address leads elsewhere by now.
   * @returns whether the address still leads to this server, and it is a master.
   */
  async follow(runId: string): Promise<boolean> {
    if (this.#isClosed) return false;
    const { stream } = this.#client;
    const client = this.#openClient().on("error", () => undefined);
    this.#looking.add(client);
    const ask = (): Promise<unknown[]> =>
      Promise.all([client.call("INFO", "server"), client.call("INFO", "replication")]);
    const [info, state] = await askWithin({ client, limitMs: LIMIT_MS, ask, giveUp: () => [] });
    await endClient(client);
    this.#looking.delete(client);
    const found = runIdIn(infoFieldsFrom(info));
    if (found !== undefined && found !== runId && this.#isOn(stream)) this.#client.disconnect(true);
    return found === runId && !replicationFrom(state).isReplica;
  }

  /**
   * Keeps looking while the connection leads to a replica. An idle client would otherwise stay there until its next lock,
   * and could then no longer prove that the master has missed nothing.
   */
  leaveReplica(runId: string, pauseMs = FIRST_PAUSE_MS): void {
    const { stream } = this.#client;
    const look = async (): Promise<void> => {
      const isPromoted = await this.follow(runId);
      if (!isPromoted && this.#isOn(stream))
        this.leaveReplica(runId, Math.min(2 * pauseMs, LONGEST_PAUSE_MS));
    };
    clearRealTimeout(this.#pause);
    this.#pause = setRealTimeout(() => void look(), pauseMs).unref();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#looking].map(endClient));
  }

  #isOn(stream: Redis["stream"]): boolean {
    return this.#client.stream === stream && isUsable(this.#client);
  }
}
