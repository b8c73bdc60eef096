/**
 * The writes that a lock makes beside its own key: an audit stream, a count of visitors, a total of waiting time.
 *
 * A lock could also depend on such a write. XADD with a fixed id succeeds only once, and SETBIT answers the old bit, so
 * either can be a lock. Each row therefore answers as Redis does, and none is merely ignored. The commands that read
 * a stream or a HyperLogLog have no row. They end the run, so no verdict rests on contents that the model lacks.
 */
import { type Args, type DataCommands, wrongArity } from "../../../../evidence/commands/command.ts";
import { COLLECTION_COMMANDS } from "../../../../evidence/commands/collection-commands.ts";
import type { Database } from "../../../../evidence/commands/database.ts";
import { CommandError, parseInteger, type Reply, unsupported } from "../../../../evidence/commands/reply.ts";

/** Milliseconds, and a sequence number within them. */
type StreamId = readonly [bigint, bigint];

interface Trimming {
  /** How many of the oldest entries to remove. */
  readonly countOf: (ids: readonly string[]) => number;
  readonly rest: Args;
}

/** With `~`, Redis removes only whole blocks of entries. */
const BLOCK_ENTRIES = 100;
/** A longer string is no counter or flag of a lock. */
const BIT_OFFSET_MAX = 2 ** 20;

function addEntry([key = "", ...options]: Args, db: Database): Reply {
  const mustExist = options[0]?.toUpperCase() === "NOMKSTREAM";
  const { countOf, rest } = trimmingOf(options.slice(Number(mustExist)));
  const [asked = "", ...fields] = rest;
  if (/^(NOMKSTREAM|LIMIT|KEEPREF|DELREF|ACKED|IDMP.*)$/i.test(asked))
    throw unsupported(`XADD with ${asked.toUpperCase()} in this place`);
  if (fields.length === 0 || fields.length % 2 !== 0) throw wrongArity("xadd");
  const old = db.members(key, "stream");
  const found = db.find(key);
  if (mustExist && found === undefined) return null;
  const id = nextId(asked, parseId(found?.value ?? "0"), db).join("-");
  const ids = [...old, id];
  storeStream(key, { lastId: id, ids: ids.slice(countOf(ids)) }, db);
  db.notify("xadd", key);
  return id;
}

function trimStream([key = "", ...options]: Args, db: Database): Reply {
  const { countOf, rest } = trimmingOf(options);
  if (rest.length > 0) throw unsupported(`XTRIM with ${rest[0] ?? ""}`);
  const ids = db.members(key, "stream");
  const count = countOf(ids);
  if (count > 0) storeStream(key, { lastId: db.find(key)?.value ?? "0", ids: ids.slice(count) }, db);
  return count;
}

/** Unlike other collections, a stream exists when it is empty, and remembers its last id. */
function storeStream(
  key: string,
  { lastId, ids }: { readonly lastId: string; readonly ids: readonly string[] },
  db: Database,
): void {
  db.set(key, { value: lastId, expiresAtMs: db.expiryOf(key), collection: { type: "stream", items: ids } });
}

function trimmingOf(args: Args): Trimming {
  const [strategy = "", sign = ""] = args;
  if (!/^(MAXLEN|MINID)$/i.test(strategy)) return { countOf: () => 0, rest: args };
  const [threshold = "", ...rest] = args.slice(sign === "~" || sign === "=" ? 2 : 1);
  const countOf = (ids: readonly string[]): number => {
    const count =
      strategy.toUpperCase() === "MAXLEN"
        ? Math.max(0, ids.length - parseInteger(threshold))
        : ids.filter((id) => isBefore(parseId(id), parseId(threshold))).length;
    return sign === "~" && count < ids.length ? count - (count % BLOCK_ENTRIES) : count;
  };
  return { countOf, rest };
}

function nextId(asked: string, last: StreamId, db: Database): StreamId {
  const nowMs = BigInt(Math.floor(db.wallMs));
  if (asked === "*") return nowMs > last[0] ? [nowMs, 0n] : [last[0], last[1] + 1n];
  const [ms, sequence] = parseId(asked.replace(/-\*$/, ""));
  const id = [ms, asked.endsWith("-*") && ms === last[0] ? last[1] + 1n : sequence] as const;
  if (isBefore(last, id)) return id;
  throw new CommandError(
    id.join("-") === "0-0"
      ? "ERR The ID specified in XADD must be greater than 0-0"
      : "ERR The ID specified in XADD is equal or smaller than the target stream top item",
  );
}

function parseId(text: string): StreamId {
  const [, ms, sequence = "0"] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  if (ms === undefined) throw new CommandError("ERR Invalid stream ID specified as stream command argument");
  return [BigInt(ms), BigInt(sequence)];
}

const isBefore = (left: StreamId, right: StreamId): boolean =>
  left[0] < right[0] || (left[0] === right[0] && left[1] < right[1]);

/** Redis may answer 0 for a new element whose hash collides, which is rare among the few elements of a run. */
function addToEstimate([key = "", ...elements]: Args, db: Database): Reply {
  const old = db.members(key, "hyperloglog");
  const items = [...new Set([...old, ...elements])];
  if (items.length === old.length && db.find(key) !== undefined) return 0;
  db.set(key, { value: "", expiresAtMs: db.expiryOf(key), collection: { type: "hyperloglog", items } });
  db.notify("pfadd", key);
  return 1;
}

function append([key = "", tail = ""]: Args, db: Database): Reply {
  const value = (db.string(key) ?? "") + tail;
  db.setCounter(key, value, "append");
  return value.length;
}

function setBit([key = "", offset = "", bit = ""]: Args, db: Database): Reply {
  const at = parseInteger(offset);
  if (at < 0 || !/^[01]$/.test(bit)) throw new CommandError("ERR bit is not an integer or out of range");
  if (at > BIT_OFFSET_MAX) throw unsupported(`SETBIT at an offset above ${BIT_OFFSET_MAX}`);
  const [index, mask] = [at >> 3, 0x80 >> (at & 7)];
  const old = (db.string(key) ?? "").padEnd(index + 1, "\0");
  const byte = old.charCodeAt(index);
  const changed = String.fromCharCode(bit === "1" ? byte | mask : byte & ~mask);
  db.setCounter(key, old.slice(0, index) + changed + old.slice(index + 1), "setbit");
  return Number((byte & mask) !== 0);
}

/** Redis adds with more digits than JavaScript has, and so answers 0.3 for 0.1 + 0.2. */
function floatSum(...terms: readonly string[]): string {
  if (terms.some((term) => term.trim() === "" || !Number.isFinite(Number(term))))
    throw new CommandError("ERR value is not a valid float");
  return String(Number(terms.reduce((sum, term) => sum + Number(term), 0).toPrecision(15)));
}

function addFloat([key = "", step = ""]: Args, db: Database): Reply {
  const sum = floatSum(db.string(key) ?? "0", step);
  db.setCounter(key, sum, "incrbyfloat");
  return sum;
}

function addFloatToField([key = "", field = "", step = ""]: Args, db: Database): Reply {
  const fields = db.hash(key);
  const sum = floatSum(fields.get(field) ?? "0", step);
  db.setHash(key, fields.set(field, sum), "hincrbyfloat");
  return sum;
}

const pushIfThere =
  (name: "lpush" | "rpush") =>
  (args: Args, db: Database): Reply =>
    db.members(args[0] ?? "", "list").length === 0 ? 0 : (COLLECTION_COMMANDS[name]?.[2](args, db) ?? 0);

/** Only the simulator runs these rows. The observer of a real node treats their keys as unknown. */
export const SIDE_WRITES: DataCommands = {
  xadd: ["unknown", -5, addEntry],
  xtrim: ["unknown", -4, trimStream],
  pfadd: ["unknown", -2, addToEstimate],
  append: ["unknown", 3, append],
  setbit: ["unknown", 4, setBit],
  incrbyfloat: ["unknown", 3, addFloat],
  hincrbyfloat: ["unknown", 4, addFloatToField],
  lpushx: ["unknown", -3, pushIfThere("lpush")],
  rpushx: ["unknown", -3, pushIfThere("rpush")],
};
