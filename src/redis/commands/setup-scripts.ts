/** The scripts for fencing, hand-offs, transfers, `heldLocks`, promotions and reconfiguration. scripts.ts has the rules. */
import {
  ACQUIRE_SCRIPT,
  CHECK_GUARD_SCRIPT,
  DELETE_ALL_SCRIPT,
  DELETE_SCRIPT,
  EXTEND_SCRIPT,
  extendFrom,
  failOnReplica,
  GUARD,
  GUARDED_ACQUIRE_SCRIPT,
  GUARDED_EXTEND_SCRIPT,
  NO_QUARANTINE,
  PARTS,
  quarantineFor,
  SCRIPT_FOREIGN,
  SCRIPT_GRANTED,
  SCRIPT_HELD,
  SCRIPT_MISSING,
  VALID_GUARD,
} from "./scripts.ts";

/**
 * Sets the counter of fencing tokens to `max(counter, floor) + by`. KEYS: guard, quarantine, counter. ARGV: floor, by, and
 * those of the guard. Lua prints only 14 digits of a number by itself, and rounds numbers from 2^53.
 */
export const COUNT_SCRIPT = `
${GUARD}
local count = math.max(tonumber(redis.call('GET', KEYS[3]) or 0) or 2^53, tonumber(ARGV[1])) + ARGV[2]
if not (count < 2^53 - 100) then return {err = 'ERR ' .. KEYS[3] .. ' holds no number below 2^53'} end
count = string.format('%.0f', count)
redis.call('SET', KEYS[3], count)
return count`.trim();

/** The value of a quarantine that follows a promotion. That of an admission is the server's `run_id`. */
const PROMOTED = "'promoted'";

/** The guard for `despiteQuarantine`. It overlooks a quarantine with one of those two values, if it has an expiry. */
const KEEPING_GUARD = `${VALID_GUARD}
if quarantine >= 0 then
  local reason = redis.call('GET', KEYS[2])
  if reason == ${PROMOTED} or reason == string.match(ARGV[3], '^%S+') then quarantine = -2 end
end${NO_QUARANTINE}`;

/** Sets all resources if each is free or has the replaced value. A re-seed only raises the expiry. */
const replaceFrom = (first: number, replaced: number): string => `
for at = ${first}, #KEYS do
  local value = redis.call('GET', KEYS[at])
  if value and value ~= ARGV[${replaced}] then return ${SCRIPT_HELD} end
end
for at = ${first}, #KEYS do
  local left = ARGV[1] == ARGV[${replaced}] and redis.call('PTTL', KEYS[at]) or -2
  if left ~= -1 and left < tonumber(ARGV[2]) then redis.call('SET', KEYS[at], ARGV[1], 'PX', ARGV[2])
  else ${failOnReplica()} end
end
return ${SCRIPT_GRANTED}`;

/** Sets all resources only if each has the transferred value. */
const resumeFrom = (first: number, transferred: number): string => `
for at = ${first}, #KEYS do
  local owner = redis.call('GET', KEYS[at])
  if owner ~= ARGV[${transferred}] then return owner and ${SCRIPT_FOREIGN} or ${SCRIPT_MISSING} end
end
for key = ${first}, #KEYS do redis.call('SET', KEYS[key], ARGV[1], 'PX', ARGV[2]) end
return ${SCRIPT_GRANTED}`;

/** They take the replaced value as their last argument. */
export const GUARDED_REPLACE_SCRIPT = GUARD + replaceFrom(3, 5);
export const GUARDED_RESUME_SCRIPT = GUARD + resumeFrom(3, 5);
export const REPLACE_SCRIPT = replaceFrom(1, 3).trim();
export const RESUME_SCRIPT = resumeFrom(1, 3).trim();

export const KEEPING_EXTEND_SCRIPT = KEEPING_GUARD + extendFrom(3);

/**
 * Extends each key by itself. ARGV has a value and a TTL for each, from the fifth on. Returns one letter per key: `y` if
 * it has that value, `m` if it is missing, and `f` if it has another.
 */
const EXTEND_EACH = `
local marks = {}
for at = 3, #KEYS do
  local value, ttl = redis.call('GET', KEYS[at]), ARGV[2 * at]
  if value == ARGV[2 * at - 1] then
    local left = redis.call('PTTL', KEYS[at])
    if left >= 0 and left < tonumber(ttl) then redis.call('PEXPIRE', KEYS[at], ttl)
    else ${failOnReplica("value", "ttl")} end
    marks[at - 2] = 'y'
  else marks[at - 2] = value and 'f' or 'm' end
end
return table.concat(marks)`;
export const GUARDED_EXTEND_EACH_SCRIPT = GUARD + EXTEND_EACH;
export const KEEPING_EXTEND_EACH_SCRIPT = KEEPING_GUARD + EXTEND_EACH;

/** The scripts of lock commands. */
export const SCRIPTS: readonly string[] = [
  ACQUIRE_SCRIPT,
  EXTEND_SCRIPT,
  DELETE_SCRIPT,
  GUARDED_EXTEND_SCRIPT,
  GUARDED_ACQUIRE_SCRIPT,
  CHECK_GUARD_SCRIPT,
  DELETE_ALL_SCRIPT,
  REPLACE_SCRIPT,
  GUARDED_REPLACE_SCRIPT,
  RESUME_SCRIPT,
  GUARDED_RESUME_SCRIPT,
  KEEPING_EXTEND_SCRIPT,
];

/** The value of a quarantine that `redlock.reconfigure()` started. */
export const RECONFIGURED = "reconfigured";

/** Quarantines once per promotion, and returns the time left. KEYS: replication, quarantine. ARGV: replication ID, length. */
export const RECORD_PROMOTION_SCRIPT = `
if redis.call('GET', KEYS[1]) ~= ARGV[1] then ${quarantineFor(PROMOTED)}
  redis.call('SET', KEYS[1], ARGV[1])
end
local left = redis.call('PTTL', KEYS[2])
return left == -1 and ARGV[2] or left + 1`.trim();

/**
 * KEYS: guard, raise. ARGV: the terms before the raise, its target, and `record` (deployment 1) or `raise`
 * (deployment 2). Recording returns all targets.
 */
export const RAISE_SCRIPT = `
local runId, terms, durability = string.match(redis.call('GET', KEYS[1]) or '', ${PARTS})
if terms ~= ARGV[1] then return '' end
local targets = redis.call('GET', KEYS[2])
local isRecorded = targets and string.find(' ' .. targets .. ' ', ' ' .. ARGV[2] .. ' ', 1, true)
if ARGV[3] == 'record' then
  if isRecorded then return targets end
  targets = targets and targets .. ' ' .. ARGV[2] or ARGV[2]
  redis.call('SET', KEYS[2], targets)
  return targets
end
if isRecorded then
  redis.call('SET', KEYS[1], runId .. ' ' .. string.match(terms, '^.* ') .. ARGV[2] .. ' ' .. durability)
  redis.call('DEL', KEYS[2])
end
return ''`.trim();

/** KEYS: guard, quarantine. ARGV: the new guard (empty to keep the old one), length of the quarantine, `isExact`, its value. */
export const RESET_GUARD_SCRIPT = `${quarantineFor("ARGV[4]", "ARGV[3] == 'true'")}
if ARGV[1] ~= '' then redis.call('SET', KEYS[1], ARGV[1]) end`.trim();

/** Makes a durable guard volatile. It keeps the `run_id`, so a restart that nobody has seen yet costs a quarantine. KEYS: guard. */
export const END_DURABILITY_SCRIPT = `
local rest = string.match(redis.call('GET', KEYS[1]) or '', '^(.*) durable$')
if rest then redis.call('SET', KEYS[1], rest .. ' volatile') end`.trim();
