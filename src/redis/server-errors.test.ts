import { describe, expect, test } from "vitest";
import { failureText } from "./server-errors.ts";

describe("failureText", () => {
  test.each([
    [
      "READONLY You can't write against a read only replica.",
      "READONLY: it is a replica; a node must be a master",
    ],
    [
      "OOM command not allowed when used memory > 'maxmemory'.",
      "OOM: its memory limit (maxmemory) is reached",
    ],
    [
      "MOVED 5798 127.0.0.1:7001",
      "MOVED: it belongs to a Redis Cluster, where another server has this key; name the cluster as {cluster: […]}",
    ],
    [
      "NOPERM this user has no permissions to run the 'set' command",
      "NOPERM: this user has no permissions to run the 'set' command",
    ],
    [
      "NOPERM No permissions to access a key script: 0123456789012345678901234567890123456789, on @user_script:1.",
      "NOPERM: No permissions to access a key",
    ],
    [
      "ERR The user executing the script can't run this command or subcommand script: 0123456789012345678901234567890123456789, on @user_script:1.",
      "NOPERM: this user's scripts can't run this command or subcommand",
    ],
    [
      "ERR unknown command 'SET', with args beginning with: 'orders'",
      "it has no command SET: too old, renamed, or not a Redis master (a Sentinel?)",
    ],
  ])("%s", (message, text) => {
    expect(failureText(message)).toBe(text);
  });

  test.each([
    [
      "ERR The user executing the script can't run this command or subcommand script: 01, on @user_script:2.",
      "NOPERM: this user's scripts can't run EXISTS",
    ],
    [
      "ERR The user executing the script can't run this command or subcommand",
      "NOPERM: this user's scripts can't run GET or EXISTS",
    ],
    [
      "ERR Unknown command called from script script: on @user_script:1.",
      "it has no command GET: too old, renamed, or not a Redis master (a Sentinel?)",
    ],
    [
      "ERR ACL failure in script: User locks has no permissions to run the 'exists' command script: 01, on @user_script:2.",
      "NOPERM: User locks has no permissions to run the 'exists' command",
    ],
  ])("names the command that a script may not call, if the server does: %s", (message, text) => {
    const script = "redis.call('GET', KEYS[1])\nreturn redis.call('EXISTS', KEYS[1])";
    expect(failureText(message, script)).toBe(text);
  });

  test.each([
    "connect ECONNREFUSED 127.0.0.1:1",
    "ERR value is not an integer or out of range",
    "",
    "CONSTRUCTOR of nothing",
  ])("an unknown error keeps its text: %s", (message) => {
    expect(failureText(message)).toBe(message);
  });
});

test.each([
  "ERR 'EVAL' command keys must in same slot",
  "ERR eval/evalsha command keys must in same slot",
  "ERR eval/evalsha command keys must be in same slot",
  "ERR Cross-slot queries are not supported for this command",
])("a proxy's own words count as CROSSSLOT: %s", (message) => {
  expect(failureText(message)).toMatch(/^CROSSSLOT: .*keyPrefix/);
});
