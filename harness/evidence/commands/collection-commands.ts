/** The commands on lists and sets, which locks use for their waiters and readers. */
import { allButLast, type Args, type DataCommands, firstTwo } from "./command.ts";
import type { Database } from "./database.ts";
import { CommandError, OK, parseInteger, type Reply, SYNTAX_ERROR, unsupported } from "./reply.ts";

type End = "l" | "r";

/** The items between two inclusive indices, which count from the end if they are negative. */
export function sliceOf<Item>(items: readonly Item[], start: string, stop: string): Item[] {
  const [first = 0, last = 0] = [start, stop]
    .map(parseInteger)
    .map((at) => (at < 0 ? at + items.length : at));
  return items.slice(Math.max(0, first), Math.max(0, last + 1));
}

export function parseCount(text: string): number {
  const count = parseInteger(text);
  if (count < 0) throw new CommandError("ERR value is out of range, must be positive");
  return count;
}

function push(end: End, [key = "", ...added]: Args, db: Database): number {
  const old = db.members(key, "list");
  const items = end === "l" ? [...added.toReversed(), ...old] : [...old, ...added];
  db.setMembers(key, { type: "list", items }, `${end}push`);
  return items.length;
}

function pop(end: End, [key = "", count]: Args, db: Database): Reply {
  const limit = count === undefined ? 1 : parseCount(count);
  const old = db.members(key, "list");
  if (old.length === 0) return count === undefined ? null : { kind: "null-array" };
  const taken = (end === "l" ? old : old.toReversed()).slice(0, limit);
  const items = end === "l" ? old.slice(taken.length) : old.slice(0, old.length - taken.length);
  if (taken.length > 0) db.setMembers(key, { type: "list", items }, `${end}pop`);
  return count === undefined ? (taken[0] ?? null) : taken;
}

function popFirst(end: End, args: Args, db: Database): Reply {
  const key = args.slice(0, -1).find((one) => db.members(one, "list").length > 0);
  return key === undefined ? { kind: "null-array" } : [key, pop(end, [key], db)];
}

function parseEnd(word: string): End {
  if (!/^(left|right)$/i.test(word)) throw new CommandError(SYNTAX_ERROR);
  return word.toLowerCase() === "left" ? "l" : "r";
}

function move([source = "", target = "", fromWord = "", toWord = ""]: Args, db: Database): Reply {
  const [from, to] = [parseEnd(fromWord), parseEnd(toWord)];
  const item = db.members(source, "list").at(from === "l" ? 0 : -1);
  if (item === undefined) return null;
  if (source === target && from === to) return item;
  push(to, [target, item], db);
  pop(from, [source], db);
  return item;
}

function removeItems([key = "", count = "", item]: Args, db: Database): Reply {
  const limit = parseInteger(count);
  const old = db.members(key, "list");
  const places = old.flatMap((one, at) => (one === item ? [at] : []));
  const removed = limit > 0 ? places.slice(0, limit) : places.slice(limit);
  const items = old.filter((_item, at) => !removed.includes(at));
  if (removed.length > 0) db.setMembers(key, { type: "list", items }, "lrem");
  return removed.length;
}

function trim([key = "", start = "", stop = ""]: Args, db: Database): Reply {
  for (const index of [start, stop]) parseInteger(index);
  const old = db.members(key, "list");
  if (old.length > 0) db.setMembers(key, { type: "list", items: sliceOf(old, start, stop) }, "ltrim");
  return OK;
}

function itemAt([key = "", index = ""]: Args, db: Database): Reply {
  const items = db.members(key, "list");
  return items.length === 0 ? null : (items.at(parseInteger(index)) ?? null);
}

function setItem([key = "", index = "", item = ""]: Args, db: Database): Reply {
  const old = db.members(key, "list");
  if (old.length === 0) throw new CommandError("ERR no such key");
  const place = parseInteger(index);
  if (old.at(place) === undefined) throw new CommandError("ERR index out of range");
  db.setMembers(key, { type: "list", items: old.with(place, item) }, "lset");
  return OK;
}

function positionOf([key = "", item = "", option]: Args, db: Database): Reply {
  if (option !== undefined) throw unsupported("the options of LPOS");
  const at = db.members(key, "list").indexOf(item);
  return at < 0 ? null : at;
}

function changeSet(event: "sadd" | "srem", [key = "", ...members]: Args, db: Database): Reply {
  const old = db.members(key, "set");
  const items =
    event === "sadd" ? [...new Set([...old, ...members])] : old.filter((one) => !members.includes(one));
  if (items.length !== old.length) db.setMembers(key, { type: "set", items }, event);
  return Math.abs(items.length - old.length);
}

export const COLLECTION_COMMANDS: DataCommands = {
  llen: ["probe", 2, ([key = ""], db) => db.members(key, "list").length],
  lindex: ["read", 3, itemAt],
  lpos: ["read", -3, positionOf],
  lrange: [
    "read",
    4,
    ([key = "", start = "", stop = ""], db) => sliceOf(db.members(key, "list"), start, stop),
  ],
  scard: ["probe", 2, ([key = ""], db) => db.members(key, "set").length],
  sismember: ["read", 3, ([key = "", member = ""], db) => Number(db.members(key, "set").includes(member))],
  smembers: ["read", 2, ([key = ""], db) => ({ kind: "set", items: [...db.members(key, "set")] })],
  // The blocking commands answer here as they do in a script: with nil, if there is nothing to pop.
  lpush: ["queue", -3, (args, db) => push("l", args, db)],
  rpush: ["queue", -3, (args, db) => push("r", args, db)],
  lpop: ["queue", -2, (args, db) => pop("l", args, db)],
  rpop: ["queue", -2, (args, db) => pop("r", args, db)],
  blpop: ["queue", -3, (args, db) => popFirst("l", args, db), { keys: allButLast }],
  brpop: ["queue", -3, (args, db) => popFirst("r", args, db), { keys: allButLast }],
  lmove: ["queue", 5, move, { keys: firstTwo }],
  blmove: ["queue", 6, move, { keys: firstTwo }],
  rpoplpush: ["queue", 3, (args, db) => move([...args, "right", "left"], db), { keys: firstTwo }],
  brpoplpush: [
    "queue",
    4,
    (args, db) => move([...args.slice(0, 2), "right", "left"], db),
    { keys: firstTwo },
  ],
  lrem: ["queue", 4, removeItems],
  lset: ["queue", 4, setItem],
  ltrim: ["queue", 4, trim],
  sadd: ["queue", -3, (args, db) => changeSet("sadd", args, db)],
  srem: ["queue", -3, (args, db) => changeSet("srem", args, db)],
};
