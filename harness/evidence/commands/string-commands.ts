/** The commands on strings, and on keys of any type. */
import {
  allArgs,
  type Args,
  type DataCommand,
  type Meaning,
  PRESENTS_OWNER,
  type RowOptions,
  type DataCommands,
  firstTwo,
  pairsOf,
  wrongArity,
} from "./command.ts";
import type { Database } from "./database.ts";
import { CommandError, OK, parseInteger, type Reply, SYNTAX_ERROR, status, unsupported } from "./reply.ts";

const EXPIRY_UNITS = ["EX", "PX", "EXAT", "PXAT"];

function expiryFrom(unit: string, amount: string, { wallMs }: Database): number {
  return parseInteger(amount) * (unit.startsWith("EX") ? 1000 : 1) + (unit.endsWith("AT") ? 0 : wallMs);
}

interface SetOptions {
  condition?: string;
  operand?: string;
  /** An expiry unit or KEEPTTL. */
  unit?: string;
  amount?: string;
  returnsOld?: boolean;
}

function parseSetOptions(args: Args): SetOptions {
  const options: SetOptions = {};
  let at = 0;
  const next = (): string => {
    const arg = args[at++];
    if (arg === undefined) throw new CommandError(SYNTAX_ERROR);
    return arg;
  };
  while (at < args.length) {
    const word = next().toUpperCase();
    if (word === "GET") options.returnsOld = true;
    else if (["NX", "XX", "IFEQ", "IFNE"].includes(word)) {
      rejectConflict(options.condition, word);
      options.condition = word;
      if (word.startsWith("IF")) options.operand = next();
    } else if (EXPIRY_UNITS.includes(word) || word === "KEEPTTL") {
      rejectConflict(options.unit, word);
      options.unit = word;
      if (word !== "KEEPTTL") options.amount = next();
    } else throw word.startsWith("IFD") ? unsupported(`the option ${word}`) : new CommandError(SYNTAX_ERROR);
  }
  return options;
}

/** Redis accepts the same option twice, as in NX NX, but not two that conflict, as in NX XX. */
function rejectConflict(earlier: string | undefined, option: string): void {
  if (earlier !== undefined && earlier !== option) throw new CommandError(SYNTAX_ERROR);
}

/** The options of SET and DELEX. Of their conditions on the value, only IFEQ is known to compare an owner. */
function meaningOfOptions(options: Args): Partial<Meaning> {
  const words = options.map((option) => option.toUpperCase());
  const at = words.findIndex((word) => /^(NX|XX|IFD?(EQ|NE))$/.test(word));
  const meaning = { condition: words[at], returnsValue: words.includes("GET") };
  if (meaning.condition === "NX") return { act: "create", ...meaning };
  if (meaning.condition === "IFEQ") return { presents: options[at + 1], ...meaning };
  return meaning.condition?.startsWith("IF") === true ? { act: "unknown", ...meaning } : meaning;
}

function meetsCondition(key: string, { condition, operand }: SetOptions, db: Database): boolean {
  if (condition === undefined) return true;
  const isMet =
    operand === undefined
      ? (db.find(key) === undefined) === (condition === "NX")
      : (db.string(key) === operand) === (condition === "IFEQ");
  return db.requires(key, condition, isMet);
}

function set([key = "", value = "", ...rest]: Args, db: Database, name = "set"): Reply {
  const options = parseSetOptions(rest);
  const { condition, operand = "", unit = "", amount, returnsOld = false } = options;
  let expiresAtMs = unit === "KEEPTTL" ? db.expiryOf(key) : Infinity;
  if (amount !== undefined) {
    expiresAtMs = expiryFrom(unit, amount, db);
    if (Number(amount) <= 0) throw new CommandError(`ERR invalid expire time in '${name}' command`);
  }
  const old = returnsOld ? db.string(key) : null;
  if (!meetsCondition(key, options, db)) return old;
  if (condition === "IFEQ" && operand === value) db.expire(key, expiresAtMs);
  else db.set(key, { value, expiresAtMs });
  db.notify("set", key);
  if (amount !== undefined) db.notify("expire", key);
  return returnsOld ? old : OK;
}

function deleteIf([key = "", ...rest]: Args, db: Database): Reply {
  if (rest.length !== 0 && rest.length !== 2) throw wrongArity("delex");
  const options = parseSetOptions(rest);
  if (rest.length > 0 && options.operand === undefined) throw new CommandError(SYNTAX_ERROR);
  return Number(meetsCondition(key, options, db) && db.delete(key));
}

function expireIn(unit: string): DataCommand {
  const run = ([key = "", amount = "", ...rest]: Args, db: Database): Reply => {
    const flags = new Set(rest.map((flag) => flag.toUpperCase()));
    const unknown = rest.find((flag) => !/^(NX|XX|GT|LT)$/i.test(flag));
    if (unknown !== undefined) throw new CommandError(`ERR Unsupported option ${unknown}`);
    if ((flags.has("NX") && flags.size > 1) || (flags.has("GT") && flags.has("LT"))) {
      throw new CommandError("ERR these options are not compatible");
    }
    const next = expiryFrom(unit, amount, db);
    const old = db.find(key)?.expiresAtMs;
    if (old === undefined) return 0;
    const meets = { NX: old === Infinity, XX: old !== Infinity, GT: next > old, LT: next < old };
    if (Object.entries(meets).some(([flag, isMet]) => flags.has(flag) && !db.requires(key, flag, isMet)))
      return 0;
    db.expire(key, next);
    return 1;
  };
  return ["expire", -3, run, { meaning: (args) => ({ condition: args[2]?.toUpperCase() }) }];
}

function readExpiry(key: string, db: Database, convert: (atMs: number) => number): Reply {
  const found = db.find(key);
  if (found === undefined) return -2;
  return found.expiresAtMs === Infinity ? -1 : Math.round(convert(found.expiresAtMs));
}

function persist([key = ""]: Args, db: Database): Reply {
  if (db.expiryOf(key) === Infinity) return 0;
  db.expire(key, Infinity);
  return 1;
}

function getRange([key = "", start = "", end = ""]: Args, db: Database): Reply {
  const [first, last] = [parseInteger(start), parseInteger(end)];
  const value = db.string(key) ?? "";
  const placeOf = (index: number): number => Math.max(0, index < 0 ? index + value.length : index);
  return first < 0 && last < first ? "" : value.slice(placeOf(first), placeOf(last) + 1);
}

function getAndDelete([key = ""]: Args, db: Database): Reply {
  const value = db.string(key);
  db.delete(key);
  return value;
}

export function parseBigInteger(text: string): bigint {
  parseInteger(text);
  return BigInt(text);
}

export function add(stored: string, step: bigint): bigint {
  const sum = parseBigInteger(stored) + step;
  if (BigInt.asIntN(64, sum) !== sum) throw new CommandError("ERR increment or decrement would overflow");
  return sum;
}

function increment(key: string, step: bigint, db: Database): Reply {
  const sum = add(db.string(key) ?? "0", step);
  db.setCounter(key, String(sum));
  return sum;
}

function setAll(args: Args, db: Database, name: "mset" | "msetnx"): Reply {
  const pairs = pairsOf(args, name);
  if (name === "msetnx" && !pairs.every(([key]) => meetsCondition(key, { condition: "NX" }, db))) return 0;
  for (const pair of pairs) set(pair, db);
  return name === "mset" ? OK : 1;
}

function typeOf(key: string, db: Database): string {
  const found = db.find(key);
  if (found === undefined) return "none";
  if (found.collection?.type === "hyperloglog") return "string";
  return found.collection?.type ?? (found.fields === undefined ? "string" : "hash");
}

/** Returns all keys at once, which a client must accept whatever COUNT it asks for. */
function scan([, ...options]: Args, db: Database): Reply {
  const named = new Map(pairsOf(options, "scan").map(([name, value]) => [name.toUpperCase(), value]));
  const type = named.get("TYPE")?.toLowerCase();
  const keys = db.keys(named.get("MATCH") ?? "*");
  return ["0", keys.filter((key) => type === undefined || typeOf(key, db) === type)];
}

function getAndExpire([key = "", ...options]: Args, db: Database): Reply {
  const [unit = "", amount = ""] = options.map((option) => option.toUpperCase());
  const isExpiry = options.length === 2 && EXPIRY_UNITS.includes(unit);
  const isPersist = options.length === 1 && unit === "PERSIST";
  if (options.length > 0 && !isExpiry && !isPersist) throw new CommandError(SYNTAX_ERROR);
  const value = db.string(key);
  if (value === null) return null;
  if (isExpiry && parseInteger(amount) <= 0)
    throw new CommandError("ERR invalid expire time in 'getex' command");
  if (isExpiry) db.expire(key, expiryFrom(unit, amount, db));
  else if (isPersist) persist([key], db);
  return value;
}

function rename([source = "", target = ""]: Args, db: Database, condition?: "NX"): boolean {
  if (db.find(source) === undefined) throw new CommandError("ERR no such key");
  if (source === target || (condition !== undefined && !meetsCondition(target, { condition }, db)))
    return false;
  db.rename(source, target);
  return true;
}

function renameAlways(args: Args, db: Database): Reply {
  rename(args, db);
  return OK;
}

function flush(scope: "database" | "all"): DataCommand {
  const run = (_args: Args, db: Database): Reply => {
    db.flush(scope);
    return OK;
  };
  return ["flush", -1, run, { keys: noKeys }];
}

const notSimulated = (name: string) => (): Reply => {
  throw unsupported(`the command ${name}`);
};
const noKeys = (): Args => [];
const everyOther = (args: Args): Args => args.filter((_arg, at) => at % 2 === 0);
const DELETE: DataCommand = [
  "delete",
  -2,
  (keys, db) => keys.filter((key) => db.delete(key)).length,
  { keys: allArgs },
];
const RETURNS_VALUE: RowOptions = { meaning: () => ({ returnsValue: true }) };

export const STRING_COMMANDS: DataCommands = {
  get: ["read", 2, ([key = ""], db) => db.string(key)],
  mget: [
    "read",
    -2,
    (keys, db) => keys.map((key) => (typeOf(key, db) === "string" ? db.string(key) : null)),
    { keys: allArgs },
  ],
  getrange: ["read", 4, getRange],
  strlen: ["probe", 2, ([key = ""], db) => db.string(key)?.length ?? 0],
  keys: ["probe", 2, ([glob = ""], db) => db.keys(glob), { keys: noKeys }],
  scan: ["probe", -2, scan, { keys: noKeys }],
  dbsize: ["probe", 1, (_args, db) => db.keys("*").length],
  expiretime: ["probe", 2, ([key = ""], db) => readExpiry(key, db, (atMs) => atMs / 1000)],
  exists: [
    "probe",
    -2,
    (keys, db) => keys.filter((key) => db.find(key) !== undefined).length,
    { keys: allArgs },
  ],
  touch: ["probe", -2, notSimulated("TOUCH"), { keys: allArgs }],
  dump: ["probe", 2, notSimulated("DUMP")],
  bitop: ["unknown", -4, notSimulated("BITOP"), { keys: (args) => args.slice(1) }],
  type: ["probe", 2, ([key = ""], db) => status(typeOf(key, db))],
  ttl: ["probe", 2, ([key = ""], db) => readExpiry(key, db, (atMs) => (atMs - db.wallMs) / 1000)],
  pttl: ["probe", 2, ([key = ""], db) => readExpiry(key, db, (atMs) => atMs - db.wallMs)],
  pexpiretime: ["probe", 2, ([key = ""], db) => readExpiry(key, db, (atMs) => atMs)],
  set: ["write", -3, set, { meaning: (args) => meaningOfOptions(args.slice(2)) }],
  setnx: ["create", 3, (args, db) => Number(set([...args, "NX"], db) === OK)],
  setex: ["write", 4, ([key = "", ttl = "", value = ""], db) => set([key, value, "EX", ttl], db, "setex")],
  psetex: ["write", 4, ([key = "", ttl = "", value = ""], db) => set([key, value, "PX", ttl], db, "psetex")],
  getset: ["write", 3, (args, db) => set([...args, "GET"], db), RETURNS_VALUE],
  getdel: ["delete", 2, getAndDelete, RETURNS_VALUE],
  getex: [
    "expire",
    -2,
    getAndExpire,
    { meaning: (args) => (args.length === 1 ? { act: "read" } : { returnsValue: true }) },
  ],
  mset: ["write", -3, (args, db) => setAll(args, db, "mset"), { keys: everyOther }],
  msetnx: ["create", -3, (args, db) => setAll(args, db, "msetnx"), { keys: everyOther }],
  del: DELETE,
  unlink: DELETE,
  delex: ["delete", -2, deleteIf, { meaning: (args) => meaningOfOptions(args.slice(1)) }],
  delifeq: ["delete", 3, ([key = "", value = ""], db) => deleteIf([key, "IFEQ", value], db), PRESENTS_OWNER],
  expire: expireIn("EX"),
  pexpire: expireIn("PX"),
  expireat: expireIn("EXAT"),
  pexpireat: expireIn("PXAT"),
  persist: ["expire", 2, persist],
  incr: ["count", 2, ([key = ""], db) => increment(key, 1n, db)],
  decr: ["count", 2, ([key = ""], db) => increment(key, -1n, db)],
  incrby: ["count", 3, ([key = "", by = ""], db) => increment(key, parseBigInteger(by), db)],
  decrby: ["count", 3, ([key = "", by = ""], db) => increment(key, -parseBigInteger(by), db)],
  rename: ["move", 3, renameAlways, { keys: firstTwo }],
  renamenx: ["move", 3, (args, db) => Number(rename(args, db, "NX")), { keys: firstTwo }],
  flushdb: flush("database"),
  flushall: flush("all"),
};
