/**
 * Start here to read this folder. A *group* is what most teams run in production: one primary and its replica, behind
 * Sentinel or in cluster mode. A client finds the primary by asking, so the address of the lock changes in a failover.
 *
 * A group is one node of the run, named A, because it has one vote. Its two servers are A1 and A2. A fault on the node
 * hits the current primary, except that a crash takes both servers down.
 *
 * Only a server that accepts writes is observed. In a planned failover both do so for a while, and each has keys of its
 * own. So every key event names its server.
 *
 * While a server changes its role, its links refuse connections. No client can then write to it unobserved. Sentinel
 * also closes a server's connections at such a time.
 */
import { allEnded } from "../../../infra/async.ts";
import type { ClockControl } from "../../../infra/clock/clock-control.ts";
import type { NodeClock } from "../../../infra/clock/node-clock.ts";
import { commandRedis } from "../../../infra/resp/ask-redis.ts";
import type { ServerAddress } from "../../../infra/resp/server-address.ts";
import type { NodeName } from "../../../../model/history/event.ts";
import type { FailoverContext, GroupNode, Observer } from "../../system.ts";
import type { RedisServer } from "../server/redis-server.ts";
import { awaitReplication } from "../server/replication.ts";
import { awaitReply, type GroupMode, type Member, type Roles } from "./group-mode.ts";

interface GroupParts extends Roles {
  readonly name: NodeName;
  readonly mode: GroupMode;
  /** Starts a server with these lines in its configuration file. */
  readonly start: (member: Member, config: readonly string[]) => Promise<void>;
}

/** A replica that sends this to its primary is refused. It keeps its data and its role, and receives nothing. */
const WRONG_PASSWORD = "replication-is-held";

export class Group implements RedisServer, GroupNode {
  readonly name: NodeName;
  readonly group: GroupNode = this;
  readonly channels: readonly string[];
  readonly #parts: GroupParts;
  readonly #observers = new Map<Member, Observer>();
  #createObserver: ((member: Member) => Observer) | undefined;
  #roles: Roles;
  #isHeld = false;
  /** The server in the role of the replica is the old primary, and still accepts writes. */
  #hasTwoPrimaries = false;

  constructor(parts: GroupParts) {
    const { name, primary, replica } = parts;
    this.name = name;
    this.channels = [primary.channel, replica.channel];
    this.#parts = parts;
    this.#roles = { primary, replica };
  }

  get primary(): Member {
    return this.#roles.primary;
  }

  get address(): ServerAddress {
    return this.primary.address;
  }

  get clock(): NodeClock {
    return this.primary.clock;
  }

  get clockControl(): ClockControl | undefined {
    return this.primary.clockControl;
  }

  get isRunning(): boolean {
    return this.primary.isRunning;
  }

  readonly stall = (): Promise<void> | void => this.primary.stall();
  readonly resume = (): Promise<void> | void => this.primary.resume();

  /** The first start. */
  async form(): Promise<void> {
    const { primary, replica } = this.#roles;
    await this.#start(primary);
    await this.#start(replica);
    await allEnded([this.#parts.mode.form(this.#roles), awaitReplication(replica, primary)]);
  }

  async start(): Promise<void> {
    await this.#start(this.primary);
    await this.#start(this.#roles.replica);
    await this.#allowTwoPrimaries(false);
    await this.#parts.mode.awaitWritable?.(this.primary);
  }

  async kill(): Promise<void> {
    await allEnded([this.primary.kill(), this.#roles.replica.kill()]);
  }

  async losePower(): Promise<number> {
    const [lostBytes = 0] = await allEnded([this.primary.losePower(), this.#roles.replica.losePower()]);
    return lostBytes;
  }

  forgetAll(): void {
    this.primary.forgetAll();
    this.#roles.replica.forgetAll();
  }

  /** An observer of whichever servers accept writes. */
  observeWith(createObserver: (member: Member) => Observer): Observer {
    this.#createObserver = createObserver;
    const all = (): readonly Observer[] => [...this.#observers.values()];
    return {
      watch: async () => {
        await this.#unwatch(this.#roles.replica);
        await this.#watch(this.primary);
      },
      isIdle: async () => (await allEnded(all().map((one) => one.isIdle()))).every(Boolean),
      finish: async () => await this.#observers.get(this.primary)?.finish(),
      close: async () => {
        for (const observer of all()) await observer.close();
      },
    };
  }

  /** A hold outlasts a failover: the old primary then receives nothing from the new one. */
  async holdReplication(isHeld: boolean): Promise<void> {
    this.#isHeld = isHeld;
    const { replica } = this.#roles;
    if (!replica.isRunning) return;
    await this.#setPassword(replica);
    if (isHeld) await commandRedis(replica.address, ["CLIENT", "KILL", "TYPE", "master"]);
  }

  async crashOver(context: FailoverContext): Promise<void> {
    await this.endSwitchOver(context);
    const { primary: old } = this.#roles;
    context.record({ kind: "node-down", node: this.name, cause: "killed" });
    const killed = old.kill();
    await context.whileRefused(old.channel, async () => {
      await killed;
      await this.#promote(context, () => context.record({ kind: "node-up", node: this.name }));
      await this.#unwatch(old);
      await this.#start(old);
      // In cluster mode it starts as a primary, until it hears of its successor.
      await awaitReply(old, ["INFO", "replication"], { text: "role:slave", failure: "did not step down" });
    });
  }

  async switchOver(context: FailoverContext): Promise<void> {
    await this.endSwitchOver(context);
    if (!this.#isHeld) await awaitReplication(this.#roles.replica, this.primary);
    await this.#allowTwoPrimaries(true);
    await this.#promote(context);
  }

  async endSwitchOver({ record, whileRefused }: FailoverContext): Promise<void> {
    const { primary, replica: old } = this.#roles;
    if (!this.#hasTwoPrimaries || !old.isRunning) return;
    await whileRefused(old.channel, async () => {
      // A replica of port 0 rejects writes and receives nothing, so the observer sees only the commands of clients.
      await commandRedis(old.address, ["REPLICAOF", "127.0.0.1", "0"]);
      await this.#observers.get(old)?.catchUp?.();
      await this.#unwatch(old);
      record({ kind: "node-down", node: this.name, server: old.name, cause: "deposed" });
      record({ kind: "node-up", node: this.name });
      await this.#setPassword(old);
      await commandRedis(old.address, ["REPLICAOF", "127.0.0.1", String(primary.port)]);
    });
    await this.#allowTwoPrimaries(false);
  }

  async #allowTwoPrimaries(isAllowed: boolean): Promise<void> {
    this.#hasTwoPrimaries = isAllowed;
    await this.#parts.mode.allowTwoPrimaries?.(isAllowed);
  }

  async #promote({ whileRefused }: FailoverContext, onPromoted?: () => void): Promise<void> {
    const { primary, replica } = this.#roles;
    await whileRefused(replica.channel, async () => {
      await this.#parts.mode.promote(replica);
      this.#roles = { primary: replica, replica: primary };
      onPromoted?.();
      await this.#watch(replica);
    });
    await this.#parts.mode.awaitAnnounced?.(replica);
  }

  #start(member: Member): Promise<void> {
    const config = this.#parts.mode.configOf(member, this.#roles);
    return this.#parts.start(member, [...config, `masterauth "${this.#replicationPassword}"`]);
  }

  async #setPassword({ address }: Member): Promise<void> {
    await commandRedis(address, ["CONFIG", "SET", "masterauth", this.#replicationPassword]);
  }

  get #replicationPassword(): string {
    return this.#isHeld ? WRONG_PASSWORD : (this.address.password ?? "");
  }

  async #watch(member: Member): Promise<void> {
    const observer = this.#observers.get(member) ?? this.#createObserver?.(member);
    if (observer === undefined) return;
    this.#observers.set(member, observer);
    await observer.watch();
  }

  async #unwatch(member: Member): Promise<void> {
    await this.#observers.get(member)?.close();
    this.#observers.delete(member);
  }
}
