import { expect, test } from "vitest";
import { buildClockShim } from "./clock-shim.ts";

test("a cache folder that cannot be written has a remedy", async () => {
  // Not even root can create this folder.
  await expect(buildClockShim({ compiler: "cc", cacheDir: "/dev/null/cache" })).rejects.toThrow(
    "XDG_CACHE_HOME",
  );
});
