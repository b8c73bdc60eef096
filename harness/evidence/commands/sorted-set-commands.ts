/** The commands on sorted sets, which semaphores and fair locks use. */
import { parseCount, sliceOf } from "./collection-commands.ts";
import { allButLast, type Args, type DataCommands, pairsOf, PRESENTS_OWNER } from "./command.ts";
import type { Database } from "./database.ts";
import { CommandError, parseInteger, type Reply, SYNTAX_ERROR, unsupported } from "./reply.ts";

type Entry = readonly [member: string, score: number];

function parseScore(text: string): number {
  const number = text.replace(/^([+-]?)inf(inity)?$/i, "$1Infinity");
  if (!/^\S+$/.test(text) || Number.isNaN(Number(number)))
    throw new CommandError("ERR value is not a valid float");
  return Number(number);
}

function scoreReply(score: number | undefined): Reply {
  return score === undefined ? null : { kind: "double", text: String(score).replace("Infinity", "inf") };
}

function withScores(entries: readonly Entry[]): Reply[] {
  return entries.flatMap(([member, score]) => [member, scoreReply(score)]);
}

function store(
  key: string,
  { entries, event }: { entries: Iterable<Entry>; event: string },
  db: Database,
): void {
  const sorted = [...entries].sort(([left, low], [right, high]) => low - high || (left < right ? -1 : 1));
  const [items, scores] = [sorted.map(([member]) => member), sorted.map(([, score]) => score)];
  db.setMembers(key, { type: "zset", items, scores }, event);
}

function parseAddFlags(args: Args): { readonly flags: Set<string>; readonly added: readonly Entry[] } {
  const start = args.findIndex((arg) => !/^(NX|XX|GT|LT|CH|INCR)$/i.test(arg));
  if (start < 0) throw new CommandError(SYNTAX_ERROR);
  const flags = new Set(args.slice(0, start).map((flag) => flag.toUpperCase()));
  const added = pairsOf(args.slice(start), "zadd").map(
    ([score, member]): Entry => [member, parseScore(score)],
  );
  const conditionCount = ["NX", "GT", "LT"].filter((flag) => flags.has(flag)).length;
  if (conditionCount > 1 || (flags.has("NX") && flags.has("XX")) || (flags.has("INCR") && added.length > 1))
    throw new CommandError("ERR these options are not compatible");
  return { flags, added };
}

function add([key = "", ...rest]: Args, db: Database): Reply {
  const { flags, added } = parseAddFlags(rest);
  const entries = new Map(db.scores(key));
  const oldSize = entries.size;
  let changeCount = 0;
  let accepted: number | undefined;
  for (const [member, given] of added) {
    const old = entries.get(member);
    const score = given + (flags.has("INCR") ? (old ?? 0) : 0);
    if (Number.isNaN(score)) throw new CommandError("ERR resulting score is not a number (NaN)");
    if (flags.has(old === undefined ? "XX" : "NX")) continue;
    if (old !== undefined && ((flags.has("GT") && score <= old) || (flags.has("LT") && score >= old)))
      continue;
    accepted = score;
    if (score !== old) changeCount += 1;
    entries.set(member, score);
  }
  if (changeCount > 0) store(key, { entries, event: flags.has("INCR") ? "zincr" : "zadd" }, db);
  if (flags.has("INCR")) return scoreReply(accepted);
  return flags.has("CH") ? changeCount : entries.size - oldSize;
}

/** A bound that starts with a parenthesis is exclusive. */
function between(min: string, max: string): (entry: Entry) => boolean {
  const [low = 0, high = 0] = [min, max].map((bound) => parseScore(bound.replace(/^\(/, "")));
  return ([, score]) =>
    (min.startsWith("(") ? score > low : score >= low) &&
    (max.startsWith("(") ? score < high : score <= high);
}

function range([key = "", from = "", to = "", ...options]: Args, db: Database): Reply {
  const words = options.map((option) => option.toUpperCase());
  const limitAt = words.indexOf("LIMIT");
  const [, offset = "0", count = "-1"] = limitAt < 0 ? [] : words.splice(limitAt, 3);
  const unknown = words.find((word) => !["BYSCORE", "REV", "WITHSCORES"].includes(word));
  if (unknown !== undefined) throw unsupported(`the option ${unknown} of ZRANGE`);
  const isReversed = words.includes("REV");
  if (limitAt >= 0 && !words.includes("BYSCORE")) throw new CommandError(SYNTAX_ERROR);
  const all = isReversed ? db.scores(key).toReversed() : db.scores(key);
  const matching = words.includes("BYSCORE")
    ? all.filter(isReversed ? between(to, from) : between(from, to))
    : sliceOf(all, from, to);
  const [first, limit] = [parseInteger(offset), parseInteger(count)];
  const found = first < 0 ? [] : matching.slice(first, limit < 0 ? undefined : first + limit);
  return words.includes("WITHSCORES")
    ? { kind: "pairs", items: withScores(found) }
    : found.map(([member]) => member);
}

/** A command that removes the entries that `select` returns. */
function removal(event: string, select: (entries: readonly Entry[], args: Args) => readonly Entry[]) {
  return ([key = "", ...args]: Args, db: Database): readonly Entry[] => {
    const old = db.scores(key);
    const removed = select(old, args);
    if (removed.length > 0)
      store(key, { entries: old.filter((entry) => !removed.includes(entry)), event }, db);
    return removed;
  };
}

const removeMembers = removal("zrem", (entries, members) => entries.filter(([one]) => members.includes(one)));
const removeRanks = removal("zremrangebyrank", (entries, [start = "", stop = ""]) =>
  sliceOf(entries, start, stop),
);
const removeScores = removal("zremrangebyscore", (entries, [min = "", max = ""]) =>
  entries.filter(between(min, max)),
);

function pop(end: "min" | "max", args: Args, db: Database): Reply {
  const take = removal(`zpop${end}`, (entries, [count = "1"]) =>
    (end === "min" ? entries : entries.toReversed()).slice(0, parseCount(count)),
  );
  const items = withScores(take(args, db));
  return args.length > 1 ? { kind: "pairs", items } : items;
}

function popFirst(end: "min" | "max", args: Args, db: Database): Reply {
  const key = args.slice(0, -1).find((one) => db.scores(one).length > 0);
  return key === undefined ? { kind: "null-array" } : [key, pop(end, [key], db)].flat();
}

function rank(entries: readonly Entry[], [, member, option]: Args): Reply {
  if (option !== undefined) throw unsupported(`the option ${option} of ZRANK`);
  const at = entries.findIndex(([one]) => one === member);
  return at < 0 ? null : at;
}

export const SORTED_SET_COMMANDS: DataCommands = {
  zcard: ["probe", 2, ([key = ""], db) => db.scores(key).length],
  zcount: [
    "probe",
    4,
    ([key = "", min = "", max = ""], db) => db.scores(key).filter(between(min, max)).length,
  ],
  zscore: ["read", 3, ([key = "", member = ""], db) => scoreReply(new Map(db.scores(key)).get(member))],
  zrank: ["read", -3, (args, db) => rank(db.scores(args[0] ?? ""), args)],
  zrevrank: ["read", -3, (args, db) => rank(db.scores(args[0] ?? "").toReversed(), args)],
  zrange: ["read", -4, range],
  zrevrange: ["read", -4, (args, db) => range([...args, "REV"], db)],
  zrangebyscore: ["read", -4, (args, db) => range([...args, "BYSCORE"], db)],
  zrevrangebyscore: ["read", -4, (args, db) => range([...args, "BYSCORE", "REV"], db)],
  zadd: ["write", -4, add],
  zincrby: ["count", 4, ([key = "", ...rest], db) => add([key, "INCR", ...rest], db)],
  zrem: ["delete", -3, (args, db) => removeMembers(args, db).length, PRESENTS_OWNER],
  zremrangebyrank: ["queue", 4, (args, db) => removeRanks(args, db).length],
  zremrangebyscore: ["queue", 4, (args, db) => removeScores(args, db).length],
  zpopmin: ["queue", -2, (args, db) => pop("min", args, db)],
  zpopmax: ["queue", -2, (args, db) => pop("max", args, db)],
  bzpopmin: ["queue", -3, (args, db) => popFirst("min", args, db), { keys: allButLast }],
  bzpopmax: ["queue", -3, (args, db) => popFirst("max", args, db), { keys: allButLast }],
};
