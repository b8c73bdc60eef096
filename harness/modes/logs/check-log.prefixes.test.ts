/** `check` on loggers that print the time or the process outside the record. */
import { describe, expect, test } from "vitest";
import { LogFile, type ReadOptions } from "./reading/log-file.ts";
import { readLog } from "./history/read-log.ts";
import { checkLog } from "./check-log.ts";

interface Line {
  readonly lock: string;
  readonly pid: string;
  readonly time: string;
}

/** In `7+01 7-03`, process 7 enters at second 1 and leaves at second 3. */
const linesOf = (steps: string): Line[] =>
  [...steps.matchAll(/(\d+)([+-])(\d\d)/g)].map(([, pid = "", sign, second]) => ({
    pid,
    lock: sign === "+" ? "enter" : "leave",
    time: `10:00:${second}`,
  }));

const CLEAN = linesOf("7+01 7-03 8+06 8-09 7+12 7-18");
const OVERLAP = linesOf("7+01 7-03 8+06 7+09 8-12 7-18");
const record = ({ lock }: Line): string => JSON.stringify({ lock, resource: "orders" });
type Format = (line: Line) => string;

function check(texts: readonly string[], options?: ReadOptions) {
  const files = texts.map((text, index) => {
    const file = new LogFile(`${["web", "jobs"][index]}.log`, options);
    file.write(`${text}\n`);
    return file;
  });
  return checkLog(readLog(files));
}

const oneFile = (lines: readonly Line[], format: Format): string[] => [lines.map(format).join("\n")];
const twoFiles = (lines: readonly Line[], format: Format): string[] =>
  ["7", "8"].flatMap((own) =>
    oneFile(
      lines.filter(({ pid }) => pid === own),
      format,
    ),
  );

describe.each<[string, Format]>([
  [
    "java.util.logging",
    (line) => `Mar 04, 2026 ${line.time} AM com.example.Orders run\nINFO: ${record(line)}`,
  ],
  [
    "java.util.logging, with names outside ASCII",
    (line) => `Mar 04, 2026 ${line.time} AM\u00a0shop.Aufträge 処理\nINFO: ${record(line)}`,
  ],
  [
    ".NET with scopes",
    (line) =>
      `2026-03-04 ${line.time} info: Shop.Orders[0]\n      => RequestPath:/pay\n      ${record(line)}`,
  ],
  ["Erlang", (line) => `=NOTICE REPORT==== 4-Mar-2026::${line.time}.000123 ===\n${record(line)}`],
  [
    "Twisted",
    ({ lock, time }) =>
      JSON.stringify({ lock, resource: "orders", log_time: Date.parse(`2026-03-04T${time}Z`) / 1e3 }),
  ],
])("the time of %s", (_, format) => {
  test("decides the result", () => {
    expect(check(twoFiles(CLEAN, format)).outcome).toBe("matched");
    expect(check(twoFiles(OVERLAP, format)).outcome).toBe("violated");
  });
});

test("a heading belongs to the next line of its own container", () => {
  const format: Format = (line) =>
    [
      `web-${line.pid}  | Mar 04, 2026 ${line.time} AM Orders run`,
      "other  | Mar 04, 2026 11:00:00 AM Orders run",
      `web-${line.pid}  | INFO: ${record(line)}`,
    ].join("\n");
  expect(check(oneFile(CLEAN, format)).outcome).toBe("matched");
  expect(check(oneFile(OVERLAP, format)).outcome).toBe("violated");
});

test("an ordinary line before a record lends its time only if the user says so", () => {
  const files = twoFiles(OVERLAP, (line) => `2026-03-04 ${line.time} INFO took a job\n${record(line)}`);
  expect(() => check(files)).toThrow(/line 2: .*on the line before, add --time-field prefix/);
  expect(check(files, { timeField: ["prefix"] }).outcome).toBe("violated");
});

test("a time under an unknown name is suggested, and not assumed", () => {
  const line = JSON.stringify({ lock: "enter", resource: "orders", paid_on: "2026-03-04T10:00:00Z" });
  expect(() => check([line])).toThrow(/if "paid_on" is when the line was logged, name it with --time-field/);
});

describe.each<[string, Format]>([
  [
    "PostgreSQL",
    (line) => `2026-03-04 ${line.time}.100 UTC [${line.pid}] LOG:  lock=${line.lock} resource=orders`,
  ],
  [
    "PostgreSQL on Debian, with the statement",
    ({ time, pid, lock }) =>
      [
        `2026-03-04 ${time}.100 UTC [${pid}] app@shop LOG:  lock=${lock} resource=orders`,
        `2026-03-04 ${time}.100 UTC [${pid}] app@shop STATEMENT:  do $$ begin raise log 'lock=enter resource=orders';`,
        "\traise log 'lock=leave resource=orders'; end $$",
      ].join("\n"),
  ],
  ["Gunicorn", (line) => `[2026-03-04 ${line.time} +0000] [${line.pid}] [INFO] ${record(line)}`],
  ["Ruby", (line) => `I, [2026-03-04T${line.time}.100000 #${line.pid}]  INFO -- : ${record(line)}`],
  [
    "Spring Boot",
    (line) => `2026-03-04T${line.time}.100Z  INFO ${line.pid} --- [main] c.e.Orders : ${record(line)}`,
  ],
  ["nginx", (line) => `2026/03/04 ${line.time} [notice] ${line.pid}#0: *1 [lua] ${record(line)}`],
])("the process ids of %s", (_, format) => {
  test("tell the holders of one file apart", () => {
    expect(check(oneFile(CLEAN, format))).toMatchObject({
      outcome: "matched",
      header: { workers: ["web.log:7", "web.log:8"] },
    });
    expect(check(oneFile(OVERLAP, format)).outcome).toBe("violated");
  });
});

test("a thread's number is no process", () => {
  const format: Format = (line) => `2026-03-04 ${line.time},100 [${line.pid}] INFO Orders - ${record(line)}`;
  expect(check(oneFile(CLEAN, format)).header?.workers).toEqual(["web.log"]);
});

test.each(["record_time", "log_time"])("%s does not replace the time that 0.4.0 read", (name) => {
  const format: Format = ({ lock, pid, time }) =>
    JSON.stringify({
      lock,
      resource: "orders",
      [name]: `2026-01-0${pid}T${time}Z`,
      "@timestamp": `2026-03-04T${time}Z`,
    });
  expect(check(twoFiles(OVERLAP, format)).outcome).not.toBe("matched");
});

test.each(["duration: 509.850 ms  statement", "execute <unnamed>", "duration: 0.1 ms  parse S_1"])(
  "the SQL that PostgreSQL quotes after `%s` is no record",
  (label) => {
    const format: Format = ({ time, pid, lock }) =>
      [`lock=${lock} resource=orders`, `${label}: do $$ begin raise log 'lock=enter resource=orders'; end $$`]
        .map((text) => `2026-03-04 ${time}.100 UTC [${pid}] LOG:  ${text}`)
        .join("\n");
    expect(check(oneFile(CLEAN, format)).outcome).toBe("matched");
  },
);
