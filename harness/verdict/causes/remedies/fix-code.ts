/**
 * The code that a fix prints. For ioredis it quotes examples/correct-lock/lock.mjs: a test compares the two, and searches
 * that lock with each client.
 */
import type { ClientApi } from "../../../model/call-site.ts";

export const FIX_PARTS = ["acquire", "release", "extend", "heartbeat"] as const;
export type FixPart = (typeof FIX_PARTS)[number];

/** The three commands, as one client spells them. */
interface Dialect {
  readonly set: string;
  readonly release: string;
  readonly extend: string;
}

const DIALECTS: Readonly<Record<ClientApi, Dialect>> = {
  ioredis: {
    set: 'set(key, value, "PX", ttlMs, "NX")',
    release: "eval(RELEASE, 1, key, value)",
    extend: "eval(EXTEND, 1, key, value, ttlMs)",
  },
  "node-redis": {
    set: "set(key, value, { PX: ttlMs, NX: true })",
    release: "eval(RELEASE, { keys: [key], arguments: [value] })",
    extend: "eval(EXTEND, {\n    keys: [key],\n    arguments: [value, String(ttlMs)],\n  })",
  },
  upstash: {
    set: "set(key, value, { px: ttlMs, nx: true })",
    release: "eval(RELEASE, [key], [value])",
    extend: "eval(EXTEND, [key], [value, ttlMs])",
  },
};

const IF_OWNED = "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end";
const RELEASE = `${IF_OWNED}\n  return redis.call('del', KEYS[1])`;
const EXTEND = `${IF_OWNED}\n  return redis.call('pexpire', KEYS[1], ARGV[2])`;

/** The heartbeat gives up after this share of the TTL. The rest allows for the drift of the clocks. */
export const TRUSTED_SHARE = 0.98;

const HEARTBEAT = `// Stop the work when the signal aborts. Call stop before the release.
// lease.sentAt is the time from just before the acquire was sent.
function heartbeat(lease, ttlMs) {
  const lost = new AbortController();
  const beat = setInterval(renew, ttlMs / 3);
  let deadline;
  function stop() {
    clearInterval(beat);
    clearTimeout(deadline);
    lost.abort();
  }
  function confirm(sentAt) {
    const leftMs = sentAt + ${TRUSTED_SHARE} * ttlMs - performance.now();
    if (leftMs <= 0 || lost.signal.aborted) return stop();
    clearTimeout(deadline);
    deadline = setTimeout(stop, leftMs);
  }
  function renew() {
    const sentAt = performance.now();
    extend(lease, ttlMs).then(
      (isOurs) => (isOurs ? confirm(sentAt) : stop()),
      () => {}, // The next beat tries again, until the deadline.
    );
  }
  confirm(lease.sentAt);
  return { signal: lost.signal, stop };
}`;

const JAVASCRIPT: Readonly<Record<FixPart, (dialect: Dialect) => string>> = {
  acquire: ({ set }) => `// The random value shows whose key it is. If your acquire does more,
// such as re-entry or a fencing token, keep that.
async function acquire(key, ttlMs) {
  const value = crypto.randomUUID();
  const sentAt = performance.now();
  const reply = await redis.${set};
  return reply === "OK" ? { key, value, sentAt } : null;
}`,
  release: ({ release }) => `const RELEASE = \`${RELEASE}\`;
async function release({ key, value }) {
  await redis.${release};
}`,
  extend: ({ extend }) => `const EXTEND = \`${EXTEND}\`;
// If this returns false, the lock is lost: stop the work.
async function extend({ key, value }, ttlMs) {
  const reply = await redis.${extend};
  return reply === 1;
}`,
  heartbeat: () => HEARTBEAT,
};

/** A heartbeat is no command, so only the text of its fix describes it. */
const COMMANDS: Readonly<Partial<Record<FixPart, string>>> = {
  acquire: "# Acquire, with a new random value each time.\nSET <key> <value> NX PX <ttl-ms>",
  release: `# Release.\nEVAL "${RELEASE}" 1 <key> <value>`,
  extend: `# Renew. The reply 0 means that the lock is lost.\nEVAL "${EXTEND}" 1 <key> <value> <ttl-ms>`,
};

/**
 * The lines of the code. Without a client, they are Redis commands.
 * @param mayReplaceAcquire the other parts compare the owner value, so they come with an acquire that draws a random one.
 */
export function fixCodeOf(
  parts: readonly FixPart[],
  client: ClientApi | undefined,
  mayReplaceAcquire: boolean,
): readonly string[] {
  const printable = parts.filter((part) => client !== undefined || part in COMMANDS);
  const isNeeded = (part: FixPart): boolean => {
    if (part === "acquire") return mayReplaceAcquire && printable.length > 0;
    return printable.includes(part) || (part === "extend" && printable.includes("heartbeat"));
  };
  const needed = FIX_PARTS.filter(isNeeded);
  const text =
    client === undefined
      ? needed.map((part) => COMMANDS[part]).join("\n")
      : needed.map((part) => JAVASCRIPT[part](DIALECTS[client])).join("\n\n");
  return text === "" ? [] : text.split("\n");
}
