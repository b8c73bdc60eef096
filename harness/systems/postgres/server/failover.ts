/**
 * Streaming replication to one standby, and the failover manager that PostgreSQL lacks. The manager runs in the lab,
 * where faults do not reach it. It sees the primary through the last worker's link, as most clients do.
 */
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../infra/poll.ts";
import type { RunContext } from "../../system.ts";
import type { PortPlan } from "../../topology.ts";
import { Session } from "../client/session.ts";
import { type PostgresServer, urlOf } from "./postgres-server.ts";

const PROBE_MS = 250;
const PROBE_LIMIT_MS = 1500;
/** The primary is replaced after this long without an answer. */
const DOWN_AFTER_MS = 1000;
const LIMIT_MS = 30_000;

/** Both servers start from one stopped database, which serves as the standby's base backup. */
export function replicationOptions(
  ports: PortPlan,
  isStandby: boolean,
  mode: "async" | "sync",
): Readonly<Record<string, string>> {
  if (!isStandby) return { wal_keep_size: "256MB", synchronous_standby_names: mode === "sync" ? "*" : "" };
  return { primary_conninfo: urlOf(ports.linkPort("B", "A")), wal_retrieve_retry_interval: "200ms" };
}

export class Failover {
  hasPromoted = false;
  readonly #stopped = new AbortController();
  #watching: Promise<void> = Promise.resolve();

  /** Resolves when the standby is streaming and has caught up. */
  static async start(
    context: RunContext,
    primary: PostgresServer,
    standby: PostgresServer,
  ): Promise<Failover> {
    const { plan, ports, closers } = context;
    const caughtUp = "select 1 from pg_stat_replication where replay_lsn = pg_current_wal_flush_lsn()";
    await pollUntil(() => ask(primary.connect(), caughtUp), {
      limitMs: LIMIT_MS,
      failure: "The PostgreSQL standby did not catch up",
    });
    const failover = new Failover();
    const url = urlOf(ports.linkPort(plan.workers.at(-1)?.id ?? "B", "A"));
    failover.#watching = failover.#watch(url, primary, standby);
    closers.add(() => failover.stop());
    return failover;
  }

  /** Waits for a promotion in progress. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#watching;
  }

  async #watch(url: string, primary: PostgresServer, standby: PostgresServer): Promise<void> {
    let probe: Session | undefined;
    let failures = 0;
    let seenMs = performance.now();
    while (!this.#stopped.signal.aborted && !this.hasPromoted) {
      try {
        if (probe?.ended.aborted !== false) probe = await Session.open(url, PROBE_LIMIT_MS);
        await probe.query({ text: "select 1" });
        failures = 0;
      } catch {
        failures += 1;
      }
      if (failures === 0 || !standby.isRunning) seenMs = performance.now();
      if (failures > 0 && performance.now() - seenMs > DOWN_AFTER_MS) await this.#promote(primary, standby);
      await delay(PROBE_MS);
    }
    probe?.close();
  }

  /** The old primary is stopped first, and does not return: it would have to be rebuilt as a standby. */
  async #promote(primary: PostgresServer, standby: PostgresServer): Promise<void> {
    try {
      const session = await standby.connect();
      await primary.close();
      const promote = "select case when pg_is_in_recovery() then pg_promote() end";
      await ask(Promise.resolve(session), promote);
      this.hasPromoted = true;
    } catch {
      // The standby is starting or has just failed. The next probe tries again.
    }
  }
}

async function ask(opening: Promise<Session>, text: string): Promise<unknown> {
  const session = await opening;
  return await session.query({ text }).finally(() => session.close());
}
