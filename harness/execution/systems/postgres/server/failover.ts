/**
 * Streaming replication to one or two standbys, and the failover manager that PostgreSQL lacks. The manager runs in the
 * lab, where faults do not reach it. It sees the primary through the last worker's link, as most clients do.
 *
 * Under quorum commit, an acknowledged write may be on only one standby. The manager therefore promotes a standby only
 * when all standbys are up, and takes the one that has the most.
 */
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../infra/poll.ts";
import type { SystemContext } from "../../system.ts";
import { PostgresSession } from "../client/session.ts";
import type { Replication } from "../client/shop-sql.ts";
import { type PostgresServer, urlOf } from "./postgres-server.ts";

export interface NamedServer {
  readonly name: string;
  readonly server: PostgresServer;
}

const PROBE_MS = 250;
const PROBE_LIMIT_MS = 1500;
/** The primary is replaced after this long without an answer. */
const DOWN_AFTER_MS = 1000;

const CAUGHT_UP = "select count(*) from pg_stat_replication where replay_lsn = pg_current_wal_flush_lsn()";
/** Gives a row when the standby receives nothing, and has replayed all that it has. */
const FINAL_POSITION = `
  select pg_last_wal_replay_lsn() - '0/0' as position from pg_stat_activity
  where wait_event = 'RecoveryRetrieveRetryInterval' and not exists (select from pg_stat_wal_receiver)`;

/** All servers start from one stopped database, which serves as the standbys' base backup. */
export function replicationOptions(isStandby: boolean, mode: Replication): Readonly<Record<string, string>> {
  // The survivor of a pair has no standby left to wait for.
  const waitsFor = { async: "", sync: isStandby ? "" : "*", quorum: "ANY 1 (*)" };
  return {
    wal_keep_size: "256MB",
    wal_retrieve_retry_interval: "200ms",
    synchronous_standby_names: waitsFor[mode],
  };
}

export class Failover {
  leader: NamedServer;
  readonly #context: SystemContext;
  readonly #primary: NamedServer;
  readonly #standbys: readonly NamedServer[];
  readonly #stopped = new AbortController();
  #watching: Promise<void> = Promise.resolve();
  /** A failover that is tried again must promote the same standby. */
  #successor: NamedServer | undefined;

  private constructor(context: SystemContext, primary: NamedServer, standbys: readonly NamedServer[]) {
    this.leader = primary;
    this.#context = context;
    this.#primary = primary;
    this.#standbys = standbys;
  }

  /** Resolves when the standbys are streaming and have caught up. */
  static async start(
    context: SystemContext,
    primary: NamedServer,
    standbys: readonly NamedServer[],
  ): Promise<Failover> {
    const { plan, ports, closers } = context;
    const failover = new Failover(context, primary, standbys);
    for (const standby of standbys) await failover.#follow(standby, primary);
    await pollUntil(() => ask(primary, `select 1 where (${CAUGHT_UP}) = ${standbys.length}`), {
      needs: [primary, ...standbys].map(({ name, server }) => ({ name, whyEnded: () => server.whyEnded() })),
      failure: "A PostgreSQL standby did not catch up",
    });
    failover.#watching = failover.#watch(urlOf(ports.linkPort(plan.workers.at(-1)?.id ?? "B", primary.name)));
    closers.add(() => failover.stop());
    return failover;
  }

  /** Waits for a promotion in progress. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#watching;
  }

  async #watch(url: string): Promise<void> {
    let probe: PostgresSession | undefined;
    let failures = 0;
    let seenMs = performance.now();
    while (!this.#stopped.signal.aborted && this.leader === this.#primary) {
      try {
        if (probe?.ended.aborted !== false) probe = await PostgresSession.open(url, PROBE_LIMIT_MS);
        await probe.query({ text: "select 1" });
        failures = 0;
      } catch {
        failures += 1;
      }
      if (failures === 0 || this.#standbys.some(({ server }) => !server.isRunning))
        seenMs = performance.now();
      if (failures > 0 && performance.now() - seenMs > DOWN_AFTER_MS) await this.#promote();
      await delay(PROBE_MS);
    }
    probe?.close();
  }

  /** The old primary is stopped first, and does not return: it would have to be rebuilt as a standby. */
  async #promote(): Promise<void> {
    try {
      for (const standby of this.#standbys) await ask(standby, "select 1");
      await this.#primary.server.close();
      const successor = (this.#successor ??= await this.#mostAdvanced());
      await ask(successor, "select case when pg_is_in_recovery() then pg_promote() end");
      for (const standby of this.#standbys) if (standby !== successor) await this.#follow(standby, successor);
      this.leader = successor;
    } catch {
      // A standby is starting or has just failed. The next probe tries again.
    }
  }

  /** Streaming stops first. A standby that received more after the comparison could not follow the new primary. */
  async #mostAdvanced(): Promise<NamedServer> {
    const [first, ...others] = this.#standbys;
    if (first !== undefined && others.length === 0) return first;
    const positions = await Promise.all(
      this.#standbys.map(async (standby) => {
        await this.#follow(standby, undefined);
        const row = await pollUntil(() => ask(standby, FINAL_POSITION), {
          failure: "A PostgreSQL standby did not finish its replay",
        });
        return { standby, position: Number(row["position"]) };
      }),
    );
    return positions.reduce((best, other) => (other.position >= best.position ? other : best)).standby;
  }

  /** The setting is stored in the standby's data, so that it outlasts a restart. */
  async #follow(standby: NamedServer, source: NamedServer | undefined): Promise<void> {
    const url = source === undefined ? "" : urlOf(this.#context.ports.linkPort(standby.name, source.name));
    await ask(standby, `alter system set primary_conninfo = '${url}'`, "select pg_reload_conf()");
  }
}

/** Resolves to the first row of the last statement. */
async function ask(
  { server }: NamedServer,
  ...statements: readonly string[]
): ReturnType<PostgresSession["query"]> {
  const session = await server.connect();
  try {
    let row;
    for (const text of statements) row = await session.query({ text });
    return row;
  } finally {
    session.close();
  }
}
