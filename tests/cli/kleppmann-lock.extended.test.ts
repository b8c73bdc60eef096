/** `run kleppmann` on a user's lock. Each lock here differs from a plain single-server lock in one way. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { unzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { happenedIn, readmeColumn } from "./kleppmann-table.fixture.ts";
import { redlockLab } from "./redlock-lab.fixture.ts";
import { releaseTest } from "../sample.ts";

const { folder: cwd, write, lock: quorumLock } = useLockFolder();
const GAP = "GAP IN LOCK";
const [FENCED, TIMED] = ["Fencing: data safe", "Time check: 1 holder"];
const FIXED = [FENCED, FENCED, FENCED, "Restart delay: 1 holder", FENCED, TIMED, TIMED];

function lockWith(name: string, { afterSet = "", members = "", options = "{}" }): string {
  return write(
    `${name}.mjs`,
    `import { Redis } from "ioredis";
    const redis = new Redis(process.env.REDIS_URL, ${options}).on("error", () => {});
    const RELEASE = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])";
    export const create = () => ({
      async acquire(key, ttlMs) {
        const held = { key, value: crypto.randomUUID() };
        const startMs = performance.now();
        if (!(await redis.set(key, held.value, "PX", ttlMs, "NX"))) return null;
        ${afterSet}
        return held;
      },
      release: ({ key, value }) => redis.eval(RELEASE, 1, key, value),
      ${members}
    });`,
  );
}

async function answerFor(strategy: string, ...args: string[]) {
  const { exitCode, out } = await redlockLab(["run", "kleppmann", "--strategy", strategy, ...args], { cwd });
  const lines = out.trimEnd().split("\n");
  const column = (at: number) =>
    lines.filter((line) => /^\d /.test(line)).map((row) => row.split(/ {2,}/)[at]);
  const flowing = out.replaceAll(/\s+/g, " ");
  return { exitCode, out, flowing, lines, verdicts: column(2), fixes: column(3) };
}

test("the README's lock fails the same cases as redlock 5, and shows its own bug, on one screen", async () => {
  const { exitCode, out, flowing, lines, fixes } = await answerFor(
    packageFile("examples/first-lock/lock.mjs"),
  );

  expect(exitCode).toBe(1);
  expect(happenedIn(out)).toEqual(readmeColumn("redlock 5"));
  expect(out).toContain("Also a bug: W1's DEL");
  expect(lines.at(-1)).toContain("also found a bug");
  // Its release deletes the rival's key, which no check of the time prevents.
  expect(fixes).toEqual([...FIXED.slice(0, 5), "Time check: key lost", "Time check: key lost"]);
  expect(lines.at(-1)).toContain("The fix was not shown to work in cases 6 and 7.");
  expect(flowing).toContain("only writes, an update was lost. If it checked reads too, no update was lost.");
  expect(out).not.toContain("/18 done");
  expect(lines.length).toBeLessThanOrEqual(35);
});

test("the coordinator does in each case what the README says", async () => {
  const { exitCode, out } = await answerFor("coordinator");

  expect(exitCode).toBe(0);
  expect(happenedIn(out)).toEqual(readmeColumn("Our coordinator"));
});

test("a lock that renews itself and has no tokens gets a verdict and a tested fix in each case", async () => {
  const lock = lockWith("renewing", {
    afterSet: `held.untilMs = Date.now() + startMs + ttlMs - performance.now() - 20;
      held.timer = setInterval(async () => {
        const untilMs = Date.now() + ttlMs - 20;
        const script = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('pexpire', KEYS[1], ARGV[2])";
        if (await redis.eval(script, 1, key, held.value, ttlMs).catch(() => 0)) held.untilMs = untilMs;
      }, ttlMs / 3).unref();`,
    members: `validUntilMs: (held) => held.untilMs,
      release: (held) => (clearInterval(held.timer), redis.eval(RELEASE, 1, held.key, held.value)),`,
  });

  const { flowing, verdicts, fixes, lines } = await answerFor(lock, "--out", "review");

  expect(verdicts).toEqual([
    "lease limit",
    "lease limit",
    "Redis limit",
    "set-up gap",
    "Redis limit",
    GAP,
    GAP,
  ]);
  expect(fixes).toEqual(FIXED);
  expect(flowing).toContain("The lock has no fencing tokens, so the lab added them.");
  expect(flowing).toContain("the second check of the lock stopped the holder.");
  const reason = lines.at(-1)?.split(": ")[1];
  const read = (file: string) => readFileSync(join(cwd, "review", file), "utf8");
  const readPage = () =>
    String(unzipSync(Buffer.from(/id="data">"(.*?)"/.exec(read("index.html"))![1]!, "base64")));
  const page = readPage();
  expect(await redlockLab(["report", "review"], { cwd })).toMatchObject({ exitCode: 0 });
  for (const saved of [read("summary.md"), page, readPage()])
    expect([reason!, "4 Node restart", ...FIXED].filter((text) => !saved.includes(text))).toEqual([]);
});

test("a lock that follows the advice passes cases 6 and 7", async () => {
  const lock = lockWith("timed", { afterSet: "if (performance.now() - startMs >= ttlMs) return null;" });

  const { verdicts, lines } = await answerFor(lock);

  expect(verdicts.slice(5)).toEqual(["passed", "passed"]);
  expect(lines.at(-1)).toContain("(exit code 1): The lock does not guard against a restart.");
});

// A command timeout that is overdue after the pause must not hide the late replies.
releaseTest("on real servers, case 6 finds a missing time check", { timeout: 120_000 }, async () => {
  const caseSix = async (name: string, afterSet: string) => {
    const lock = lockWith(name, { afterSet, options: "{ commandTimeout: 1200 }" });
    return (await answerFor(lock, "--variant", "replies-first", "--backend", "local")).verdicts[5];
  };

  expect(await caseSix("unchecked", "")).toBe(GAP);
  expect(await caseSix("checked", "if (performance.now() - startMs >= ttlMs) return null;")).toBe("passed");
});

releaseTest("the conclusion names a gap that --fail-on allows", async () => {
  const { lines } = await answerFor(lockWith("allowed", {}), "--variant", "patient", "--fail-on", "bug");

  expect(lines.at(-1)).toContain("(exit code 0): The lock itself fails case 7, which --fail-on bug allows.");
});

releaseTest("tokens from the lock's own server fix a pause, but not a restart", async () => {
  const { out, verdicts, fixes, lines } = await answerFor(
    lockWith("tokens", {
      afterSet: 'held.token = await redis.incr("token");',
      members: "fencingToken: ({ token }) => token",
    }),
  );

  expect([verdicts[0], verdicts[4]]).toEqual(["fenced", GAP]);
  expect(fixes[3]).toBe("Restart delay: 1 holder");
  expect(out).not.toMatch(/lab added|before it drew its token/);
  expect(lines.at(-1)).toContain("safe only if your storage checks the fencing tokens");
});

test("a run with the lab's tokens is no pass of the lock", async () => {
  const { lines, verdicts, fixes } = await answerFor(lockWith("plain", {}), "--variant", "fenced");

  expect(verdicts).toEqual(Array(7).fill("not tested"));
  expect(fixes[0]).toBe(FENCED);
  expect(lines.at(-1)).toContain("(exit code 2): There is no verdict on cases 1 to 7.");
});

test("a lock that waits for silent servers does not pass the cases that it never reaches", async () => {
  const { verdicts } = await answerFor("mutant:no-per-node-timeout");

  expect(verdicts[3]).toMatch(/not tested|undecided/);
});

releaseTest("a slow release does not hide the stale write", async () => {
  const members = "release: () => new Promise((resolve) => setTimeout(resolve, 3000))";
  const { out, verdicts } = await answerFor(lockWith("slow", { members }), "--variant", "plain", "--verbose");

  expect(out).toMatch(/^S05 plain: Stale write accepted; /m);
  expect(verdicts[1]).toBe("lease limit");
});

releaseTest("a lock without timeouts is told why it failed, and what lets the other cases run", async () => {
  const args = [
    "run",
    "kleppmann",
    "--strategy",
    quorumLock({ connect: 'new Redis(url).on("error", () => {})' }),
  ];
  const { out } = await redlockLab(args, { cwd });
  const flowing = out.replaceAll(/\s+/g, " ");

  expect(out.trimEnd().split("\n").at(-1)).toMatch(
    /^Failed \(exit code 3\): The acquire of \S+ hangs(?!.*runs)/,
  );
  expect(flowing).toContain("To test cases 3 to 5, give each command a timeout");
  expect(flowing).not.toMatch(/settling:|W1#1/);
});

test("a lock on three of the five servers is told to use --nodes 3, which gives every case a verdict", async () => {
  const source = readFileSync(quorumLock(), "utf8").replace("urls.map(", "urls.slice(0, 3).map(");
  const strategy = write("three-of-five.mjs", source);

  expect((await answerFor(strategy)).flowing).toContain(
    "only 3 of the lab's 5 servers. Run it again with --nodes 3.",
  );
  expect((await answerFor(strategy, "--nodes", "3")).flowing).not.toMatch(
    /no verdict|lucky timing|--nodes 3\./,
  );
});
