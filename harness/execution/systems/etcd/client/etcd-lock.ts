/**
 * A lock on etcd: a transaction creates a key with a lease if the key is absent. It uses the JSON gateway, because
 * the lock of the `etcd3` package exposes no revision and outlasts its deadline on a silent connection.
 */
import { z } from "zod";
import type { LockUnderTest, WorkerUnderTest } from "../../../clients/lock-under-test.ts";
import { prepareModule } from "../../../clients/module/prepare-module.ts";
import type { PreparedLock } from "../../../clients/worker-lock.ts";
import type { WorkerInit } from "../../../clients/worker-protocol.ts";
import { requestLimitMs } from "../../consensus.ts";
import { EtcdError, post } from "./gateway.ts";

const LEASE = z.object({ ID: z.string(), TTL: z.string() });
/** An expired lease is renewed without an error, but has no TTL. */
const RENEWAL = z.object({ result: LEASE.partial() });
const RANGE = z.object({
  kvs: z.array(z.object({ create_revision: z.string(), lease: z.string().optional() })).default([]),
});
const TRANSACTION = z.object({ responses: z.array(z.object({ response_range: RANGE.optional() })) });

interface Held {
  readonly lease: string;
  readonly revision: string;
  readonly validUntilMs: number;
}

export function prepareEtcdLock(init: WorkerInit): Promise<PreparedLock> {
  return prepareModule(init, (worker) => new EtcdLock(worker));
}

export class EtcdLock implements LockUnderTest<Held> {
  readonly clock = "monotonic";
  readonly #worker: WorkerUnderTest;
  /** Leases that may still own a key. An election restarts their TTL, so they are revoked rather than left to expire. */
  readonly #abandoned = new Set<string>();
  #member: number;
  #wasContended = false;

  constructor(worker: WorkerUnderTest) {
    this.#worker = worker;
    // Spreads the workers over the members.
    this.#member = Math.max(0, Number(worker.workerId.replace(/\D/g, "")) - 1);
  }

  async acquire(resource: string, ttlMs: number): Promise<Held | null> {
    for (const lease of this.#abandoned) await this.release({ lease });
    const key = Buffer.from(resource).toString("base64");
    // A waiter polls with reads, which cost no disk write.
    if (this.#wasContended && RANGE.parse(await this.#call("kv/range", { key })).kvs.length > 0) return null;
    const { reply, sentMs } = await this.#timedCall("lease/grant", { TTL: Math.ceil(ttlMs / 1000) });
    const { ID: lease, TTL: seconds } = LEASE.parse(reply);
    this.#abandoned.add(lease);
    const revision = await this.#claim(key, lease);
    const validUntilMs = this.#deadline(sentMs, seconds);
    this.#wasContended = revision === undefined;
    if (revision === undefined || performance.now() >= validUntilMs) {
      await this.release({ lease });
      return null;
    }
    this.#abandoned.delete(lease);
    return { lease, revision, validUntilMs };
  }

  /** Restarts the lease with its original TTL, which etcd cannot change. */
  async extend(held: Held): Promise<Held | null> {
    const { reply, sentMs } = await this.#timedCall("lease/keepalive", { ID: held.lease });
    const seconds = RENEWAL.parse(reply).result.TTL;
    return seconds === undefined ? null : { ...held, validUntilMs: this.#deadline(sentMs, seconds) };
  }

  async release({ lease }: Pick<Held, "lease">): Promise<boolean> {
    this.#abandoned.add(lease);
    try {
      await this.#call("kv/lease/revoke", { ID: lease });
      this.#abandoned.delete(lease);
      return true;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      this.#abandoned.delete(lease);
      return false;
    }
  }

  validUntilMs({ validUntilMs }: Held): number {
    return validUntilMs;
  }

  fencingToken({ revision }: Held): string {
    return revision;
  }

  /** Returns the key's revision if `lease` owns it. Both branches read the key, so a retry recognizes its own write. */
  async #claim(key: string, lease: string): Promise<string | undefined> {
    const read = { request_range: { key } };
    const reply = await this.#call("kv/txn", {
      compare: [{ key, target: "CREATE", create_revision: 0 }],
      success: [{ request_put: { key, lease } }, read],
      failure: [read],
    });
    const stored = TRANSACTION.parse(reply).responses.at(-1)?.response_range?.kvs[0];
    return stored?.lease === lease ? stored.create_revision : undefined;
  }

  #deadline(sentMs: number, seconds: string): number {
    return sentMs + Number(seconds) * 1000 * (1 - this.#worker.driftFactor);
  }

  async #call(path: string, body: object): Promise<unknown> {
    return (await this.#timedCall(path, body)).reply;
  }

  /** Stays with a member until it fails, then tries each of the others once. */
  async #timedCall(
    path: string,
    body: object,
  ): Promise<{ readonly reply: unknown; readonly sentMs: number }> {
    const { urls, nodeTimeoutMs } = this.#worker;
    for (let attempt = 1; ; attempt++) {
      const sentMs = performance.now();
      const url = `${urls[this.#member % urls.length] ?? ""}/v3/${path}`;
      try {
        return { sentMs, reply: await post(url, body, requestLimitMs(nodeTimeoutMs)) };
      } catch (error) {
        if (isNotFound(error)) throw error;
        this.#member++;
        if (attempt >= urls.length) throw error;
      }
    }
  }
}

function isNotFound(error: unknown): boolean {
  return error instanceof EtcdError && error.isNotFound;
}
