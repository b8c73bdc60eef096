/** `check` points to the records behind a violation. */
import { expect, test } from "vitest";
import { LogFile } from "./reading/log-file.ts";
import { readLog } from "./history/read-log.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { githubAnnotations } from "../../report/ci/github.ts";
import { runCases } from "../../report/ci/run-cases.ts";
import { checkLog } from "./check-log.ts";
import { EPOCH_MS, HEADER, holdLines, jsonLines, markLines } from "./log.fixture.ts";

function check(texts: Readonly<Record<string, string>>) {
  const files = Object.entries(texts).map(([name, text]) => {
    const file = new LogFile(name);
    for (let at = 0; at < text.length; at += 65_536) file.write(text.slice(at, at + 65_536));
    return file;
  });
  const run = checkLog(readLog(files));
  return { run, records: violationsOf(run)[0]?.evidence[0].records ?? [] };
}

const ROTATED = {
  "a,1.log.1": `started\n${markLines("a+1")}`,
  "a,1.log": markLines("a-901"),
  "b.log": markLines("b+301 b-601"),
};

test("names the file, line and time of both ends of both sections", () => {
  const { run, records } = check(ROTATED);
  expect(records).toEqual([
    { file: "a,1.log.1", line: 2, kind: "enter", time: String(EPOCH_MS + 1) },
    { file: "b.log", line: 1, kind: "enter", time: String(EPOCH_MS + 301) },
    { file: "b.log", line: 2, kind: "leave", time: String(EPOCH_MS + 601) },
    { file: "a,1.log", line: 1, kind: "leave", time: String(EPOCH_MS + 901) },
  ]);
  expect(run.notes?.[0]).toBe(`a,1.log.1:2: enter at ${EPOCH_MS + 1}`);
});

test("an annotation points to the first record and lists the others", () => {
  const [annotation] = githubAnnotations(runCases({ runs: [check(ROTATED).run], thresholds: [] }));
  expect(annotation).toMatch(/^::error file=a%2C1\.log\.1,line=2,title=/);
  expect(annotation).toContain(`%0Ab.log:1: enter at ${EPOCH_MS + 301}%0A`);
});

test("an annotation does not take standard input for a file", () => {
  const { run } = check({ "-": markLines("a+1 b+301 b-601 a-901") });
  expect(githubAnnotations(runCases({ runs: [run], thresholds: [] }))[0]).toMatch(
    /^::error title=.*%0A-:1: enter/,
  );
});

test.each([
  ["2025-03-04 11:00:00,#01 +01:00", "TIME INFO {FIELDS}"],
  ["04-Mar-2025 10:00:00.#01", '{"time":"TIME",FIELDS}'],
  ["10:00:00.#01", "Mar  4 TIME INFO {FIELDS}"],
  ["1741082400#01456789", '{"ts":TIME,FIELDS}'],
  ["1741082400.#10", '{"ts":TIME,FIELDS}'],
])("keeps the time %s as written", (time, form) => {
  const times = [1, 2, 3, 4].map((digit) => time.replace("#", String(digit)));
  const lines = ["enter a", "enter b", "leave b", "leave a"].map((step, index) =>
    form
      .replace("TIME", times[index]!)
      .replace("FIELDS", step.replace(/(\w+) (\w)/, '"lock":"$1","resource":"orders","host":"$2"')),
  );
  expect(check({ log: lines.join("\n") }).records.map((record) => record.time)).toEqual(times);
});

test.each([0, 45_000])("finds the lines in an indented export, after %d other records", (count) => {
  const other = { level: "info", message: "an ordinary line that makes the export large ".repeat(2) };
  const marks = markLines("a+1 b+301 b-601 a-901").trim().split("\n");
  const events = [...Array.from({ length: count }, () => other), ...marks.map((message) => ({ message }))];
  const text = JSON.stringify({ events }, undefined, 2);
  const lines = text.split("\n");
  expect(check({ log: text }).records.map(({ line }): unknown => JSON.parse(`{${lines[line - 1]}}`))).toEqual(
    marks.map((message) => ({ message })),
  );
});

test("finds the events of a full history", () => {
  const { records } = check({
    a: jsonLines([HEADER, ...holdLines("a", 0)]),
    b: jsonLines(holdLines("b", 200)),
  });
  expect(records.slice(0, 2)).toEqual([
    { file: "a", line: 3, kind: "acquire-granted", time: String(EPOCH_MS + 2) },
    { file: "b", line: 2, kind: "acquire-granted", time: String(EPOCH_MS + 202) },
  ]);
});
