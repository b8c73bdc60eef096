/** The checks that every tarball must pass. */
import { existsSync } from "node:fs";
import { cp, mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { publint } from "publint";
import { expect, onTestFinished, test } from "vitest";
import type { PackedProject } from "./packed-project.fixture.ts";
import { releaseTest } from "../sample.ts";

const MODULES = join(import.meta.dirname, "..", "..", "node_modules");
/** attw brings dozens of packages and its own TypeScript. It is pinned there, so that `npm ci` does not download it. */
const ATTW = join(import.meta.dirname, "attw");

type Manifest = Readonly<Record<"exports" | "peerDependencies", Readonly<Record<string, object>>>>;

export function testPackaging(name: string, project: () => PackedProject): void {
  // CI checks the types of the coordinator's package. The lab's take three times as long.
  const typeTest = name === "redlock-lab" ? releaseTest : test;

  typeTest("has types that compile without skipLibCheck and without the optional peers", async () => {
    const manifest = (await project().readJson(`node_modules/${name}/package.json`)) as Manifest;
    const isInstalled = (peer: string): boolean => existsSync(join(project().folder, "node_modules", peer));
    const entries = Object.entries(manifest.exports).filter(([path]) => path !== "./package.json");
    const importsOf = (some: typeof entries): string =>
      some.map(([path], at) => `export * as entry${at} from "${name}${path.slice(1)}";`).join("\n");
    const compilerOptions = {
      module: "nodenext",
      target: "es2022",
      lib: ["es2022"],
      strict: true,
      noEmit: true,
      types: ["node"],
      typeRoots: [join(MODULES, "@types")],
    };
    await project().write("entries.mts", importsOf(entries));
    await project().write(
      "entries.cts",
      importsOf(entries.filter(([, conditions]) => "require" in conditions)),
    );
    await project().write(
      "entries.json",
      JSON.stringify({ compilerOptions, files: ["entries.mts", "entries.cts"] }),
    );

    expect(Object.keys(manifest.peerDependencies).filter(isInstalled)).toEqual([]);
    expect(
      await project().run(join(MODULES, "typescript", "bin", "tsc"), "-p", "entries.json"),
    ).toMatchObject({
      code: 0,
      stdout: "",
    });
  });

  test("satisfies publint", async () => {
    const tarball = await readFile(project().tarball);
    const { messages } = await publint({ pack: { tarball: tarball.buffer }, strict: true });

    expect(messages).toEqual([]);
  });

  typeTest("has types that resolve for every entry point (attw)", async () => {
    const folder = await mkdtemp(join(tmpdir(), "redlock-lab-attw-"));
    onTestFinished(() => rm(folder, { recursive: true }));
    await cp(ATTW, folder, { recursive: true });
    const flags = ["--prefix", folder, "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"];
    expect(await project().run("npm", "ci", ...flags)).toMatchObject({ code: 0 });

    const attw = join(folder, "node_modules", ".bin", "attw");
    const { code, stdout, stderr } = await project().run(attw, "--profile", "esm-only", project().tarball);

    expect(code, stdout + stderr).toBe(0);
  });
}
