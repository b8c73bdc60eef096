import { expect, test } from "vitest";
import { loopbackCommands } from "./loopback.ts";

test("macOS needs a command for each address that it lacks", () => {
  expect(loopbackCommands(3, { platform: "darwin", addresses: ["127.0.0.1", "127.0.0.3"] })).toEqual([
    "sudo ifconfig lo0 alias 127.0.0.2",
    "sudo ifconfig lo0 alias 127.0.0.4",
  ]);
});

test.each(["linux", "win32"] as const)("%s has every loopback address", (platform) => {
  expect(loopbackCommands(3, { platform, addresses: ["127.0.0.1"] })).toEqual([]);
});
