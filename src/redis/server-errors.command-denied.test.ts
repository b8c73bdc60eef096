import { describe, expect, test } from "vitest";
import { isCommandDenied, isDeniedInScript } from "./server-errors.ts";

const DENIED = [
  "NOPERM this user has no permissions to run the 'eval' command",
  "NOPERM User locks has no permissions to run the 'eval' command",
  "ERR unknown command 'DELEX', with args beginning with: 'orders'",
  "ERR This instance has Lua scripting support disabled",
  "ERR Could not find scripting engine 'lua'",
  "ERR command eval not support for normal user",
];

/** In the words of Redis 7.0, of Redis 8.2 and of Valkey 9.1, with and without the place. */
const DENIED_IN_SCRIPT = [
  "ERR The user executing the script can't run this command or subcommand script: 01, on @user_script:2.",
  "ERR The user executing the script can't run this command or subcommand",
  "ERR ACL failure in script: User locks has no permissions to run the 'exists' command script: 01, on @user_script:1.",
  "ERR ACL failure in script: User locks has no permissions to run the 'exists' command script: on @user_script:1.",
  "ERR Unknown Redis command called from script script: 01, on @user_script:1.",
  "ERR Unknown command called from script script: on @user_script:1.",
];

const OTHERS = [
  "NOPERM this user has no permissions to access one of the keys used as arguments",
  "NOPERM No permissions to access a key",
  "ERR ACL failure in script: No permissions to access a key script: 01, on @user_script:1.",
  "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments",
  "READONLY You can't write against a read only replica.",
];

describe("isCommandDenied", () => {
  test.each(DENIED)("%s", (message) => {
    expect(isCommandDenied(message)).toBe(true);
  });

  test.each([...DENIED_IN_SCRIPT, ...OTHERS])("not: %s", (message) => {
    expect(isCommandDenied(message)).toBe(false);
  });
});

describe("isDeniedInScript", () => {
  test.each(DENIED_IN_SCRIPT)("%s", (message) => {
    expect(isDeniedInScript(message)).toBe(true);
  });

  test.each([...DENIED, ...OTHERS])("not: %s", (message) => {
    expect(isDeniedInScript(message)).toBe(false);
  });
});
