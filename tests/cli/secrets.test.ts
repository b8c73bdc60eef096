/** No output has a secret, and masking damages no result. No test here connects to an address that it names. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { gunzipSync } from "node:zlib";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { fakeContext } from "../../harness/cli/cli-context.fixture.ts";
import { main } from "../../harness/cli/main.ts";
import { processContext } from "../../harness/cli/process-context.ts";
import { findRedisServer, requireProgram } from "../../harness/execution/infra/programs.ts";
import { checkAllowedServers } from "../../harness/execution/backends/allowed-servers.ts";
import { parseExternalCluster } from "../../harness/execution/backends/external/external-cluster.ts";
import { InfrastructureError } from "../../harness/model/errors.ts";
import { externalJson, externalText } from "../../harness/modes/doctor/doctor.ts";
import { replayCommand } from "../../harness/runner/replay-command.ts";
import { runResult } from "../../harness/verdict/run-result.fixture.ts";
import { inProcess } from "./in-process.fixture.ts";
import { externalOptionsFrom } from "../../harness/modes/flags.ts";
import { useLab } from "../../harness/testkit/vitest.ts";

let cwd = "";
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-secrets-"));
});
afterEach(() => rmSync(cwd, { recursive: true }));

/** All files of a folder. Of a page, this is its text and its unpacked data, without its script. */
function storedText(folder: string): string {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  const texts = files.map(({ parentPath, name }) => {
    const text = readFileSync(join(parentPath, name), "utf8");
    const [, body = "", data] = /<body>(.*)id="data">"(.*?)"/s.exec(text) ?? [];
    return data === undefined ? text : body + gunzipSync(Buffer.from(data, "base64")).toString();
  });
  return texts.join("\n");
}

/** Has the real checks of addresses, and a run that quotes them all. */
async function outputOf(args: readonly string[]): Promise<string> {
  const folder = mkdtempSync(join(cwd, "out-"));
  const plain = fakeContext();
  const context = fakeContext([], {
    createBackend(name, options) {
      checkAllowedServers(options);
      if (options.external !== undefined) parseExternalCluster(options.external);
      if (args[0] !== "run") throw new InfrastructureError(`Cannot reach ${JSON.stringify(args)}.`);
      return plain.lab.createBackend(name, options);
    },
    runLab({ onProgress, backendWords }) {
      const replay = replayCommand({ ...runResult(), backendWords, overrides: {} });
      const result = runResult({
        outcome: "infrastructure",
        reason: `Cannot reach ${args.join(" or ")}.`,
        replay,
      });
      onProgress({ kind: "run-finished", result });
      return Promise.resolve([result]);
    },
    runDoctor(options) {
      const external = externalOptionsFrom("external", options)!;
      parseExternalCluster(external);
      return Promise.resolve({ text: externalText(external) + externalJson(external), exitCode: 0 });
    },
  });
  const env = { GITHUB_ACTIONS: "true", GITHUB_STEP_SUMMARY: join(folder, "step.md") };
  const [command = "", ...rest] = args;
  await main([command, ...(command === "doctor" ? [] : ["--out", folder]), ...rest], { ...context, env });
  return [context.printed.out, context.printed.err, storedText(folder)].join("\n");
}

const FORMS: readonly ((password: string) => string)[] = [
  (password) => `redis://:${password}@127.0.0.1:1`,
  (password) => `rediss://user:${encodeURIComponent(password)}@127.0.0.1:1,redis://127.0.0.1:2`,
  (password) => `http://:${password}@127.0.0.1:1`,
  (password) => `:${password}@127.0.0.1:1`,
  (password) => `127.0.0.1:1,password=${password}`,
  (password) => `redis://127.0.0.1:1?password=${encodeURIComponent(password)}`,
];

const EXTERNAL = ["--backend", "external", "--nodes", "127.0.0.1:1", "--toxiproxy", "127.0.0.1:3"];
const SERVER_FLAGS = ["--nodes", "--toxiproxy", "--toxiproxy-upstreams", "--toxiproxy-listen"];

const PLACES: readonly (readonly string[])[] = [
  ...SERVER_FLAGS.flatMap((flag) => [
    ["run", "S16", ...EXTERNAL, flag],
    ["run", "S16", "--json", ...EXTERNAL, flag],
    ["doctor", ...EXTERNAL, flag],
  ]),
  ...["run", "explore", "chaos"].map((command) => [command, "--backend", "local", "--allow-server"]),
];

/** Two random words, with any characters between them. Each word is looked for alone, because a leak may be partial. */
const WORD = fc.stringMatching(/^[a-z0-9]{3,8}$/).map((word) => `zq${word}`);
const PASSWORD = fc.tuple(WORD, fc.stringMatching(/^[ -~]{0,3}$/), WORD);

test.for(PLACES.map((place) => [place.join(" "), place] as const))(
  "no password in the last option of %s reaches any output",
  async ([, place]) => {
    const property = fc.property(PASSWORD, fc.constantFrom(...FORMS), async (parts, form) => {
      const output = await outputOf([...place, form(parts.join(""))]);
      expect(output.trim()).not.toBe("");
      expect(
        [parts[0], parts[2]].filter((word) => output.includes(word)),
        output,
      ).toEqual([]);
    });
    await fc.assert(property, { seed: 1, numRuns: 20 });
  },
);

test("a password with an @ is hidden whole, and the address stays", async () => {
  const output = await outputOf(["run", "S16", ...EXTERNAL, "--nodes", "redis://:Xy@TAILSECRET@127.0.0.1:1"]);

  expect(output).not.toContain("SECRET");
  expect(output).toContain('"replay": "npx --no-install redlock-lab run S16');
  expect(output).toContain("--nodes redis://:***@127.0.0.1:1");
});

test.for([
  ":MYSECRET@a:1",
  "a:1,password=MYSECRET",
  "redis://:MYSECRET,x@a:1",
  "a:1:MYSECRET",
  "redis://u:1/MYSECRET@a",
])("the mistyped address %s gets advice, and is not printed", async (address) => {
  const output = await outputOf(["run", "S16", ...EXTERNAL, "--nodes", address]);

  expect(output).not.toContain("SECRET");
  expect(output).toContain("Write host:port or a redis:// URL");
});

test("passwords that are words of the lab change no result", async () => {
  const words = [
    "1",
    "redis",
    "lock",
    "W1",
    "orders",
    "simulated",
    "redlock-lab",
    "S01-plain-1",
    "acquire-granted",
  ];
  const env = Object.fromEntries(words.map((word, at) => [`URL_${at}`, `redis://:${word}@a:1`]));
  const lab = (line: string) => inProcess(line.split(" "), { cwd, env });
  await inProcess("run S01 --variant plain --out before".split(" "), { cwd });
  await lab("run S01 --variant plain --out after");

  const [before, after] = ["before", "after"].map((name) =>
    storedText(join(cwd, name, "S01-plain-1")).replaceAll(/"(durationMs|startedAt)": ?[^,]+/g, ""),
  );
  expect(after).toBe(before);
  for (const line of ["replay after/S01-plain-1 --out again", "report after"]) {
    const { exitCode, out } = await lab(line);
    expect(exitCode).toBe(0);
    expect(out).not.toContain("***");
  }
});

test("the settings that a service prints as it fails reach no output, and no log", async () => {
  const service = join(cwd, "service.mjs");
  const names = ["DATABASE_URL", "API_TOKEN", "STRIPE_KEY", "DB_PORT"];
  writeFileSync(
    service,
    `console.error("bad:", ${names.map((name) => `process.env.${name}`).join()}); process.exit(1);`,
  );
  const given = [
    "DATABASE_URL=postgres://shop:DBSECRET@127.0.0.1:1/shop",
    "API_TOKEN=TOKENSECRET",
    "DB_PORT=5432",
  ];
  const context = { ...fakeContext(), lab: processContext().lab };
  vi.stubEnv("STRIPE_KEY", "sk_test_SECRET0123456789");
  onTestFinished(() => void vi.unstubAllEnvs());
  const args = ["chaos", "--nodes", "1", "--instances", "2", "--out", join(cwd, "out")];
  requireProgram(await findRedisServer());
  await main([...args, ...given.flatMap((one) => ["--env", one]), "--", process.execPath, service], {
    ...context,
    env: process.env,
  });

  const stored = storedText(join(cwd, "out"));
  expect(context.printed.out + context.printed.err + stored).not.toContain("SECRET");
  expect(stored).toMatch(/^bad: /m);
  expect(readFileSync(join(cwd, "out/chaos-service-1/result.json"), "utf8")).toMatch(
    /bad: postgres:\/\/shop:\*\*\*@127.0.0.1:1\/shop \*\*\*\d+\*\*\* \*\*\*\d+\*\*\* 5432/,
  );
});

test("an error of the Vitest kit quotes a module's output without its secrets", async () => {
  const strategy = join(cwd, "lock.mjs");
  writeFileSync(
    strategy,
    'console.error("bad:", "KITSECRET"); throw new Error("no postgres://u:DBSECRET@db/shop");',
  );
  vi.stubEnv("KIT_TOKEN", "KITSECRET");
  onTestFinished(() => void vi.unstubAllEnvs());
  const error = await useLab({ strategy })
    .then((lab) => lab.verdict())
    .catch((cause: unknown) => cause);

  expect(inspect(error)).toContain("bad: ***");
  expect(inspect(error)).not.toContain("SECRET");
});
