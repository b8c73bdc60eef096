/**
 * Dates a server's latest eviction. Redis does not say which key it has evicted or when, but counts them in `evicted_keys`.
 *
 * Suppose that W1's key is evicted, and W2's `SET` then succeeds. W2 reads the count behind that `SET`, and finds that it
 * has changed. So W2 takes no new lock from this server for one maximum TTL.
 *
 * W2 also records the count on the server. W3 starts 20 s later, and finds the same count and a record that is 20 s old.
 * Nothing was evicted since, so W3 waits only for the rest of the maximum TTL. A record that is missing or has another
 * count costs a whole wait, so losing it is safe.
 */
import type { Steps } from "../future.ts";
import type { Loss } from "./loss.ts";
import type { EvictionCounts, EvictionRecord, ServerPort } from "./server-port.ts";
import { SAFE_EVICTION_POLICY, type Server } from "./server.ts";

/** The count shows every eviction. The policy matters only if the count is hidden or was reset, so it is read less often. */
const POLICY_PAUSE_MS = 1000;
/** A server that denies `INFO` is asked rarely, because each denial goes into its ACL log. */
const SILENT_PAUSE_MS = 60_000;

/** The expiry of a record: ten years. What has passed of it is the record's age, so no client needs a wall clock. */
export const RECORD_TTL_MS: number = 10 * 365 * 24 * 3600 * 1000;

interface EvictionReading extends EvictionCounts {
  readonly askedAtMs: number;
  readonly record: EvictionRecord | undefined;
}

/** The evictions of one node, as one client knows them. Times are on its monotonic clock. */
export class Evictions {
  /** Whether the latest policy lets the server evict. It stays false without the restart guard, which reads nothing. */
  mayEvict = false;
  /** No key was evicted after this time. */
  evictedAtMs = -Infinity;
  readonly #port: ServerPort;
  readonly #neverEvicts: boolean;
  /** Whether the server was seen with such a policy at any time since its latest count. */
  #couldEvict = false;
  /** The connection of the latest reading. */
  #server: Server | undefined;
  #count: number | undefined;
  #policyDueAtMs = -Infinity;

  /** @param neverEvicts the option of that name. It stands in for a policy that the server does not show. */
  constructor(port: ServerPort, neverEvicts: boolean) {
    this.#port = port;
    this.#neverEvicts = neverEvicts;
  }

  /** As of the latest reading, for a write that left at `sentAtMs`. */
  lossAt(sentAtMs: number, quarantineMs: number): Loss | undefined {
    if (this.mayEvict && this.#count === undefined) return { cause: "hidden" };
    const untilMs = this.evictedAtMs + quarantineMs;
    return sentAtMs < untilMs ? { cause: "eviction", untilMs } : undefined;
  }

  /** Call after each handshake. The policy may be changed before this client's first reading. */
  noteOpen(server: Server): void {
    this.#couldEvict ||= server.mayEvict === true;
  }

  /** Whether this connection has had no reading yet. */
  isUnread(server: Server): boolean {
    return server !== this.#server;
  }

  *read(server: Server): Steps<void> {
    const port = this.#port;
    const askedAtMs = port.nowMs();
    const isPolicyDue = this.isUnread(server) || askedAtMs >= this.#policyDueAtMs;
    if (!isPolicyDue && this.#count === undefined) return;
    const counting = port.readEvictions(server, isPolicyDue);
    // Without a `run_id`, a record could be that of an earlier process.
    const mayHaveRecord = server.runId !== undefined;
    // A new connection nearly always needs the record, and a second round trip could cost it its first lock.
    const first = mayHaveRecord && this.isUnread(server) ? port.readEvictionRecord() : undefined;
    let counts = yield* counting;
    // The count has just been hidden, so the policy decides.
    if (counts.count === undefined && !isPolicyDue) counts = yield* port.readEvictions(server, true);
    const isNew = counts.count !== undefined && !this.#isKnown(server, counts.count);
    const record = mayHaveRecord && isNew ? yield* first ?? port.readEvictionRecord() : undefined;
    this.#note(server, { askedAtMs, record, ...counts });
  }

  #note(server: Server, reading: EvictionReading): void {
    const { count, commandCount = 0 } = reading;
    this.#notePolicy(reading);
    const isNew = count !== undefined && !this.#isKnown(server, count);
    const ageMs = isNew ? this.#ageOfEviction(server, reading) : Infinity;
    this.#server = server;
    this.#count = count;
    if (count === undefined) return;
    this.#couldEvict = this.mayEvict;
    this.evictedAtMs = Math.max(this.evictedAtMs, this.#port.nowMs() - (ageMs ?? 0));
    if (ageMs === undefined && server.runId !== undefined)
      this.#port.recordEviction([server.runId, count, commandCount].join(" "));
  }

  #notePolicy({ askedAtMs, count, memory }: EvictionReading): void {
    if (memory === undefined) return;
    const isDeclaredSafe = memory.policy === undefined && this.#neverEvicts && !this.#couldEvict;
    this.mayEvict = !isDeclaredSafe && memory.policy !== SAFE_EVICTION_POLICY;
    if (count !== undefined) this.#policyDueAtMs = askedAtMs + POLICY_PAUSE_MS;
    else this.#policyDueAtMs = isDeclaredSafe ? askedAtMs + SILENT_PAUSE_MS : -Infinity;
    // A policy that is merely hidden says nothing of the past, once the server shows it.
    this.#couldEvict ||= this.mayEvict && (memory.policy !== undefined || count !== undefined);
  }

  #isKnown(server: Server, count: number): boolean {
    return count === this.#count && server.identity === this.#server?.identity;
  }

  /** @returns `Infinity` if there was none, and `undefined` if it may have happened just now. */
  #ageOfEviction(server: Server, { count, commandCount = 0, record }: EvictionReading): number | undefined {
    const recorded = recordedOn(server, record);
    // After a reset, new evictions may have brought the count back to the recorded one.
    const isCurrent = recorded !== undefined && recorded.commandCount <= commandCount;
    if (isCurrent && recorded.count === count) return recorded.ageMs;
    if (count !== 0) return undefined;
    // After `CONFIG RESETSTAT`, the count is 0 again. That hides an eviction only if the server could evict.
    const wasCounted = server.identity === this.#server?.identity && (this.#count ?? 0) > 0;
    const wasReset = recorded !== undefined || wasCounted;
    if (wasReset && this.#couldEvict) return undefined;
    return recorded?.ageMs ?? Infinity;
  }
}

/** A record that a replica has copied, or that a restart has loaded, counts the evictions of another process. */
function recordedOn(
  { runId }: Server,
  record: EvictionRecord | undefined,
): { readonly count: number; readonly commandCount: number; readonly ageMs: number } | undefined {
  // A key that has vanished or has no expiry has a negative time left.
  if (record === undefined || record.leftMs < 0) return undefined;
  const [recordedId, count, commandCount] = record.text.split(" ");
  if (recordedId !== runId) return undefined;
  const ageMs = Math.max(0, RECORD_TTL_MS - record.leftMs);
  return { count: Number(count), commandCount: Number(commandCount), ageMs };
}
