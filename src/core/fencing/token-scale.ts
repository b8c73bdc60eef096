/**
 * Turns a time into a token. Three demands fix the scale:
 *
 * - Tokens exceed those of `createRedisCounter`, which are microseconds since 1970.
 * - A counter must not outrun the clock. A draw takes one number for each node, so five nodes have room for a million draws
 *   a second. Each draw also costs a server a `SET` and its delete.
 * - JSON and Lua keep whole numbers only below 2^53. This scale gets there in 2071.
 */
const MICROS_PER_MS = 1000;
const NUMBERS_PER_MS = 5000;
/** The start of 2026, in UTC. */
const FASTER_FROM_MS = 1_767_225_600_000;
/** A clock that is decades ahead still leaves room for a million million draws. */
const FLOOR_MAX = 9e15;

/** The floor of the counters at this time, in milliseconds since 1970. */
export function floorAt(clockMs: number): number {
  const laterMs = Math.max(0, clockMs - FASTER_FROM_MS);
  const floor = (clockMs - laterMs) * MICROS_PER_MS + laterMs * NUMBERS_PER_MS;
  return Math.min(Math.floor(floor), FLOOR_MAX);
}
