import { expect, test } from "vitest";
import { counterReader } from "./sent-commands.ts";

const COUNT = "redis.call('incr', KEYS[1])";

test.each([
  [["incr", "token:redlock-lab:a"], true],
  [["incr", "redlock-lab:a"], false],
  [["eval", COUNT, "1", "token"], true],
  [["eval", `${COUNT} redis.pcall("del", KEYS[1])`, "1", "token"], false],
  [["eval", `${COUNT} redis.call(ARGV[1], KEYS[1])`, "1", "token", "del"], false],
  [["evalsha", "0".repeat(40), "1", "token"], false],
])("%j only counts tokens: %s", (words, expected) => {
  expect(counterReader([words])(words)).toBe(expected);
});
