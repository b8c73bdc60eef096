import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { buildClockShim, whyNoClockShim } from "../../../harness/execution/infra/clock/clock-shim.ts";
import { findCompiler, requireProgram } from "../../../harness/execution/infra/programs.ts";
import { needsLinux } from "../../platform.ts";
import { useRig } from "./lab-rig.fixture.ts";

const rig = useRig();

async function compilerPath(): Promise<string> {
  return requireProgram(await findCompiler()).path;
}

describe("buildClockShim", needsLinux("the clock shim"), () => {
  test("two concurrent builds leave one file, which is then reused", async () => {
    const cacheDir = join(await rig.folder(), "cache");
    const options = { compiler: await compilerPath(), cacheDir };
    const [first, second] = await Promise.all([buildClockShim(options), buildClockShim(options)]);
    expect(second).toBe(first);
    expect(await buildClockShim(options)).toBe(first);
    expect(await readdir(cacheDir)).toHaveLength(1);
  });

  test.each([
    ["a compiler that fails", "/bin/false", "cache"],
    ["a missing compiler", "/no/such/cc", "cache"],
  ])("%s gives a one-sentence error and leaves no file", async (_name, compiler, folder) => {
    const cacheDir = join(await rig.folder(), folder);
    const message = await buildClockShim({ compiler, cacheDir }).catch((error: unknown) => String(error));
    expect(message).toMatch(/^InfrastructureError: The clock shim cannot be built with [^\n]+\.$/);
    expect(await readdir(cacheDir)).toEqual([]);
  });

  test("an unwritable cache gives a one-sentence error", async () => {
    const options = { compiler: await compilerPath(), cacheDir: "/proc/redlock-lab" };
    await expect(buildClockShim(options)).rejects.toThrow(/^The clock shim cannot be built with [^\n]+\.$/);
  });
});

describe("whyNoClockShim", () => {
  test("names what the machine lacks", () => {
    expect(whyNoClockShim({ platform: "darwin", compiler: "cc" })?.kind).toBe("not-linux");
    expect(whyNoClockShim({ platform: "linux", compiler: undefined })?.kind).toBe("no-compiler");
    expect(whyNoClockShim({ platform: "linux", compiler: "cc" })).toBeUndefined();
  });
});
