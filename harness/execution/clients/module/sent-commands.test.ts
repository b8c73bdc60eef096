import { expect, test } from "vitest";
import { counterReader, tokenReader } from "./sent-commands.ts";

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

test.each([
  ["setnx t 5|incr t", true],
  ["set t 5 NX|incrby t 1", true],
  ["eval redis.call('setnx',KEYS[1],5)redis.call('incr',KEYS[1]) 1 t", true],
  ["eval redis.call('set',KEYS[1],5,'NX')redis.call('incr',KEYS[1]) 1 t", true],
  ["setnx other 5|incr t", false],
  ["set t 5|incr t", false],
  ["decr t", false],
  ["eval redis.call('setnx',KEYS[1],5) 1 t", false],
  ["eval redis.call('rpop',KEYS[2])redis.call('incr',KEYS[1]) 2 t jobs", false],
])("%s only draws tokens: %s", (text, expected) => {
  const commands = text.split("|").map((command) => command.split(" "));

  expect(commands.every(tokenReader(commands))).toBe(expected);
});
