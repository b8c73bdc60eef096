/** One lock with switches for its design, and for one trait: a bug or a harmless oddity. family.fixture.ts describes them. */
import { createHash, randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { Redis } from "ioredis";
import type { WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";
import type { Member } from "./family.fixture.ts";

interface Request {
  readonly key: string;
  readonly ttlMs: number;
  readonly calledMs: number;
}

interface Attempt extends Request {
  readonly owner: string;
  readonly sentMs: number;
}

interface Held extends Attempt {
  readonly lost: AbortController;
  readonly renewal: { cancel?: () => void };
  untilMs: number;
  failedRenewals: number;
  beatsToSkip: number;
  retry?: NodeJS.Timeout;
  alarm?: NodeJS.Timeout;
}

type Ask = (redis: Redis) => Promise<unknown>;

interface Votes {
  readonly isWon: boolean;
  readonly refusals: number;
}

const ifOwner = (body: string) =>
  `if redis.call("get", KEYS[1]) == ARGV[1] then ${body} return 1 end return 0`;
const PEXPIRE = `redis.call("pexpire", KEYS[1], ARGV[2])`;
const DELETE = ifOwner(`redis.call("del", KEYS[1])`);
const SET_EXPIRY = ifOwner(PEXPIRE);
const SET_SECONDS = ifOwner(`redis.call("expire", KEYS[1], ARGV[2])`);
const RAISE_EXPIRY = ifOwner(`if redis.call("pttl", KEYS[1]) < tonumber(ARGV[2]) then ${PEXPIRE} end`);
const RETAKE = `if redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2], "NX") then return 1 end ${RAISE_EXPIRY}`;

const sleep = (ms: number) => new Promise<null>((done) => setTimeout(done, ms, null));
const now = () => performance.now();
const ignore = () => undefined;
const leaseEnd = (sentMs: number, ttlMs: number) => sentMs + 0.98 * ttlMs - 5;

export async function familyLock({ trait, ...design }: Member, { urls, nodeTimeoutMs }: WorkerUnderTest) {
  const ttlFor = (askedMs: number) => (design.ttlMs === "asked" ? askedMs : design.ttlMs);
  const commandTimeout = design.ttlMs === "asked" ? nodeTimeoutMs : Math.min(design.ttlMs / 10, 2_000);
  const clients = (design.nodes === 1 ? urls.slice(0, 1) : urls).map((url) =>
    new Redis(url, design.timeouts ? { commandTimeout } : {}).on("error", ignore),
  );
  const quorum = Math.floor(clients.length / 2) + 1;
  const live = new Set<Held>();
  const spareConnections = new Set<Redis>();
  const lastOwners = new Map<string, string>();
  const sharedRenewal = {};
  let loading: Promise<unknown> | undefined;
  let isClosed = false;
  const usualTtlMs = ttlFor(30_000);
  const ticked = new Set<() => void>();
  const hasTicker = design.renew === "timer" && design.heartbeat === "ticker";
  const ticker = hasTicker ? setInterval(tick, usualTtlMs / 6) : undefined;

  // Commands to one node

  async function runScript(redis: Redis, script: string, ...args: (string | number)[]) {
    if (design.release !== "sha") return redis.eval(script, 1, ...args);
    return redis
      .evalsha(createHash("sha1").update(script).digest("hex"), 1, ...args)
      .catch((error: unknown) => {
        const givesUp = trait === "no-script-fallback" && script === DELETE;
        if (givesUp || !String(error).includes("NOSCRIPT")) throw error;
        return redis.eval(script, 1, ...args);
      });
  }

  async function setKey(redis: Redis, { key, owner, ttlMs }: Attempt) {
    if (trait === "set-then-expire") return (await redis.setnx(key, owner)) && redis.pexpire(key, ttlMs);
    if (trait === "check-then-set") return !(await redis.exists(key)) && redis.set(key, owner, "PX", ttlMs);
    const reply = redis.set(key, owner, "PX", ttlMs, "NX");
    return trait === "error-is-vote" ? reply.catch(() => true) : reply;
  }

  async function deleteKey(redis: Redis, { key, owner }: Attempt) {
    if (trait === "get-then-del") return (await redis.get(key)) === owner && redis.del(key);
    if (design.release !== "watch") return runScript(redis, DELETE, key, owner);
    // This GET keeps the delete from overtaking the SET.
    if ((await redis.get(key)) !== owner || isClosed) return false;
    // A WATCH belongs to one connection, so this one is private and never reconnects.
    const own = redis.duplicate({ retryStrategy: () => null }).on("error", ignore);
    spareConnections.add(own);
    try {
      await own.watch(key);
      return (await own.get(key)) === owner && (await own.multi().del(key).exec());
    } finally {
      spareConnections.delete(own);
      own.disconnect();
    }
  }

  function renewKey(redis: Redis, { key, owner }: Held, ttlMs: number) {
    if (trait === "renew-unchecked") return redis.pexpire(key, ttlMs);
    if (trait === "renew-set-xx") return redis.set(key, owner, "PX", ttlMs, "XX");
    if (trait === "renew-too-short")
      return runScript(redis, SET_EXPIRY, key, owner, Math.ceil(ttlMs / 1_000));
    if (trait === "renew-too-long") return runScript(redis, SET_SECONDS, key, owner, ttlMs);
    const retakes = trait === "renew-retakes" || trait === "extend-retakes-in-lease";
    const reply = runScript(redis, retakes ? RETAKE : RAISE_EXPIRY, key, owner, ttlMs);
    if (trait === "renew-zero-is-ok") return reply.then(() => true);
    return trait === "renew-error-is-ok" ? reply.catch(() => true) : reply;
  }

  async function releaseKey(redis: Redis, held: Held) {
    if (trait === "del-if-time-left") return now() < held.untilMs && redis.del(held.key);
    if (trait === "owner-in-map") return deleteKey(redis, { ...held, owner: lastOwners.get(held.key)! });
    const restMs = Math.ceil(held.sentMs + 0.7 * held.ttlMs - now());
    if (trait === "at-least" && restMs > 0) return runScript(redis, SET_EXPIRY, held.key, held.owner, restMs);
    return deleteKey(redis, held);
  }

  // Commands to all nodes

  /** Resolves as soon as `needed` nodes have agreed, or that has become impossible. */
  function vote(ask: Ask, needed = quorum) {
    const counts = { yes: 0, no: 0, failed: 0 };
    return new Promise<Votes>((done) => {
      const count = (kind: keyof typeof counts) => {
        counts[kind] += 1;
        const isWon = counts.yes >= needed;
        if (isWon || counts.no + counts.failed > clients.length - needed)
          done({ isWon, refusals: counts.no });
      };
      for (const redis of clients)
        ask(redis).then(
          (reply) => count(reply ? "yes" : "no"),
          () => count("failed"),
        );
    });
  }

  async function voteOfAnswers(ask: Ask): Promise<Votes> {
    const answers = (await Promise.allSettled(clients.map(ask))).filter((one) => one.status === "fulfilled");
    const refusals = answers.filter(({ value }) => !value).length;
    return { isWon: refusals < answers.length / 2, refusals };
  }

  function loadScript() {
    const loads = () => Promise.any(clients.map((redis) => redis.script("LOAD", DELETE)));
    loading ??= loads().catch((error: unknown) => {
      if (trait !== "first-call") loading = undefined;
      throw (error as AggregateError).errors[0];
    });
    return loading;
  }

  // The lease

  function stop(held: Held) {
    live.delete(held);
    held.renewal.cancel?.();
    clearTimeout(held.alarm);
    clearTimeout(held.retry);
  }

  function lose(held: Held) {
    stop(held);
    held.untilMs = Math.min(held.untilMs, now());
    held.lost.abort(new Error("The lock is lost"));
  }

  function setAlarm(held: Held) {
    if (design.tells !== "signal" || trait === "three-strikes") return;
    clearTimeout(held.alarm);
    held.alarm = setTimeout(() => lose(held), held.untilMs - now());
  }

  function hasLapsed(held: Held) {
    if (trait === "three-strikes") return held.failedRenewals >= 3;
    const isSilent = design.renew === "timer" && design.tells === "none";
    return !isSilent && now() >= held.untilMs;
  }

  async function renew(held: Held, ttlMs: number) {
    const sentMs = now();
    const needed = trait === "renew-one-vote" ? 1 : quorum;
    const { isWon, refusals } = await vote((redis) => renewKey(redis, held, ttlMs), needed);
    const isRefused = !isWon && refusals > clients.length - quorum;
    if (trait === "renewal-overtaken" && isRefused && !live.has(held) && !held.lost.signal.aborted)
      throw new TypeError("The lease is unknown");
    if (!live.has(held)) return false;
    held.failedRenewals = isWon ? 0 : held.failedRenewals + 1;
    if (isRefused || hasLapsed(held)) lose(held);
    if (!isWon || !live.has(held)) return false;
    held.untilMs = Math.max(held.untilMs, leaseEnd(sentMs, ttlMs));
    setAlarm(held);
    return true;
  }

  function stopsRenewing({ sentMs, calledMs, ttlMs, untilMs, failedRenewals }: Held) {
    if (trait === "cap") return now() > sentMs + 2 * ttlMs;
    if (trait === "cap-from-call") return now() > calledMs + 2 * ttlMs;
    if (trait === "no-renewal-after-wait") return now() >= untilMs;
    return (trait === "stops-on-error" || trait === "dies-at-error") && failedRenewals > 0;
  }

  async function beat(held: Held) {
    if (stopsRenewing(held)) held.renewal.cancel?.();
    else if (held.beatsToSkip > 0) held.beatsToSkip -= 1;
    else if (!(await renew(held, held.ttlMs)) && live.has(held)) reactToFailure(held);
  }

  function reactToFailure(held: Held) {
    const { afterFailure, tells } = design;
    if (afterFailure === "gives-up" && tells !== "none") lose(held);
    if (afterFailure === "back-off") held.beatsToSkip = 2 ** held.failedRenewals - 1;
    if (afterFailure === "reconnect") for (const redis of clients) redis.disconnect(true);
    if (afterFailure !== "retry") return;
    clearTimeout(held.retry);
    held.retry = setTimeout(() => void beat(held), held.ttlMs / 10);
  }

  function tick() {
    for (const onTick of ticked) onTick();
  }

  /** Returns a function that stops it. */
  function startHeartbeat(onTick: () => void, ttlMs: number) {
    if (hasTicker) {
      ticked.add(onTick);
      return () => void ticked.delete(onTick);
    }
    const timer = setInterval(onTick, intervalFor(ttlMs));
    return () => clearInterval(timer);
  }

  function intervalFor(ttlMs: number) {
    if (design.heartbeat === "fixed") return usualTtlMs / 3;
    if (design.heartbeat === "floor") return Math.max(usualTtlMs / 30, ttlMs / 3);
    if (trait === "interval-is-ttl") return ttlMs;
    return trait === "slow-renewer" || trait === "renewal-overtaken" ? 0.8 * ttlMs : ttlMs / 3;
  }

  function leaseStart({ calledMs, sentMs }: Attempt) {
    if (trait === "deadline-from-reply") return now();
    return trait === "no-renewal-after-wait" ? calledMs : sentMs;
  }

  function hold(attempt: Attempt): Held {
    const { key, owner, ttlMs } = attempt;
    const held: Held = {
      ...attempt,
      untilMs: leaseEnd(leaseStart(attempt), ttlMs),
      lost: new AbortController(),
      renewal: trait === "shared-timer" ? sharedRenewal : {},
      failedRenewals: 0,
      beatsToSkip: 0,
    };
    lastOwners.set(key, owner);
    if (isClosed) return held;
    live.add(held);
    setAlarm(held);
    if (trait === "auto-release") {
      const timer = setTimeout(() => void release(held).catch(ignore), ttlMs);
      held.renewal.cancel = () => clearTimeout(timer);
    }
    if (design.renew !== "timer") return held;
    held.renewal.cancel?.();
    held.renewal.cancel = startHeartbeat(() => void beat(held), ttlMs);
    return held;
  }

  // Attempts

  function newOwner() {
    if (trait === "owner-is-process") return `${hostname()}:${process.pid}`;
    return trait === "owner-is-time" ? String(Date.now()) : randomUUID();
  }

  const newAttempt = (request: Request): Attempt => ({ ...request, owner: newOwner(), sentMs: now() });

  async function tryOnce(attempt: Attempt) {
    const ask: Ask = (redis) => setKey(redis, attempt);
    const { isWon, refusals } = await (trait === "quorum-of-answers" ? voteOfAnswers(ask) : vote(ask));
    // Like most small locks, one that has a single server and claims no lease does not check the time.
    const checksTime = design.nodes > 1 || design.tells !== "none";
    if (isWon && (!checksTime || now() < leaseEnd(attempt.sentMs, attempt.ttlMs))) return hold(attempt);
    if (refusals === clients.length || trait === "no-undo") return null;
    for (const redis of clients)
      (trait === "undo-by-del" ? redis.del(attempt.key) : deleteKey(redis, attempt)).catch(ignore);
    return null;
  }

  async function keepTrying(request: Request, forMs: number) {
    for (let tries = 0; ; tries++) {
      const held = await tryOnce(newAttempt(request));
      if (held !== null || isClosed || design.retry === "none" || now() >= request.calledMs + forMs)
        return held;
      const delayMs = design.retry === "backoff" ? Math.min(100 * 2 ** tries, 2_000) : request.ttlMs / 8;
      await sleep(delayMs * (0.75 + Math.random() / 2));
    }
  }

  // The calls

  const loadsInFirstCall = trait === "first-call" || trait === "lazy-load";

  async function acquire(name: string, askedMs: number) {
    if (trait === "minimum-ttl" && askedMs < 600) throw new RangeError("The TTL must be at least 600 ms");
    if (loadsInFirstCall) await loadScript();
    const request = { key: `lock:${name}`, ttlMs: ttlFor(askedMs), calledMs: now() };
    const patienceMs = (design.retry === "patient" ? 3 : 0.5) * request.ttlMs;
    if (trait === "keeps-polling") return Promise.race([keepTrying(request, Infinity), sleep(patienceMs)]);
    const held = await keepTrying(request, patienceMs);
    return held ?? (trait === "wait-falls-through" ? hold(newAttempt(request)) : null);
  }

  async function extend(held: Held, askedMs: number) {
    const ttlMs = ttlFor(askedMs);
    if (trait === "extend-lazy" && held.untilMs - now() > ttlMs / 2) return held;
    if (trait === "extend-retakes-in-lease" && hasLapsed(held)) return null;
    const untilMs = held.untilMs;
    if (await renew(held, ttlMs)) return held;
    return trait === "extend-ignores-reply" || (trait === "extend-void" && now() < untilMs) ? held : null;
  }

  async function release(held: Held) {
    if (trait !== "stop-after-release") stop(held);
    const { isWon } = await vote((redis) => releaseKey(redis, held).then(() => true));
    if (!isWon) throw new Error("The release failed");
    if (trait === "stop-after-release") stop(held);
  }

  async function withLock(name: string, work: (held: Held) => Promise<unknown>, askedMs: number) {
    const held = await acquire(name, askedMs);
    if (held === null) return undefined;
    if (trait === "no-finally") return work(held).then(() => release(held));
    if (trait === "no-await") return Promise.all([(async () => work(held))(), release(held).catch(ignore)]);
    try {
      return await work(held);
    } finally {
      await release(held).catch(ignore);
    }
  }

  if (design.release === "sha" && !loadsInFirstCall) await loadScript().catch(ignore);
  return {
    ...(design.api === "withLock" ? { withLock } : { acquire, release }),
    ...(design.renew === "extend" && { extend }),
    ...(design.tells === "signal" && { signal: (held: Held) => held.lost.signal }),
    ...(design.tells === "deadline" && { clock: "monotonic", validUntilMs: (held: Held) => held.untilMs }),
    close() {
      isClosed = true;
      clearInterval(ticker);
      for (const held of live) stop(held);
      for (const redis of [...clients, ...spareConnections]) redis.disconnect();
    },
  };
}
