import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import { InfrastructureError, UsageError } from "../model/errors.ts";
import { checkerResults, invalid, runResult, s01Result } from "../verdict/run-result.fixture.ts";
import { fakeContext } from "./cli-context.fixture.ts";
import { main } from "./main.ts";

let folder = "";
let count = 0;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "redlock-lab-cli-"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const STOPPING = "Stopping and cleaning up. Press Ctrl-C again to exit immediately.\n";

const freshOut = () => join(folder, `out-${(count += 1)}`);

describe("main", () => {
  test.each([[["--help"]], [["run", "--help"]], [["list", "--help"]], [["help"]], [["--version"]]])(
    "%j exits 0",
    { tags: "extended" },
    async (argv) => {
      const context = fakeContext();

      expect(await main(argv, context)).toBe(0);
      expect(context.printed.out).not.toBe("");
      expect(context.printed.err).toBe("");
    },
  );

  test("the help groups the commands by what the user has", async () => {
    const context = fakeContext();
    await main(["--help"], context);
    const firstOfEachGroup = [...context.printed.out.matchAll(/^If you have a (\w+).*:\n {2}(\w+)/gm)];

    expect(firstOfEachGroup.map(([, thing, command]) => `${thing}: ${command}`)).toEqual([
      "lock: explore",
      "service: chaos",
      "question: evaluate",
    ]);
    expect(context.printed.out).not.toContain("Commands:");
  });

  test("the help of run shows examples and exit codes", async () => {
    const context = fakeContext();
    await main(["run", "--help"], context);

    expect(context.printed.out).toContain("redlock-lab run kleppmann-pause --variant fenced");
    expect(context.printed.out).toMatch(/^ +130 {2}Inconclusive +interrupted$/m);
    expect(context.printed.out).toContain("the first of 130, 64, 1, 70, 5, 3, 4, 2 wins");
  });

  test.each([
    [["play"], "unknown command 'play'"],
    [["run", "--repeat", "0"], "1 to 1000"],
    [["run", "--repeat", "1.5"], "1 to 1000"],
    [["run", "--concurrency", "many"], "1 to 16"],
    [["run", "--nodes", "10"], "1 to 9"],
    [["run", "--drift-factor", "0.6"], "0 to 0.5"],
    [["run", "--port-base", "80"], "1024 to 65000"],
    [["run", "--backend", "cloud"], "Allowed choices are simulated, local, docker, external."],
    [["run", "--backend", "external"], "--backend external needs --nodes with the addresses of the masters"],
    [["run", "--backend", "external", "--nodes", "5", "--toxiproxy", "http://a:1"], "needs --nodes with"],
    [["run", "--nodes", "redis://a,,redis://b"], "Give 1 to 9 comma-separated addresses."],
    [["run", "--nodes", "redis://a"], "Addresses in --nodes are for --backend external"],
    [["run", "--nodes", "10.0.0.1:6379"], "Addresses in --nodes are for --backend external"],
    [["run", "--backend", "local", "--allow-other-keys"], "--allow-other-keys is for --backend external"],
    [["explore", "--toxiproxy", "http://a:1"], "--toxiproxy is for --backend external"],
    [["run", "--seed"], "argument missing"],
    [["run", "--seed", ""], "Give 1 to 64 letters, digits"],
    [["run", "--sead", "7"], "unknown option '--sead'"],
    [["run", "S99"], 'There is no scenario "S99"'],
    [["run", "antirez-delayd-restart"], "did you mean antirez-delayed-restart?"],
    [["run", "./nowhere.ts"], "There is no file ./nowhere.ts."],
    [["run", "S16", "--strategy", "./nowhere.ts"], "There is no file ./nowhere.ts."],
  ])("%j exits 64 with a message", async (argv, sentence) => {
    const context = fakeContext();

    expect(await main(argv, context)).toBe(64);
    expect(context.printed.err).toContain(sentence);
    expect(context.printed.err).not.toContain("    at ");
    expect(context.requests).toEqual([]);
  });

  test("an unwritable results folder is reported before anything starts", async () => {
    const file = join(folder, "a-file");
    writeFileSync(file, "");
    for (const argv of [
      ["--out", join(file, "x")],
      ["--out", file],
      ["--out", freshOut(), "--junit", folder],
    ]) {
      const context = fakeContext();

      expect(await main(["run", ...argv], context)).toBe(64);
      expect(context.printed.err).toMatch(/^redlock-lab: .* cannot be written: [^\n]*\.\n$/);
      expect(context.backendOptions).toEqual([]);
    }
    expect(existsSync(`${folder}/out-${count}`)).toBe(false);
  });

  test("a late write failure is reported and the other output survives", async () => {
    const out = freshOut();
    const junit = join(folder, "kept.xml");
    const context = fakeContext([], {
      runLab: ({ onProgress }) => {
        rmSync(out, { recursive: true });
        writeFileSync(out, "");
        onProgress({ kind: "run-finished", result: runResult() });
        return Promise.resolve([runResult()]);
      },
    });

    expect(await main(["run", "--out", out, "--junit", junit], context)).toBe(64);
    expect(context.printed.err).toMatch(/^redlock-lab: .*S16-plain-1 cannot be written: [^\n]*\.\n$/);
    expect(context.printed.out).toMatch(/^S16 +plain +1 of 1/m);
    expect(context.printed.out).toContain("Could not run (exit code 64): The results could not be written.");
    expect(readFileSync(junit, "utf8")).toContain("<testsuites");
  });

  test.each(["--out", "--junit"])("rejects an empty path for %s", async (option) => {
    const context = fakeContext();

    expect(await main(["run", option, ""], context)).toBe(64);
    expect(context.printed.err).toMatch(/^redlock-lab: .*empty path.*folder or a file.*\n$/);
  });

  test("a run writes an index, JUnit XML, a summary, and a folder for each run", async () => {
    const out = freshOut();
    const junit = join(folder, "made", "junit.xml");
    const run = s01Result({ fenced: true });
    const context = fakeContext([run]);

    expect(await main(["run", "S01", "--out", out, "--junit", junit], context)).toBe(0);
    expect(readdirSync(out).toSorted()).toEqual([
      "S01-fenced-1",
      "index.html",
      "junit.xml",
      "result.json",
      "summary.md",
    ]);
    expect(readdirSync(join(out, "S01-fenced-1")).toSorted()).toEqual([
      "history.jsonl",
      "result.json",
      "schedule.json",
    ]);
    expect(readFileSync(junit, "utf8")).toContain("<testsuites");
    const lines = readFileSync(join(out, "S01-fenced-1", "history.jsonl"), "utf8")
      .trimEnd()
      .split("\n");
    expect(lines).toHaveLength(1 + run.events.length);
    expect(JSON.parse(readFileSync(join(out, "S01-fenced-1", "schedule.json"), "utf8"))).toEqual(run.plan);
    expect(JSON.parse(readFileSync(join(out, "result.json"), "utf8"))).toMatchObject({
      command: `redlock-lab run S01 --out ${out} --junit ${junit}`,
      exitCode: 0,
    });
  });

  test("a run prints the timeline, the explanation, the table and the results folder", async () => {
    const out = freshOut();
    const context = fakeContext([s01Result({ fenced: true })]);
    await main(["run", "S01", "--out", out], context);

    expect(context.printed.out).toMatch(/W1 lease +━/);
    expect(context.printed.out.replaceAll("\n", " ")).toContain("fencing token 33 is older than 34");
    expect(context.printed.out).toMatch(/^S01 +fenced +1 of 1/m);
    expect(context.printed.out).toContain(`Results: ${out}`);
  });

  test("--ascii prints ASCII only", async () => {
    const context = fakeContext([s01Result({ fenced: true })]);
    await main(["run", "S01", "--ascii", "--out", freshOut()], context);

    expect(context.printed.out).toMatch(/^[\n -~]*$/);
  });

  test("--json prints nothing but JSON on standard output", async () => {
    const context = fakeContext();
    await main(["run", "--json", "--out", freshOut()], context);

    expect(JSON.parse(context.printed.out)).toMatchObject({ schema: "redlock-lab/index/1", exitCode: 0 });
    expect(context.printed.err).toContain("Results: ");
  });

  test("an unexpected violation exits 1 and prints the replay command", async () => {
    const checkers = checkerResults({ declared: invalid("two") });
    const context = fakeContext([runResult({ outcome: "violated", reason: "declared: two", checkers })]);

    expect(await main(["run", "S16", "--out", freshOut()], context)).toBe(1);
    expect(context.printed.out).toContain(
      "\nnpx --no-install redlock-lab run S16 --variant plain --backend local --seed 7\nviolated: declared: two\n",
    );
  });

  test("the command line becomes the request", async () => {
    const context = fakeContext();
    const argv = ["run", "s16", "ANTIREZ-delayed-restart", "--variant", "plain", "--variant", "quorum-4"];
    const numbers = [
      "--repeat",
      "5",
      "--concurrency",
      "3",
      "--nodes",
      "7",
      "--quorum",
      "5",
      "--ttl-ms",
      "2000",
    ];
    const others = ["--node-timeout-ms", "40", "--drift-factor", "0.02", "--seed", "x"];
    const strategy = ["--strategy", "mutant:no-undo"];
    await main([...argv, ...numbers, ...others, ...strategy, "--out", freshOut()], context);

    const [request] = context.requests;
    expect(request?.scenarios.map(({ id }) => id)).toEqual(["S16"]);
    expect(request).toMatchObject({
      named: true,
      variants: ["plain", "quorum-4"],
      repeat: 5,
      concurrency: 3,
      seed: "x",
      strategy: "mutant:no-undo",
      overrides: { nodeCount: 7, quorum: 5, ttlMs: 2000, nodeTimeoutMs: 40, driftFactor: 0.02 },
    });
  });

  test("--port-base makes runs sequential", async () => {
    const context = fakeContext();
    await main(["run", "--concurrency", "3", "--port-base", "21000", "--out", freshOut()], context);

    expect(context.backendOptions).toMatchObject([{ portBase: 21000 }]);
    expect(context.requests).toMatchObject([{ concurrency: 1 }]);
  });

  test("runs every scenario by default, without overrides", async () => {
    const context = fakeContext();
    await main(["run", "--out", freshOut()], context);

    expect(context.requests[0]).toMatchObject({ named: false, variants: [], overrides: {}, repeat: 1 });
    expect(context.requests[0]?.scenarios.map(({ id }) => id)).toEqual(["S16", "S01"]);
  });

  test("a usage error from the runner leaves no folder behind", async () => {
    const out = freshOut();
    const runLab = () =>
      Promise.reject(new UsageError("A quorum of 2 of 5 nodes lets two workers win at once."));
    const context = fakeContext([], { runLab });

    const files = ["--out", join(out, "deep"), "--junit", join(out, "other", "junit.xml")];
    expect(await main(["run", "--quorum", "2", ...files], context)).toBe(64);
    expect(context.printed.err).toBe("redlock-lab: A quorum of 2 of 5 nodes lets two workers win at once.\n");
    expect(existsSync(out)).toBe(false);
  });

  test("a missing server and an internal error both exit 70", async () => {
    const missing = () => Promise.reject(new InfrastructureError("redis-server is missing."));
    const broken = () => Promise.reject(new TypeError("undefined is\nnot a function"));
    const first = fakeContext([], { createBackend: missing });
    const second = fakeContext([], { runLab: broken });

    expect(await main(["run", "--out", freshOut()], first)).toBe(70);
    expect(first.printed.err).toBe("redlock-lab: Could not run (exit code 70): redis-server is missing.\n");
    expect(await main(["run", "--out", freshOut()], second)).toBe(70);
    expect(second.printed.err).toMatch(
      /^redlock-lab: Could not run .*: Internal error: undefined is not a function .*\n$/,
    );
  });

  test("DEBUG=redlock-lab shows the stack", async () => {
    const runLab = () => Promise.reject(new TypeError("oh"));
    const context = { ...fakeContext([], { runLab }), env: { DEBUG: "redlock-lab" } };
    await main(["run", "--out", freshOut()], context);

    expect(context.printed.err).toContain("    at ");
  });

  test("the first Ctrl-C stops the runs and writes finished results; the second exits", async () => {
    const out = freshOut();
    const context = fakeContext([], {
      runLab: ({ signal, onProgress }) => {
        onProgress({ kind: "run-finished", result: runResult() });
        context.interrupt();
        expect(context.printed.err).toBe(STOPPING);
        expect(signal.aborted).toBe(true);
        expect(context.exits).toEqual([]);
        context.interrupt();
        return Promise.resolve([runResult()]);
      },
    });

    expect(await main(["run", "--out", out], context)).toBe(130);
    expect(context.exits).toEqual([130]);
    expect(JSON.parse(readFileSync(join(out, "result.json"), "utf8"))).toMatchObject({
      interrupted: true,
      exitCode: 130,
    });
    expect(readdirSync(out)).toContain("S16-plain-1");
    context.interrupt();
    expect(context.exits).toEqual([130]);
  });

  test("Ctrl-C during backend set-up returns at once and leaves no folder", async () => {
    const out = freshOut();
    const context = fakeContext([], {
      createBackend: () => {
        queueMicrotask(() => context.interrupt());
        return new Promise(() => undefined);
      },
    });

    expect(await main(["run", "--out", out], context)).toBe(130);
    expect(context.printed.err).toBe(`${STOPPING}redlock-lab: Interrupted before the first run.\n`);
    expect(context.requests).toEqual([]);
    expect(existsSync(out)).toBe(false);
  });

  test("list describes a named scenario", async () => {
    const context = fakeContext();

    expect(await main(["list", "S16"], context)).toBe(0);
    expect(context.printed.out).toContain("alias antirez-delayed-restart: Redis documentation");
    expect(context.printed.out).toMatch(/^ +plain /m);
  });

  test("list --strategies lists the strategies", async () => {
    const context = fakeContext();

    expect(await main(["list", "--strategies"], context)).toBe(0);
    expect(context.printed.out).toMatch(/^redlock +\S/m);
    expect(context.printed.out).toMatch(/^mutant:no-undo +/m);
  });

  test("list --strategies --json is JSON", async () => {
    const context = fakeContext();
    await main(["list", "--strategies", "--json"], context);

    expect(JSON.parse(context.printed.out)).toMatchObject({ schema: "redlock-lab/strategies/1" });
  });

  test("list --json is JSON", async () => {
    const context = fakeContext();
    await main(["list", "--json"], context);

    expect(JSON.parse(context.printed.out)).toMatchObject({
      schema: "redlock-lab/list/1",
      scenarios: [{ id: "S16" }, {}],
    });
  });

  test("doctor prints its findings and sets the exit code", async () => {
    const context = fakeContext([], { runDoctor: () => Promise.resolve({ text: "missing", exitCode: 70 }) });

    expect(await main(["doctor"], context)).toBe(70);
    expect(context.printed.out).toBe("missing\n");
  });
});

describe("a scenario file", () => {
  const write = (name: string, text: string) => {
    const file = join(folder, name);
    writeFileSync(file, text);
    return file;
  };
  const VALID = `{ id: "mine", title: "Mine", summary: "My own.", story: () => ({}), variants: [{ name: "plain", summary: "p", expect: {} }] }`;

  test.each([
    ["default.mjs", `export default ${VALID};`],
    ["named.mjs", `export const scenario = ${VALID};`],
    ["typed.ts", `const scenario: object = ${VALID};\nexport default scenario;`],
    ["typed-named.mts", `export const scenario: object = ${VALID};`],
  ])("loads from %s and is replayed by file name", async (name, text) => {
    const file = write(name, text);
    const replay = "npx --no-install redlock-lab run mine --variant plain --backend local --seed 1";
    const context = fakeContext([runResult({ scenario: "mine", outcome: "inconclusive", replay })]);

    expect(await main(["run", file, "--out", freshOut()], context)).toBe(2);
    expect(context.requests[0]?.scenarios[0]?.title).toBe("Mine");
    expect(context.printed.out).toContain(`npx --no-install redlock-lab run ${file} --variant plain`);
  });

  test.each([
    ["nothing.mjs", "export const other = 1;", "exports no scenario"],
    ["wrong.mjs", `export default { id: "mine", story: 1 };`, "wrong.mjs: Scenario mine: title is wrong"],
    ["broken.ts", "export default {", "broken.ts cannot be loaded"],
    ["throws.mjs", `throw new Error("not today");`, "throws.mjs cannot be loaded: not today"],
    ["story.json", "{}", "story.json is not a"],
    [
      "typo.mjs",
      'import "redlock-labb";',
      "typo.mjs cannot be loaded: it imports redlock-labb, which is not",
    ],
    [
      "typo.ts",
      'import "@mine/redlock-lab/x";',
      "it imports @mine/redlock-lab, which is not installed there.",
    ],
  ])("%s exits 64 with a message", async (name, text, sentence) => {
    const context = fakeContext();

    expect(await main(["run", write(name, text)], context)).toBe(64);
    expect(context.printed.err).toContain(sentence);
    expect(context.printed.err.trimEnd()).not.toContain("\n");
  });

  test.each(["S16", "s16", "antirez-delayed-restart"])("must not use the built-in name %s", async (id) => {
    const context = fakeContext();
    const file = write(`same-${id}.mjs`, `export default ${VALID.replace("mine", id)};`);

    expect(await main(["run", file], context)).toBe(64);
    expect(context.printed.err).toEqual(mentioning("redlock-lab:", file, "built-in", id, "another id"));
  });

  test("must not share its id with another file", async () => {
    const context = fakeContext();
    const files = ["one.mjs", "two.mjs"].map((name) => write(name, `export default ${VALID};`));

    expect(await main(["run", ...files], context)).toBe(64);
    expect(context.printed.err).toMatch(/^redlock-lab: .*id mine.*rename.*\n$/);
  });
});
