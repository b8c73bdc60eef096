/** Asks a node for the keys of all its databases and the time of its clock, in one script: nothing happens in between. */
import {
  type FoundKey,
  foundKey,
  type StoredKey,
  storedName,
} from "../../../../evidence/commands/key-space.ts";
import { pairsOf } from "../../../../evidence/commands/command.ts";
import { hashOwner } from "../../../../evidence/keys/key-owner.ts";
import { askRedis } from "../../../infra/resp/ask-redis.ts";
import { respText, type RespValue } from "../../../infra/resp/resp-reader.ts";
import { addressText, type ServerAddress } from "../../../infra/resp/server-address.ts";

export interface KeyScan {
  /** The node's wall clock since the Unix epoch. */
  readonly shownNs: bigint;
  /** By stored name. */
  readonly keys: ReadonlyMap<string, StoredKey>;
}

/** A larger hash, list or set is a service's data, and is not followed. */
export const MEMBERS_MAX = 1_000;

/** A string needs only GET and PTTL, which every user of a lock may run. */
const SCRIPT = `
local readers = {hash = {'HLEN', 'HGETALL'}, set = {'SCARD', 'SMEMBERS'},
  list = {'LLEN', 'LRANGE', 0, -1}, zset = {'ZCARD', 'ZRANGE', 0, -1, 'WITHSCORES'}}
local found = {redis.call('TIME')}
local function read(db)
  for _, key in ipairs(#KEYS > 0 and KEYS or redis.call('KEYS', '*')) do
    local kind, content = 'string', {redis.pcall('GET', key)}
    if type(content[1]) == 'table' then
      kind, content = 'unknown', {}
      for name, reader in pairs(readers) do
        local size = redis.pcall(reader[1], key)
        if type(size) == 'number' and size <= ${MEMBERS_MAX} then
          kind, content = name, redis.call(reader[2], key, unpack(reader, 3))
        end
      end
    end
    if content[1] ~= false then found[#found + 1] = {{db, key, kind, redis.call('PTTL', key)}, content} end
  end
end
read(0)
local info = redis.pcall('INFO', 'keyspace')
for db in string.gmatch(type(info) == 'string' and info or '', 'db([1-9]%d*):') do
  if redis.pcall('SELECT', db).ok then read(db) end
end
return found`.trim();

/** @param keys the keys to read; empty means all. */
export function scanCommand(keys: readonly string[]): readonly string[] {
  return ["EVAL", SCRIPT, String(keys.length), ...keys];
}

/** @throws Error when the node does not answer in time. */
export async function scanKeys(
  server: ServerAddress,
  { keys, limitMs }: { readonly keys: readonly string[]; readonly limitMs: number },
): Promise<{ readonly shownNs: bigint; readonly keys: readonly FoundKey[] }> {
  const scan = keyScanFrom(await askRedis(server, scanCommand(keys), { limitMs }));
  if (scan === undefined) throw new Error(`${addressText(server)} did not list its keys`);
  return {
    ...scan,
    keys: [...scan.keys].map(([name, key]) => foundKey(name, key, Number(scan.shownNs) / 1e6)),
  };
}

/** @returns `undefined` for another answer: the node is still loading. */
export function keyScanFrom(reply: RespValue): KeyScan | undefined {
  const [time, ...found] = itemsOf(reply);
  const [seconds, micros] = textsOf(time);
  if (seconds === undefined || micros === undefined) return undefined;
  const shownNs = BigInt(seconds) * 1_000_000_000n + BigInt(micros) * 1_000n;
  const keys = new Map<string, StoredKey>();
  for (const [head, content] of found.map(itemsOf)) {
    const [database, key = "", type = "", leftMs] = textsOf(head);
    const expiresAtMs = Number(leftMs) < 0 ? Infinity : Number(shownNs) / 1e6 + Number(leftMs);
    keys.set(storedName(Number(database), key), { ...contentOf(type, textsOf(content)), expiresAtMs });
  }
  return { shownNs, keys };
}

function contentOf(type: string, items: readonly string[]): Omit<StoredKey, "expiresAtMs"> {
  if (type === "string") return { value: items[0] ?? "" };
  if (type === "list" || type === "set") return { value: "", collection: { type, items } };
  const pairs = pairsOf(items, type);
  if (type === "hash") return { value: hashOwner(pairs), fields: new Map(pairs) };
  if (type !== "zset") return { value: "", isUnknown: true };
  const scores = pairs.map(([, score]) => Number(score.replace("inf", "Infinity")));
  return { value: "", collection: { type, items: pairs.map(([member]) => member), scores } };
}

const itemsOf = (value: RespValue | undefined): readonly RespValue[] =>
  value?.kind === "list" ? value.items : [];

const textsOf = (value: RespValue | undefined): readonly string[] =>
  itemsOf(value).map((item) => (item.kind === "number" ? String(item.value) : (respText(item) ?? "")));
