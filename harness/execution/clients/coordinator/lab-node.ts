/** The coordinator's node with the textbook's guard, plus the commands that only mutants send, in order on one connection. */
import type { Redis } from "ioredis";
import {
  endpointFromEntry,
  FOREIGN,
  GRANTED,
  GUARD_KEY,
  HELD,
  loadRuntime,
  type LockNode,
  MISSING,
  type NodeReply,
  QUARANTINE_KEY,
  recordFromText,
  recordText,
  replyFromWire,
  type SentCommand,
} from "../../../../src/internal.ts";
import { SECOND_MS } from "../../../model/time-units.ts";
import { LAB_KEY_PREFIX } from "../worker-lock.ts";
import type { Member } from "../worker-protocol.ts";
import { tlsIdentity } from "../../infra/resp/server-address.ts";
import type { LabCommand, LabReply } from "../strategies/lab-effect.ts";
import { answerAsTextbook } from "./textbook-answers.ts";

const { openClient, RedisNode, systemClock } = await loadRuntime();

/** The commands that the coordinator never sends. */
export type OtherCommand = Exclude<LabCommand, SentCommand>;
type CommandOf<Kind extends OtherCommand["kind"]> = Extract<OtherCommand, { readonly kind: Kind }>;

/** Compares, then sets the expiry even if that shortens it. */
const EXTEND_TO = `
local found = redis.call('GET', KEYS[1])
if not found then return 0 end
if found ~= ARGV[1] then return -1 end
redis.call('PEXPIRE', KEYS[1], ARGV[2])
return 1`;

const RAISE_COUNTER = `
local count = tonumber(redis.call('GET', KEYS[1]) or '0')
if count >= tonumber(ARGV[1]) then return count end
redis.call('SET', KEYS[1], ARGV[1])
return tonumber(ARGV[1])`;

export class LabNode {
  /** Receives the coordinator's own commands. */
  readonly shipped: LockNode;
  readonly #client: Redis;

  constructor({ name, url, tlsHost }: Member, keyPrefix: string) {
    const tls = tlsHost === undefined ? {} : { tls: tlsIdentity(tlsHost) };
    const endpoint = endpointFromEntry(url, { keyPrefix, ...tls });
    const client = openClient(endpoint);
    answerAsTextbook(client);
    this.#client = client;
    const opening = { givenAs: endpoint.place.kind, openClient: () => client };
    this.shipped = new RedisNode(name, opening, () => systemClock.nowMs());
  }

  get isConnected(): boolean {
    return this.#client.status === "ready";
  }

  /** Like `LockNode.send`, without batching. The caller waits until `untilMs`. */
  send(command: OtherCommand, untilMs: number, settle: (reply: LabReply) => void): void {
    // Behind what the coordinator's own node writes at the end of this tick.
    process.nextTick(() => {
      const mayHaveRun = this.isConnected;
      this.#run(command, untilMs).then(settle, (failure: unknown) => {
        settle({ kind: "unknown", cause: String(failure), mayHaveRun });
      });
    });
  }

  /** Rejects when the connection is not there, or breaks. */
  async #run(command: OtherCommand, untilMs: number): Promise<LabReply> {
    const client = this.#client;
    switch (command.kind) {
      case "compare": {
        const found = await client.get(command.resource);
        if (found === null) return MISSING;
        return found === command.value ? GRANTED : FOREIGN;
      }
      case "remove":
        return (await client.del(command.resource)) === 1 ? GRANTED : MISSING;
      case "overwrite":
        await client.set(command.resource, command.value, "PX", command.ttlMs);
        return GRANTED;
      case "extend-to":
        return replyFromWire(
          "extend",
          await client.eval(EXTEND_TO, 1, command.resource, command.value, command.ttlMs),
        );
      case "acquire-again":
        return await this.#acquireAgain(command);
      case "acquire-replicated":
        return await this.#acquireReplicated(command, untilMs);
      case "guarded-by-uptime":
        return await this.#guardByUptime(command);
      case "increment":
        return { kind: "counted", count: await client.incr(counterKey(command.resource)) };
      case "raise-counter": {
        const count = await client.eval(RAISE_COUNTER, 1, counterKey(command.resource), command.to);
        return { kind: "counted", count: Number(count) };
      }
    }
  }

  async #acquireAgain({ refreshes, ...request }: CommandOf<"acquire-again">): Promise<NodeReply> {
    const { resource, value } = request;
    if (!refreshes && (await this.#client.get(resource)) === value) return GRANTED;
    return await this.#ask({ ...request, kind: "acquire", ...(refreshes ? { replaces: value } : {}) });
  }

  /** Both leave at once. WAIT holds up what comes behind it, so it has an end of its own. */
  async #acquireReplicated(
    { resource, value, ttlMs, replicaCount }: CommandOf<"acquire-replicated">,
    untilMs: number,
  ): Promise<NodeReply> {
    const leftMs = Math.max(1, Math.ceil(untilMs - systemClock.nowMs()));
    const taking = this.#client.set(resource, value, "PX", ttlMs, "NX");
    const acknowledging = this.#client.wait(replicaCount, leftMs);
    const [taken, acknowledgedBy] = await Promise.all([taking, acknowledging]);
    if (taken === null) return HELD;
    if (acknowledgedBy >= replicaCount) return GRANTED;
    return { kind: "unknown", cause: "no replica acknowledged it", mayHaveRun: true };
  }

  /** A quarantine that takes the server's uptime, in whole seconds, as over already. */
  async #guardByUptime({ command }: CommandOf<"guarded-by-uptime">): Promise<NodeReply> {
    const { guard } = command;
    if (guard === undefined) return await this.#ask(command);
    const info = await this.#client.info("server");
    const [runId, uptimeS] = [fieldOf(info, "run_id"), Number(fieldOf(info, "uptime_in_seconds"))];
    if (recordFromText((await this.#client.get(GUARD_KEY)) ?? "")?.runId !== runId) {
      const leftMs = guard.longestLifetimeMs - uptimeS * SECOND_MS;
      if (leftMs > 0) await this.#client.set(QUARANTINE_KEY, runId, "PX", leftMs);
      await this.#client.set(GUARD_KEY, recordText({ runId, terms: guard, durability: "volatile" }));
    }
    return await this.#ask(command);
  }

  #ask(command: SentCommand): Promise<NodeReply> {
    return new Promise((resolve) => {
      this.shipped.send(command, 0, resolve);
    });
  }
}

/** The key of a per-node counter. Observers ignore it. */
function counterKey(resource: string): string {
  return `${LAB_KEY_PREFIX}counter:${resource}`;
}

function fieldOf(info: string, name: string): string {
  return new RegExp(`^${name}:(.*?)\\r?$`, "m").exec(info)?.[1] ?? "";
}
