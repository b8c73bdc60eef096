/** `redlock-lab check` on captures of MONITOR: its input, flags and outputs. audit.test.ts tests the findings. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import { markLines } from "../../harness/modes/logs/log.fixture.ts";
import { A, B, hold, LATE, sent, take } from "../../harness/modes/capture/capture.fixture.ts";
import { inProcess } from "./in-process.fixture.ts";
import { CLI_SCRIPT, type Ended } from "./redlock-lab.fixture.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-capture-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const CLEAN = `OK\n${hold(0, A, "a1", "order:1:lock")}${hold(100, B, "b1", "order:2:lock")}`;
const read = (name: string): string => readFileSync(join(cwd, name), "utf8");

function check(contents: readonly (string | Buffer)[], ...flags: string[]): Promise<Ended> {
  for (const [index, content] of contents.entries()) writeFileSync(join(cwd, `${index}.txt`), content);
  return inProcess(["check", ...contents.map((_, index) => `${index}.txt`), ...flags], {
    cwd,
    env: { GITHUB_ACTIONS: String(flags.includes("--junit")), GITHUB_STEP_SUMMARY: join(cwd, "summary.md") },
  });
}

test("a healthy capture passes, with its table, its limits and the next command", async () => {
  const { exitCode, out } = await check([CLEAN]);
  expect(exitCode).toBe(0);
  expect(out).toMatch(/^order:\*:lock +2 +0% +1 s +50 ms +50 ms +950 ms left$/m);
  expect(out.replaceAll(/\s+/g, " ")).toMatch(/Not tested .*work outside the lock/);
  expect(out).toContain("redlock-lab evaluate --from\n");
});

test("the files of a Redlock give one table and one finding, and keep their entries in the JSON", async () => {
  const { exitCode, out } = await check([LATE, LATE, LATE]);
  const text = out.replaceAll(/\s+/g, " ");
  expect(exitCode).toBe(1);
  expect(text.match(/Least time left|late-holder/g)).toEqual(["Least time left", "late-holder"]);
  expect(text).toContain("assumed that these are all the servers");
  expect(text).toContain("More servers would not have helped");
  const files = ["0.txt", "1.txt", "2.txt"];
  expect(JSON.parse((await check([LATE, LATE, LATE], "--json")).out)).toMatchObject({
    captures: files.map((file) => ({ file, outcome: "violated", redlock: { files, majority: 2 } })),
  });
});

test.each([
  ["as it is", LATE],
  ["with gzip", gzipSync(LATE)],
  ["from PowerShell", Buffer.from(`\ufeff${LATE.replaceAll("\n", "\r\n")}`, "utf16le")],
  [
    "with what redis-cli prints",
    `Warning: Using a password\nOK\n${LATE}Error: Server closed the connection\n`,
  ],
  ["with carriage returns only", LATE.replaceAll("\n", "\r")],
  ["in colour", LATE.replaceAll(/.+/g, "\u001b[32m$&\u001b[0m")],
  ["from a web page, with remarks", LATE.replaceAll(" ", "\u00a0").replaceAll("\n", " <- 注\n")],
  ["from kubectl", `OK\n${LATE}`.replaceAll(/.+/g, "[pod/redis-0/cli] 2027-01-15T08:00:00.123456789Z $&")],
  ["from Docker Compose", LATE.replaceAll(/.+/g, "redis-1  | $&")],
  ["from grep -Hn", LATE.replaceAll(/.+/g, "monitor.txt:17:$&")],
  ["from redis-cli --csv", `OK\n${LATE}`.replaceAll(/.+/g, (line) => JSON.stringify(line))],
  ["without its last line break", LATE.trimEnd()],
])("a late holder fails the check: %s", async (_name, content) => {
  const { exitCode, out } = await check([content], "--json");
  expect(exitCode).toBe(1);
  expect(JSON.parse(out)).toMatchObject({
    schema: "redlock-lab/check/1",
    runs: [],
    captures: [
      { file: "0.txt", outcome: "violated", findings: [{ code: "late-holder", lock: "lock", lateMs: 500 }] },
    ],
  });
});

test("standard input may be a capture", () => {
  const { status, stdout } = spawnSync(process.execPath, [CLI_SCRIPT, "check"], {
    input: LATE,
    encoding: "utf8",
  });
  expect(status).toBe(1);
  expect(stdout).toMatch(/^Standard input: 7 commands/m);
});

test("each file is one server, and a log beside them is checked too", async () => {
  const { exitCode, out } = await check(
    [take(0, A, "a1") + hold(0, A, "a2", "job"), hold(10, B, "b1")],
    "--json",
  );
  expect(exitCode).toBe(0);
  expect(JSON.parse(out)).toMatchObject({ captures: [{ file: "0.txt" }, { file: "1.txt" }] });
  expect((await check([CLEAN, LATE])).exitCode).toBe(1);
  expect((await check([CLEAN, markLines("a+0 b+100 a-500 b-600")])).exitCode).toBe(1);
});

test("a capture without a hold, or a cut archive, is inconclusive", async () => {
  const empty = await check(["OK\n"]);
  expect(empty).toMatchObject({ exitCode: 2, out: expect.stringContaining("has no commands") });
  const cache = await check([sent(0, A, "GET user:1")]);
  expect(cache).toMatchObject({ exitCode: 2, out: expect.stringContaining("--lock-key") });
  expect((await check([gzipSync(CLEAN).subarray(0, -8)])).exitCode).toBe(2);
});

test("--fail-on fails a bug that has done no harm, and --lock-key names a lock", async () => {
  const blind = sent(0, A, "SET job secret-a1 PX 1000") + sent(50, A, "DEL job");
  expect((await check([blind])).exitCode).toBe(2);
  expect((await check([blind], "--lock-key", "j*")).exitCode).toBe(0);
  expect((await check([blind], "--lock-key", "j*", "--fail-on", "bug")).exitCode).toBe(1);
});

test.each([
  [CLEAN, ["--merge"], "one server"],
  [CLEAN, ["--timezone", "UTC"], "--timezone is for logs"],
  [markLines("a+0 a-500"), ["--lock-key", "lock"], "no input is one"],
])("a flag that does not fit the input is refused: %#", async (content, flags, text) => {
  expect(await check([content], ...flags)).toMatchObject({
    exitCode: 64,
    err: expect.stringContaining(text),
  });
});

test("no output has a value, and each escapes the name of a key", async () => {
  const key = String.raw`<img>|*caf\xc3\xa9*##[error]:k3secret9q0m7h2rtu5n8`;
  const hostile =
    LATE.replaceAll('"lock"', `"${key}"`) + hold(2000, A, "a2", String.raw`\x1b[2J\n::error::x`);
  const { out, err } = await check([hostile], "--out", "page", "--junit", "junit.xml");
  const html = read("page/index.html");
  const data = gunzipSync(Buffer.from(/id="data">"(.*?)"/.exec(html)![1]!, "base64")).toString();
  expect(data).toContain("café");
  for (const text of [out, err, data, read("junit.xml"), read("summary.md")])
    expect(text).not.toContain("secret");
  expect(out).not.toMatch(/\u001b|##\[|^::error::/m);
  expect(out).toMatch(/^::error file=0\.txt,line=1,/m);
  expect(html).not.toContain("<img>");
  expect(read("summary.md")).not.toContain("<img>");
  expect(read("junit.xml")).toMatch(/<failure [^>]*&lt;img/);
});

test.each([
  "NOAUTH Authentication required.\n",
  "(error) NOPERM User secret has no permissions to run the 'monitor' command\n",
  "ERR unknown command 'monitor', with args beginning with: \n\n",
])("a server that refused MONITOR is no pass beside one that allowed it: %#", async (reply) => {
  const { exitCode, err } = await check([CLEAN, reply]);
  expect(exitCode).toBe(64);
  expect(err).toMatch(/1\.txt .*refused MONITOR/);
  expect(err).not.toContain("secret");
});

test("a file that is skipped in a folder of captures is named", async () => {
  mkdirSync(join(cwd, "nodes"));
  writeFileSync(join(cwd, "nodes/a.txt"), CLEAN);
  writeFileSync(join(cwd, "nodes/b.txt"), "");
  const { err } = await inProcess(["check", "nodes"], { cwd });
  expect(err).toContain("b.txt was not checked");
});
