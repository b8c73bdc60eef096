import { expect, test } from "vitest";
import { addressFromHex } from "./tcp-peers.ts";

test.each([
  ["0100007F:18EB", "127.0.0.1:6379"],
  ["0000000000000000FFFF00000100007F:18EB", "127.0.0.1:6379"],
  ["00000000000000000000000001000000:1538", "[::1]:5432"],
])("the kernel's %s is %s", (field, address) => {
  expect(addressFromHex(field)).toBe(address);
});
