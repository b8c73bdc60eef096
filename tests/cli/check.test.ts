/** `redlock-lab check` and `export`. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { extended, historyOf, hold, section, settled } from "../../harness/model/history/history.fixture.ts";
import { formatHistory } from "../../harness/model/history/jsonl.ts";
import type { LabReport } from "../../harness/verdict/run-result.ts";
import { HEADER, holdLines, jsonLines, markLines } from "../../harness/modes/logs/log.fixture.ts";
import { inProcess } from "./in-process.fixture.ts";
import { CLI_SCRIPT } from "./redlock-lab.fixture.ts";

let cwd = "";

beforeAll(async () => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-check-"));
  await inProcess(["run", "S14", "--out", "recorded"], { cwd });
  mkdirSync(join(cwd, "logs"));
  for (const [host, fromMs] of [
    ["a", 0],
    ["b", 100],
  ] as const) {
    writeFileSync(join(cwd, `${host}.jsonl`), jsonLines([HEADER, ...holdLines(host, fromMs)]));
    writeFileSync(
      join(cwd, "logs", `${host}.log.1.gz`),
      gzipSync(markLines(`${host}+${fromMs} ${host}-500`)),
    );
  }
  const bad = readFileSync(join(cwd, "recorded", "S14-plain-1", "history.jsonl"));
  writeFileSync(join(cwd, "bad.jsonl"), bad);
  writeFileSync(join(cwd, "good.jsonl"), goodHistory());
  writeFileSync(
    join(cwd, "cut.jsonl"),
    goodHistory().replace('"kind":"acquire-granted"', '"kind":"acquired"'),
  );
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

/** A history from a user's service, without node events. */
function goodHistory(): string {
  const { header, events } = historyOf([
    ...hold("W1/1", { at: 5, release: 100, nodes: "ABC" }),
    ...extended("W1/1", { at: 50, granted: 54, deadline: 1040 }),
    ...section("W1/1", 6, 99),
    ...hold("W2/1", { at: 150, release: 300, nodes: "CDE" }),
    ...section("W2/1", 151, 299),
    ...settled(400),
  ]);
  const own = events.filter(({ kind }) => !kind.startsWith("key-"));
  return formatHistory({ header, events: own.map((event, seq) => ({ ...event, seq })) });
}

const check = (...argv: readonly string[]) => inProcess(["check", ...argv], { cwd });

describe("redlock-lab check", () => {
  test("a run folder is checked against its recorded expectations", async () => {
    const { exitCode, out } = await check(
      join("recorded", "S14-plain-1"),
      join("recorded", "S14-quorum-4-1"),
    );

    expect(exitCode).toBe(0);
    expect(out).toContain("C restarted and lost W1's key");
    expect(out).toMatch(/S14 +quorum-4 +1 of 1/);
  });

  test("a clean log explains the checker that applied, and not the others", async () => {
    writeFileSync(join(cwd, "clean.log"), markLines("a+0 a-5 b+6 b-9"));
    const { out } = await check("clean.log");

    expect(out.replaceAll(/\s+/g, " ")).toContain("The lab checked whether critical sections never overlap.");
  });

  test("a fenced overlap in a log is reported without a cause", async () => {
    const marks = [
      { host: "a", time: 0, lock: "enter", token: 1 },
      { host: "b", time: 220, lock: "enter", token: 2 },
      { host: "a", time: 378, lock: "leave", wrote: null },
      { host: "b", time: 590, lock: "leave", wrote: 1 },
    ].map((mark) => ({ ...mark, time: new Date(Date.UTC(2027, 0, 1) + mark.time), resource: "account" }));
    writeFileSync(join(cwd, "fenced.log"), marks.map((mark) => JSON.stringify(mark)).join("\n"));
    const { exitCode, out } = await check("fenced.log");

    expect(exitCode).toBe(0);
    expect(out.replaceAll(/\s+/g, " ")).toMatch(/Two holders worked at once.+Logs cannot show why/);
    expect(out.replaceAll(/\s+/g, " ")).not.toMatch(/no bug|a limit/);
  });

  test("without a run folder, every violation in a history counts", async () => {
    const { exitCode, out } = await check("bad.jsonl");

    expect(exitCode).toBe(1);
    expect(out).toContain("redlock-lab check bad.jsonl\nviolated: declared: ");
  });

  test("a history without node events passes, unless a checker that needs them is required", async () => {
    const { exitCode, out } = await check("good.jsonl", "--json");
    const { runs } = JSON.parse(out) as { runs: readonly [{ checkers: readonly Said[] }] };
    const skipped = runs[0].checkers.filter(({ verdict }) => verdict.kind === "not-applicable");

    expect(exitCode).toBe(0);
    expect(await check("good.jsonl", "--only", "declared,danger")).toMatchObject({ exitCode: 2 });
    expect(skipped.map(({ checker }) => checker)).toEqual(["danger", "hygiene"]);
  });

  test("--only selects the required checkers", async () => {
    const own = await check("good.jsonl", "--only", "declared,actual,stale", "--only", "settling");

    expect(own.exitCode).toBe(0);
    expect(await check("bad.jsonl", "--only", "settling")).toMatchObject({ exitCode: 0 });
    expect(await check("bad.jsonl", "--only", "settling,danger")).toMatchObject({ exitCode: 1 });
  });

  test.each([
    "cat bad.jsonl | lab check /dev/stdin",
    "cat bad.jsonl | lab check",
    "cat logs/*.gz | lab check -",
  ])("%s", { tags: "extended" }, (line) => {
    const script = line.replace("lab", '"$0" "$1"');
    const { status, stdout } = spawnSync("sh", ["-c", script, process.execPath, CLI_SCRIPT], {
      cwd,
      encoding: "utf8",
    });

    expect(status).toBe(1);
    expect(stdout).toContain("violated: ");
  });

  test("a results folder is checked run by run, and a lost history is not a pass", async () => {
    const whole = await check("recorded", "--json");
    const index = JSON.parse(readFileSync(join(cwd, "recorded", "result.json"), "utf8")) as LabReport;
    cpSync(join(cwd, "recorded"), join(cwd, "results", "today"), { recursive: true });
    rmSync(join(cwd, "results", "today", "S14-plain-1", "history.jsonl"));

    expect(whole.exitCode).toBe(0);
    expect((JSON.parse(whole.out) as LabReport).runs).toHaveLength(index.runs.length);
    expect(await check("results", "--junit", "lost.xml")).toMatchObject({
      exitCode: 2,
      err: expect.stringContaining("S14-plain-1"),
    });
    expect(readFileSync(join(cwd, "lost.xml"), "utf8")).toContain('errors="1"');
  });

  test("the histories of two hosts need --merge", async () => {
    const hosts = ["a.jsonl", "b.jsonl", "--only", "declared"];

    expect(await check(...hosts)).toMatchObject({ exitCode: 2, out: expect.stringContaining("--merge") });
    expect(await check(...hosts, "--merge")).toMatchObject({ exitCode: 1 });
  });

  test("a folder of enter and leave logs is one run", async () => {
    expect(await check("logs")).toMatchObject({ exitCode: 1 });
    expect(await check("logs", "--clock-uncertainty", "1s")).toMatchObject({ exitCode: 0 });
  });

  test("writes CI reports, and escapes resource names in them", async () => {
    const name = JSON.stringify("a\u001b[2J\u0007\u202e\n::error::b");
    writeFileSync(join(cwd, "named.log"), markLines("a+1 b+2 a-50 b-90").replaceAll('"orders"', name));
    const env = { GITHUB_ACTIONS: "true", GITHUB_STEP_SUMMARY: join(cwd, "step.md") };
    const { exitCode, out } = await inProcess(["check", "named.log", "--junit", "xml/check.xml"], {
      cwd,
      env,
    });
    const [summary = "", xml = ""] = ["step.md", "xml/check.xml"].map((file) =>
      readFileSync(join(cwd, file), "utf8"),
    );

    expect(exitCode).toBe(1);
    expect(out.match(/^::\w+/gm)).toEqual(["::error"]);
    expect(out + summary).not.toMatch(/(?!\n)[\p{Cc}\p{Bidi_Control}]/u);
    expect(summary).toContain("samples or drops lines");
    expect(xml).toContain('tests="1" failures="1"');
  });

  test("--timezone resolves an ambiguous local time", async () => {
    const local = (lock: string, time: string) =>
      `2025-03-04 ${time} INFO lock=${lock} resource=orders host=b\n`;
    writeFileSync(
      join(cwd, "zones.log"),
      markLines("a+1 a-500") + local("enter", "11:00:00,100") + local("leave", "11:00:00,200"),
    );

    expect(await check("zones.log")).toMatchObject({ exitCode: 2 });
    expect(await check("zones.log", "--timezone", "b=Europe/Berlin")).toMatchObject({
      exitCode: 1,
      out: expect.stringContaining("zones.log --timezone b=Europe/Berlin"),
    });
  });

  test.each([
    ["--time-field", "when"],
    ["--host-field", "box"],
    ["--timezone", "Europe/Berln"],
    ["--timezone", "c=UTC"],
  ])("%s %s matches nothing and exits 64", async (flag, value) => {
    expect(await check("logs", flag, value)).toMatchObject({
      exitCode: 64,
      err: expect.stringContaining(flag),
    });
  });

  test("a file without records is inconclusive only if it is named explicitly", async () => {
    mkdirSync(join(cwd, "shop"));
    writeFileSync(join(cwd, "shop", "app.log"), markLines("a+1 a-5 b+6 b-9"));
    writeFileSync(join(cwd, "shop", "error.log"), "timeout\n");
    const { exitCode, out } = await check("shop", "--json");

    expect([exitCode, (JSON.parse(out) as LabReport).runs[0]?.replay]).toEqual([
      0,
      "npx --no-install redlock-lab check shop/app.log",
    ]);
    expect(await check("shop/app.log", "shop/error.log")).toMatchObject({ exitCode: 2 });
  });

  test("a damaged gzip file is not a pass", async () => {
    const whole = gzipSync(goodHistory());
    writeFileSync(join(cwd, "cut.gz"), whole.subarray(0, -4));
    writeFileSync(join(cwd, "mixed.gz"), Buffer.concat([whole, Buffer.from("\0\0more text\n")]));
    writeFileSync(join(cwd, "mixed.log"), Buffer.concat([Buffer.from(goodHistory()), whole]));

    for (const file of ["cut.gz", "mixed.gz", "mixed.log"]) {
      const { exitCode, out, err } = await check(file);
      expect([2, 64]).toContain(exitCode);
      expect(out + err).toContain("gzip");
    }
  });

  test.each([
    ["nowhere.jsonl", "There is no file nowhere.jsonl."],
    [join("recorded", "summary.md"), "has no lock records"],
    ["cut.jsonl", 'cut.jsonl, line 3: unknown kind "acquired".'],
  ])("%s exits 64 with a message", async (file, sentence) => {
    const { exitCode, out, err } = await check("good.jsonl", file);

    expect({ exitCode, out }).toEqual({ exitCode: 64, out: "" });
    expect(err).toContain(sentence);
    expect(err.trim().split("\n")).toHaveLength(1);
  });

  test("rejects an unknown checker", async () => {
    const { exitCode, err } = await check("good.jsonl", "--only", "danger,luck");

    expect(exitCode).toBe(64);
    expect(err).toContain("The checkers are declared, actual, danger");
  });
});

interface Said {
  readonly checker: string;
  readonly verdict: { readonly kind: string };
}

describe("redlock-lab export", () => {
  test("merges logs, with its notes on standard error", async () => {
    const { out, err } = await inProcess(["export", "logs", "--merge", "--format", "porcupine"], { cwd });

    expect(
      out
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line) as unknown),
    ).toMatchObject(["acquire", "release", "acquire", "release"].map((op) => ({ Input: { op } })));
    expect(err).toContain("a.log.1.gz");
  });

  test("writes to standard output, or to a file", async () => {
    const { out } = await inProcess(["export", "good.jsonl", "--format", "porcupine"], { cwd });
    const edn = await inProcess(["export", "good.jsonl", "--format", "edn", "--out", "good.edn"], { cwd });

    expect(out.split("\n")).toHaveLength(5);
    expect(edn).toMatchObject({ exitCode: 0, out: "" });
    expect(readFileSync(join(cwd, "good.edn"), "utf8")).toMatch(/^\{:index 0, :time 0, :type :invoke/);
  });

  test.each([
    [["good.jsonl"], "required option '--format <name>' not specified"],
    [["good.jsonl", "--format", "xml"], "Allowed choices are edn, porcupine."],
    [
      ["good.jsonl", "--format", "edn", "--out", "no/where"],
      "no/where cannot be written: there is no such folder.\n",
    ],
    [["good.jsonl", "--format", "edn", "--out", "recorded"], "recorded cannot be written: it is a folder.\n"],
  ])("%j exits 64 with a message", async (argv, sentence) => {
    const { exitCode, err } = await inProcess(["export", ...argv], { cwd });

    expect(exitCode).toBe(64);
    expect(err).toContain(sentence);
  });
});
