/** Runs the coordinator's examples in the READMEs and in its guide on real servers until their processes exit. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { describe, expect, onTestFinished, test } from "vitest";
import { startPostgres } from "../servers/postgres.fixture.ts";
import { type RedisServers, startRedisServers } from "../servers/redis-servers.fixture.ts";

const root = join(import.meta.dirname, "..", "..");
/** The examples wait out the default quarantine of 30 s. */
const LIMIT_MS = 90_000;
const GUIDE = "docs/guides/using-the-coordinator.md";
const ENDED_WELL = { exitCode: 0, err: "" };

/** The first code that follows a line, whether it is indented or between fences. */
function codeBelow(file: string, line: string): string {
  const [, text = ""] = `\n${readFileSync(join(root, file), "utf8")}`.split(`\n${line}\n`);
  const found = /^```[jt]s\n(?<fenced>[^]*?)^```$|(?<indented>(?:^ {4}.*\n\n?)+)/m.exec(text)?.groups;
  const code = found?.["fenced"] ?? found?.["indented"];
  if (code === undefined) throw new Error(`${file} has no code below ${line}`);
  return code;
}

/** Below these headings, the guide shows only what replaces the matching lines of its first example. */
const REPLACED_LINES: Readonly<Record<string, RegExp>> = {
  "### With node-redis": /^import \{ Redis \}[^]*?^const client .*/m,
  "## Five masters": /^const redlock .*/m,
};

function programBelow(file: string, heading: string): string {
  const code = codeBelow(file, heading);
  const replaced = REPLACED_LINES[heading];
  if (replaced === undefined) return code;
  const first = codeBelow(file, "## Start with your Redis");
  expect(first).toMatch(replaced);
  return first.replace(replaced, () => code);
}

/** Addresses in it become those of the servers, in their order. */
function startSnippet(code: string, before: string, redis: RedisServers) {
  const urls = redis.urls.values();
  const named = code
    .replaceAll(/redis:\/\/[\d.:]+/g, () => urls.next().value ?? "more addresses than servers")
    .replace("@redlock-lab/coordinator", "redlock-lab/coordinator")
    .replace('from "redis"', 'from "redis-6"');
  const { outputText } = ts.transpileModule(`${before}\n${named}`, {
    compilerOptions: { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext },
  });
  const child = spawn(process.execPath, ["--input-type=module", "--eval", outputText], {
    cwd: root,
    timeout: LIMIT_MS,
    killSignal: "SIGKILL",
  });
  let err = "";
  child.stderr.on("data", (text: Buffer) => (err += text.toString()));
  const ended = new Promise<{ readonly exitCode: number | null; readonly err: string }>((resolve) => {
    child.once("close", (exitCode) => resolve({ exitCode, err }));
  });
  return { child, ended };
}

test.concurrent.for([
  ["README.md", "## Use the coordinator", "doWork"],
  [GUIDE, "## Start with your Redis", "doWork"],
  [GUIDE, "### With node-redis", "doWork"],
  [GUIDE, "## Five masters", "doWork"],
  ["src/README.md", "# @redlock-lab/coordinator", "work"],
] as const)(
  "%s: the example below %s works on new servers, and its process ends",
  { timeout: 2 * LIMIT_MS },
  async ([file, heading, work], context) => {
    // The sixth server issues fencing tokens.
    const redis = await startRedisServers(6);
    context.onTestFinished(redis.close);
    const { ended } = startSnippet(
      programBelow(file, heading),
      `const ${work} = () => Promise.resolve();`,
      redis,
    );

    const { exitCode, err } = await ended;

    expect(exitCode).toBe(0);
    // The only output says why new servers make it wait.
    expect(err).toMatch(/^\(node:\d+\) \[redlock-waiting\] .*\n(\(Use .*\n)?$/);
    expect(await redis.keysOf("orders")).toEqual([]);
  },
);

test("src/README.md: a service that is asked to stop ends its work, and leaves no key but the guard", async () => {
  const redis = await startRedisServers(5);
  onTestFinished(redis.close);
  const before = `
    import { setTimeout as delay } from "node:timers/promises";
    import { Redlock } from "redlock-lab/coordinator";
    const redlock = new Redlock(${JSON.stringify(redis.urls)}, { restartGuard: { firstUse: "trust" } });
    redlock.observe(({ kind }) => console.log(kind));
    const work = ({ signal }) => delay(60_000, undefined, { signal });`;
  const start = async (until: string) => {
    const { child, ended } = startSnippet(codeBelow("src/README.md", "## Stopping a service"), before, redis);
    let out = "";
    child.stdout.on("data", (text: Buffer) => (out += text.toString()));
    await expect.poll(() => out).toContain(until);
    return { child, ended };
  };
  const services = [await start("acquired"), await start("acquire-started")];
  for (const { child } of services) child.kill("SIGTERM");

  expect(await Promise.all(services.map(({ ended }) => ended))).toEqual([ENDED_WELL, ENDED_WELL]);
  const keys = await redis.keysOf("*");
  expect(keys).toEqual(["A", "B", "C", "D", "E"].map((name) => `${name} redlock:guard`));
});

/** Runs a fragment of the guide with a `redlock` whose servers need no quarantine, and returns its output. */
async function outputOf(heading: string, { before = "", after = "" } = {}): Promise<string> {
  const redis = await startRedisServers(2);
  onTestFinished(redis.close);
  // The first server is left for an address in the fragment.
  const opening = `
    import { Redlock } from "redlock-lab/coordinator";
    const redlock = new Redlock(["${redis.urls[1] ?? ""}"], { restartGuard: { firstUse: "trust" }, nodeTimeoutMs: 5000 });
    ${before}`;
  const code = `${codeBelow(GUIDE, heading)}\n${after}`;
  const { child, ended } = startSnippet(code, `${opening}\nawait using _closing = redlock;`, redis);
  let out = "";
  child.stdout.on("data", (text: Buffer) => (out += text.toString()));
  expect(await ended).toEqual(ENDED_WELL);
  return out.trim();
}

describe("the fragments of the guide", () => {
  test("the nodes give the first holder a token of 16 digits", async () => {
    expect(await outputOf("## Fencing")).toMatch(/token \d{16} /);
  });

  test("long work gets a signal that has not aborted", async () => {
    const before = "const work = ({ signal }) => console.log(String(signal.aborted));";
    expect(await outputOf("## Long work", { before })).toBe("false");
  });

  test("a label names the holder", async () => {
    const after = 'console.log(JSON.stringify(await redlock.inspect("orders")));';
    expect(await outputOf("## Finding the holder", { after })).toContain("web-1 job 42");
  });

  test("the write behind the PostgreSQL fence is committed", async () => {
    const database = await startPostgres();
    onTestFinished(() => database.close());
    const before = `
      import pg from "pg";
      import { POSTGRES_FENCING_TABLES } from "redlock-lab/coordinator";
      const pool = new pg.Pool({ connectionString: "${database.url}", allowExitOnIdle: true });
      await pool.query(POSTGRES_FENCING_TABLES);
      await pool.query("create table accounts as select 'account-7' as name, 0 as balance");`;
    const after = 'console.log(String((await pool.query("select balance from accounts")).rows[0].balance));';
    expect(await outputOf("### PostgreSQL", { before, after })).toBe("100");
  });
});
