/** The RESP front and its Lua engine answer as a real server does. Both clocks are frozen. */
import { createHash } from "node:crypto";
import { fc } from "@fast-check/vitest";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { RespValue } from "../../../harness/execution/infra/resp/resp-reader.ts";
import { openRespRig } from "../../../harness/execution/simulation/redis/resp/resp-rig.fixture.ts";
import { SCRIPTS } from "../../../src/redis/commands/setup-scripts.ts";
import { needsLinux } from "../../platform.ts";
import { type ContractRig, openContractRig } from "./contract-rig.ts";
import { CLOCK_START_MS } from "./contract-step.ts";
import { FrozenServer } from "./frozen-server.ts";

/** A command, or milliseconds to let pass. */
type Step = readonly string[] | number;

let rig: ContractRig;
let real: FrozenServer;
let wallMs = CLOCK_START_MS;
beforeAll(async () => {
  rig = await openContractRig();
  real = await FrozenServer.start(rig.places.lasting, { persistence: "none", name: "resp" });
});
afterAll(async () => {
  await real.stop();
  await rig.close();
});

/** Error texts differ between server versions, so only their codes are compared. */
function comparable(value: RespValue): unknown {
  if (value.kind === "error") return { error: value.message.split(" ")[0] };
  return "items" in value ? { [value.kind]: value.items.map(comparable) } : value;
}

async function compare(protocol: string, steps: readonly Step[]): Promise<void> {
  const simulated = await openRespRig({ wallStartMs: wallMs });
  const client = simulated.connect();
  await real.ask([["RESET"], ["FLUSHALL"], ["SCRIPT", "FLUSH"], ["FUNCTION", "FLUSH"], ["HELLO", protocol]]);
  client.ask("HELLO", protocol);
  const pipeline: (readonly string[])[] = [];
  const flush = async (): Promise<void> => {
    const commands = pipeline.splice(0);
    const expected = (await real.ask(commands)).map((reply, at) => [commands[at], comparable(reply)]);
    expect(commands.map((command) => [command, ...client.ask(...command).map(comparable)])).toEqual(expected);
  };
  for (const step of steps) {
    if (typeof step !== "number") {
      pipeline.push(step);
      continue;
    }
    await flush();
    wallMs += step;
    real.clock.set(wallMs);
    await real.settleClock();
    simulated.advance(step);
  }
  await flush();
  expect(simulated.escapes).toEqual([]);
}

const words = (lines: string): string[][] => lines.split(/\s*[,\n]\s*/).map((line) => line.split(" "));

const PLACEHOLDERS: Record<string, fc.Arbitrary<string>> = {
  k: fc.constantFrom("a", "a", "schlüssel"),
  v: fc.constantFrom("x", "é\r\n\0", "", "7"),
  n: fc.constantFrom("1", "1501", "4001", "4001", "0", "-1", "1.5"),
  i: fc.constantFrom("0", "0", "1", "-1", "-1", "-2", "9", "-9"),
  c: fc.constantFrom("1", "2"),
  s: fc.constantFrom("1", "1", "2.5", "-3", "1893456000123", "+inf"),
  b: fc.constantFrom("-inf", "+inf", "1", "(1", "2.5", "(2.5"),
};

function commandFrom(templates: string): fc.Arbitrary<string[]> {
  return fc.oneof(
    ...words(templates).map((line) =>
      fc.tuple(...line.map((word) => PLACEHOLDERS[word] ?? fc.constant(word))),
    ),
  );
}

const DATA =
  commandFrom(`GET k, GET, MGET k k, SET k v, SET k v NX PX n, SET k v px n, SET k v XX EX n, SET k v KEEPTTL
  SET k v NX GET, SET k v NX XX, SET k v PX, SETNX k v, SETEX k n v, PSETEX k n v, GETSET k v, GETDEL k, MSET k v k v
  MSETNX k v k v, DEL k k, UNLINK k, EXISTS k k, TYPE k, EXPIRE k n, PEXPIRE k n, PEXPIRE k n GT, PEXPIRE k n LT
  PEXPIRE k n NX, PEXPIRE k n XX, PEXPIREAT k n, EXPIREAT k 9999999999, PERSIST k, TTL k, PTTL k, PEXPIRETIME k
  INCR k, DECR k, INCRBY k n, DECRBY k n, HSET k v v, HSET k v v v, HMSET k v v v v, HSETNX k v v, HINCRBY k v n
  HDEL k v v, HGET k v, HMGET k v v, HEXISTS k v, HLEN k, HKEYS k, HVALS k, HGETALL k, PUBLISH k v, ECHO v
  GETEX k, GETEX k PX 4001, GETEX k PERSIST, STRLEN k, GETRANGE k 0 1, GETRANGE k -2 -1, GETRANGE k 9 2, EXPIRETIME k`);
const PLACES = `LRANGE k i i, LINDEX k i, LTRIM k i i, LREM k i v, LPUSH k v v, RPUSH k v v v, LPOP k, RPOP k, LPOP k c
  RPOP k c, LLEN k, LPOS k v, RPOPLPUSH k k, LMOVE k k LEFT RIGHT, LMOVE k k LEFT LEFT, LSET k i v`;
const MEMBERS = "SADD k v v, SREM k v v, SCARD k, SISMEMBER k v";
const SCORES = `ZADD k s v s v, ZADD k s v s v, ZADD k NX s v, ZADD k XX CH s v, ZADD k GT CH s v, ZADD k LT INCR s v
  ZINCRBY k s v, ZCARD k, ZCOUNT k b b, ZSCORE k v, ZRANK k v, ZREVRANK k v, ZRANGE k i i, ZRANGE k i i WITHSCORES
  ZREVRANGE k i i, ZRANGEBYSCORE k b b WITHSCORES, ZRANGEBYSCORE k b b LIMIT c i, ZREVRANGEBYSCORE k b b
  ZRANGE k b b BYSCORE REV, ZREM k v v, ZREMRANGEBYRANK k i i, ZREMRANGEBYSCORE k b b, ZPOPMIN k, ZPOPMAX k c`;
const ANY_TYPE =
  "TYPE k, PEXPIRE k 4001, PTTL k, GET k, HLEN k, KEYS sch*, KEYS [a-c], SCAN 0 MATCH ? COUNT 99";
/** Never adds up to a TTL: versions disagree about a key's last millisecond. */
const TIME = fc.constantFrom(997, 1994);
const READ_BACK = words("TYPE a, GET a, PTTL a, HGETALL a");

/** The bodies of libraries that have a function `f`, or try to. */
const LIBRARIES = [
  "redis.register_function('f', function() return KEYS[1] end)",
  "redis.register_function('f', function() return ARGV[1] end)",
  "redis.register_function('F', function(keys, args) return {keys[1], tonumber(args[1]), string.rep('a', 2)} end)",
  "local number = tonumber redis.register_function('f', function() return 1 end)",
  "local format = string.format redis.register_function('f', function() return 1 end)",
  "redis.call('SET', 'a', 1) redis.register_function('f', function() return 1 end)",
  "local api = redis api.register_function('f', function() return api.call('GET', 'a') end)",
  "local level = redis.LOG_WARNING redis.register_function('f', function() return level end)",
  "function f() return 1 end redis.register_function('f', f)",
  "redis.register_function('f', 1)",
  "redis.register_function('f-g', function() end)",
  "redis.register_function('f', function() end) redis.register_function('f', function() end)",
  "redis.register_function('taken', function() end)",
  "redis.register_function{function_name = 'f', callback = function() end, flags = {'fast'}}",
  "redis.register_function{function_name = 'f', callback = function() return redis.call('GET', 'a') end, flags = {'no-writes'}}",
  "redis.register_function{function_name = 'f', callback = function() return redis.call('SET', 'a', 1) end, flags = {'no-writes'}}",
  "local unused = 1",
];

const LUA = [
  "return {1, 2.9, -2.9, 'a', true, false, {3, {}}, nil, 4}",
  "return {ok = 'FINE'}",
  "return redis.error_reply('MINE went wrong')",
  "return redis.error_reply('oops')",
  "return redis.status_reply('FINE')",
  "return {type(redis.call('GET', 'none')), redis.call('SET', 'a', 1234567890123).ok, redis.call('GET', 'a')}",
  "return {tostring(10 / 2), tostring(2 ^ 53), 7 % 3, #ARGV[1], string.format('%5.2f', 1 / 3), _VERSION}",
  "redis.call('SET', 'a', 'kept') error('failed')",
  "return type(select(2, pcall(redis.call, 'GET')))",
  "return type(redis.pcall('GET').err)",
  "return {xpcall(function() error('x') end, function() return 'handled' end)}",
  "return redis.call('SET', 'a', {})",
  "return redis.call()",
  "return redis.call('MULTI')",
  "return redis.pcall('SELECT', 0)",
  "return redis.call('TIME')[1]",
  "return redis.sha1hex(ARGV[1])",
  "leak = 1",
  "return undeclared",
  "string.leak = 1",
  "rawset(_G, 'leak', 1)",
  "return (",
  "#!lua\nreturn 1",
  "return cjson.encode({1, 'a/b', {owner = ARGV[1]}, {}, true, cjson.null, 0.1})",
  `local v = cjson.decode('{"a":[1,"\\\\u00e9"],"b":null}') return {v.a, v.b == cjson.null}`,
  "return cjson.decode('{')",
  "return {{double = 1.5}, {double = 1700000000123}, {double = -1 / 0}, {double = '1', 2}}",
  "return {{map = {owner = ARGV[1]}}, {map = {7, {map = {}}, {set = {a = true}}}}}",
  "return {{set = {true, false}}, {map = 'text', 1}, {map = {1, 2}, double = 0.25}}",
];

describe.each(["2", "3"])("RESP%s", needsLinux("the clock shim"), (protocol) => {
  const agree = async (steps: fc.Arbitrary<Step[]>, readBack = READ_BACK): Promise<void> =>
    await fc.assert(
      fc.property(fc.array(steps, { maxLength: 25, size: "max" }), (all) =>
        compare(protocol, [...all.flat(), ...readBack]),
      ),
      { numRuns: 30, endOnFailure: true, seed: Number(protocol) },
    );

  test("data commands agree, sent directly and from a script", () => {
    const scripted = DATA.map((command) => ["EVAL", "return redis.call(unpack(ARGV))", "0", ...command]);
    return agree(fc.tuple(DATA, fc.oneof(DATA, scripted, TIME)));
  });

  test.each([
    ["lists", PLACES, "BLPOP k k 0, BRPOP k 0, BRPOPLPUSH k k 0", "LRANGE a 0 -1"],
    ["sets", MEMBERS, "SCARD k", "SCARD a"],
    ["sorted sets", SCORES, "BZPOPMIN k k 0, BZPOPMAX k 0", "ZRANGE a 0 -1 WITHSCORES"],
  ])(
    "%s agree, sent directly, from a script and in a transaction",
    (_name, templates, blocking, readBack) => {
      const direct = commandFrom(templates);
      const scripted = direct.map((command) => ["EVAL", "return redis.call(unpack(ARGV))", "0", ...command]);
      const queued = commandFrom(blocking).map((command) => [["MULTI"], command, ["EXEC"]]);
      return agree(
        fc.oneof(fc.tuple(direct, direct, scripted, commandFrom(ANY_TYPE)), queued),
        words(readBack),
      );
    },
  );

  test("functions agree", () => {
    const library = `#!lua name=locks
      local function take(keys, args) return redis.call('SET', keys[1], args[1], 'NX') end
      redis.register_function('take', take)
      redis.register_function{function_name = 'owner', callback = function(keys) return redis.call('GET', keys[1]) end}`;
    const load = ["FUNCTION", "LOAD", "REPLACE", library];
    const calls = words("FCALL take 1 a x, FCALL take 1 a y, FCALL owner 1 a, FCALL none 0");
    return compare(protocol, [load, load, ["FUNCTION", "LOAD", library], ...calls]);
  });

  test.each(LIBRARIES)("a library agrees: %s", (body) =>
    compare(protocol, [
      ["FUNCTION", "LOAD", "#!lua name=other\nredis.register_function('taken', function() end)"],
      ["EVAL", "return KEYS[1]", "1", "earlier"],
      ["FUNCTION", "LOAD", `#!lua name=locks\n${body}`],
      ...words("FCALL f 1 a 7, GET a"),
      ["EVAL", "return {KEYS[1], tostring(1)}", "1", "later"],
    ]),
  );

  test("transactions agree", () => {
    const [watch, multi] = [commandFrom("WATCH k, WATCH k k, UNWATCH, EXEC"), commandFrom("MULTI")];
    return agree(
      fc.tuple(watch, fc.oneof(DATA, TIME), multi, DATA, DATA, commandFrom("EXEC, EXEC, DISCARD")),
    );
  });

  test("the coordinator's scripts agree", () => {
    const value = fc.constantFrom("x", "y");
    const guard = fc.constantFrom(
      "one 1 [] 500 volatile",
      "one 1 [] 500 durable",
      "two 1 [] 500 durable",
      "two 1 [] 9 durable",
    );
    const call = fc
      .tuple(fc.constantFrom(...SCRIPTS), fc.subarray(["a", "b"], { minLength: 1 }), value, value, guard)
      .map(([script, resources, own, replaced, record]) => {
        const isGuarded = script.includes("quarantine");
        const keys = isGuarded ? ["guard", "quarantine", ...resources] : resources;
        const args = [own, "4001", ...(isGuarded ? [record, "500"] : []), replaced];
        return ["EVAL", script, String(keys.length), ...keys, ...args];
      });
    return agree(fc.tuple(fc.oneof(call, call, TIME)), words("MGET a b guard, PTTL a, PTTL quarantine"));
  });

  test.each(LUA)("Lua agrees: %s", (script) =>
    compare(protocol, [["EVAL", script, "0", "é\0"], ...READ_BACK]),
  );

  test("the writes beside a lock agree", () =>
    compare(
      protocol,
      words(`XADD s NOMKSTREAM 1-1 f v, XADD s 0-0 f v, XADD s 1-1 f v, XADD s 1-1 f v, XADD s 1-* f v, XADD s 2 f v
        XADD s 2-x f v, XADD s 3-0 f v g, XADD s MAXLEN ~ 1 4-0 f v, XTRIM s MAXLEN ~ 1, XTRIM s MINID 2, XTRIM s MAXLEN = 0
        EXISTS s, TYPE s, GET s, XADD s 4-0 f v, XADD s 99999999999999-5 f v, XADD s * f v, PEXPIRE s 500, PTTL s, DEL s
        XADD s * f v, XADD s * f v, PFADD p a b, PFADD p a, PFADD p c, TYPE p, APPEND t ab, APPEND t c, GET t, XADD t * f v
        SETBIT b 9 1, SETBIT b 9 1, GET b, SETBIT b 9 0, SETBIT b 9 2, INCRBYFLOAT f 0.1, INCRBYFLOAT f 0.2, INCRBYFLOAT t 1
        HINCRBYFLOAT h f 1.5, HINCRBYFLOAT h f -0.5, HGET h f, LPUSHX l a, RPUSH l a, LPUSHX l b, RPUSHX l c, LRANGE l 0 -1`),
    ));

  test("the script cache agrees", () => {
    const sha = createHash("sha1").update("return(1)").digest("hex");
    const run = `EVALSHA ${sha} 0, SCRIPT EXISTS ${sha}`;
    const steps = `${run}, SCRIPT LOAD return(1), ${run}, SCRIPT FLUSH, ${run}, EVAL return(1) 0, ${run}, EVAL return 1`;
    return compare(protocol, words(steps));
  });

  test("connection commands and subscriptions agree", () =>
    compare(
      protocol,
      words(`PING, HELLO 4, CLIENT GETNAME, CLIENT SETNAME w, CLIENT GETNAME, CLIENT KILL ID 99999, ROLE, DISCARD
        CONFIG GET appendonl*, UNSUBSCRIBE, SUBSCRIBE a, SUBSCRIBE b, PING, GET a, UNSUBSCRIBE a, PSUBSCRIBE c*
        SSUBSCRIBE d, UNSUBSCRIBE, PUNSUBSCRIBE, SUNSUBSCRIBE, GET a, PUBSUB NUMSUB a, WAIT 0 0, SADD a x, SMEMBERS a`),
    ));

  test("the compare commands of newer servers agree", async () => {
    const templates = ["SET k v PX n"];
    for (const template of ["SET k v PX 4001 IFEQ v", "DELEX k IFEQ v", "DELEX k IFNE v"]) {
      const [reply] = await real.ask(words(template));
      if (reply?.kind !== "error") templates.push(template);
    }
    await agree(fc.tuple(commandFrom(templates.join())));
  });
});
