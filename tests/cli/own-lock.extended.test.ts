/** `redlock-lab run --strategy`: locks that are not the lab's, on real workers. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { WARM_UP_TTL_MS } from "../../harness/execution/clients/module/warm-up-lease.ts";
import { openRedlock5Folder } from "../peers/library-folder.fixture.ts";
import { MY_LOCK } from "./my-lock.fixture.ts";
import { redlockLab } from "./redlock-lab.fixture.ts";
import { releaseTest } from "../sample.ts";

const repository = join(import.meta.dirname, "..", "..");
const reference = readFileSync(join(repository, "docs", "reference", "cli.md"), "utf8");

let cwd = "";

beforeAll(() => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-own-lock-"));
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(join(repository, "node_modules", "ioredis"), join(cwd, "node_modules", "ioredis"));
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

/** Runs the shortest scenario with the given lock module. */
function runWithLock(name: string, module: string, ...more: readonly string[]) {
  writeFileSync(join(cwd, name), module);
  const argv = ["run", "S25", "--backend", "local", "--strategy", `./${name}`, ...more];
  return redlockLab(argv, { cwd });
}

describe("a user's lock", () => {
  releaseTest("passes if it is correct", async () => {
    const { exitCode, out, err } = await runWithLock("my-lock.ts", MY_LOCK, "--out", "recorded");

    expect({ exitCode, err }, out.slice(-3000)).toEqual({ exitCode: 0, err: "" });
    expect(out).toMatch(/^Passed .*No bug found in .*Mutual exclusion held/m);
  });

  releaseTest("passes with an undeclared key prefix and suffix", async () => {
    const module = MY_LOCK.replace(
      "const held =",
      'resource = "lock:{" + resource + "}:owner"; const held =',
    );
    const { exitCode, out } = await runWithLock("tagged.ts", module);

    expect(module).not.toBe(MY_LOCK);
    expect(exitCode, out.slice(-3000)).toBe(0);
  });

  test("with a bare DEL is caught on real servers without a deadline or a value", async () => {
    const module = MY_LOCK.replace("node.eval(RELEASE, 1, resource, value)", "node.del(resource)").replace(
      /validUntilMs: \(held\)[^]*held.value,/,
      'close: () => Promise.reject(new Error("still busy")),',
    );
    const { exitCode, out } = await runWithLock("bare.ts", module, "--json");

    expect(exitCode).toBe(1);
    expect(JSON.parse(out)).toMatchObject({
      runs: [
        {
          diagnoses: [{ code: "unchecked-delete" }],
          notes: [expect.stringContaining("Measured"), expect.stringContaining("still busy")],
        },
      ],
    });
  });

  releaseTest("is not blamed for a key that a real failover lost", async () => {
    const argv = ["run", "S37", "--variant", "plain", "--backend", "local", "--strategy", "./my-lock.ts"];
    const { exitCode, out } = await redlockLab([...argv, "--fail-on", "bug"], { cwd });

    expect(exitCode, out.slice(-3000)).toBe(0);
  });

  releaseTest("replays on real servers by default", async () => {
    const { exitCode, out, err } = await redlockLab(["replay", join("recorded", "S25-plain-1")], { cwd });

    expect({ exitCode, err }, out.slice(-3000)).toEqual({ exitCode: 0, err: "" });
    expect(out).toMatch(/^Passed .*No bug found in .*Mutual exclusion held/m);
  });

  releaseTest("must exist before a replay starts", async () => {
    const elsewhere = join(cwd, "elsewhere");
    mkdirSync(elsewhere);
    const run = join("..", "recorded", "S25-plain-1");

    expect(await redlockLab(["replay", run], { cwd: elsewhere })).toEqual({
      exitCode: 64,
      out: "",
      err: "redlock-lab: There is no file ./my-lock.ts.\n",
    });
  });

  releaseTest("that hangs fails the settling checker without hanging the lab", async () => {
    const { exitCode, out } = await runWithLock(
      "hanging-lock.mjs",
      `export const create = () => {
         // It grants only the warm-up's long TTLs.
         return {
           acquire: (_, ttlMs) => (ttlMs >= ${WARM_UP_TTL_MS} ? Promise.resolve("held") : new Promise(() => undefined)),
           release: () => Promise.resolve(),
         };
       };`,
    );

    expect(exitCode, out.slice(-3000)).toBe(3);
    expect(out).toMatch(/\(hung-call\)\nSeen: .*W1#1/);
  });
});

describe("an unusable lock exits 64", () => {
  beforeAll(() => writeFileSync(join(cwd, "there.ts"), ""));

  test("if it exports no lock", async () => {
    expect(await redlockLab(["run", "S25", "--strategy", "./there.ts"], { cwd })).toMatchObject({
      exitCode: 64,
      err: expect.stringContaining("exports no lock"),
    });
  });

  test("if its first acquire throws", async () => {
    const { exitCode, err } = await runWithLock(
      "broken.mjs",
      // Each call moves the worker's clock, so that the minute for which the lab keeps trying passes at once.
      `const now = performance.now.bind(performance);
      let skippedMs = 0;
      performance.now = () => now() + skippedMs;
      const acquire = async () => { skippedMs += 20_000; throw new Error('no idea'); };
      export const create = () => ({ acquire, release() {} });`,
    );

    expect(exitCode).toBe(64);
    expect(err).toMatch(/^redlock-lab: \.\/broken\.mjs: it cannot lock a free resource: no idea$/m);
  });

  test.each([
    [["./nothing.ts"], /^redlock-lab: There is no file \.\/nothing\.ts\.$/m],
    [["./nothing.ts", "--backend", "local"], /^redlock-lab: There is no file \.\/nothing\.ts\.$/m],
    [["redlock@5", "--backend", "local"], /Run `npm install redlock@5\.0\.0-beta\.2 ioredis`\.$/m],
  ])("%j is refused before anything is started", async (strategy, sentence) => {
    const { exitCode, out, err } = await redlockLab(["run", "S25", "--strategy", ...strategy], { cwd });

    expect({ exitCode, out }).toEqual({ exitCode: 64, out: "" });
    expect(err).toMatch(sentence);
  });
});

releaseTest("docs/reference/cli.md: redlock 5 violates mutual exclusion", async () => {
  const [line = ""] = /^npx --no-install redlock-lab run .*--strategy redlock@5.*$/m.exec(reference) ?? [];
  const argv = line.replace(/#.*/, "").trim().split(/ +/).slice(3);
  const folder = await openRedlock5Folder(AbortSignal.timeout(60_000));
  try {
    const { exitCode, out } = await redlockLab(argv, { cwd: folder });

    expect(exitCode, out.slice(-3000)).toBe(1);
    // This library does not check the remaining validity time.
    expect(out).toMatch(/\(expired-grant\)\n[^]*\nCause: .*W1\/1/);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
