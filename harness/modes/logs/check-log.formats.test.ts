/** `check` on the formats that loggers and collectors write, and on evidence that must not decide. */
import { describe, expect, test } from "vitest";
import { LogFile, type ReadOptions } from "./reading/log-file.ts";
import { readLog } from "./history/read-log.ts";
import { checkLog } from "./check-log.ts";
import { EPOCH_MS, HEADER, holdLines, jsonLines, markLines } from "./log.fixture.ts";

function check(texts: Readonly<Record<string, string>>, options?: ReadOptions) {
  const files = Object.entries(texts).map(([name, text]) => {
    const file = new LogFile(name, options);
    const size = text.length > 1e5 ? 65_536 : 37;
    for (let at = 0; at < text.length; at += size) file.write(text.slice(at, at + size));
    return file;
  });
  const log = readLog(files);
  const { outcome, notes = [], header } = checkLog(log);
  const codes = log.notes.list().map(({ code }) => code);
  return { outcome, codes, notes: notes.join("\n"), workers: header?.workers };
}

interface Line {
  readonly lock: string;
  readonly host: string;
  readonly ms: number;
  /** When the host last entered. */
  readonly enteredMs: number;
}

/** In `a+0 a-5`, host `a` enters at 0 ms and leaves at 5 ms. */
function linesOf(steps: string): Line[] {
  const entered = new Map<string, number>();
  return [...steps.matchAll(/(\w+)([+-])([\d.]+)/g)].map(([, host = "", sign, text]) => {
    if (sign === "+") entered.set(host, Number(text));
    return {
      host,
      lock: sign === "+" ? "enter" : "leave",
      ms: Number(text),
      enteredMs: entered.get(host) ?? 0,
    };
  });
}

type Format = (lines: readonly Line[]) => string;

const CLEAN = "a+1 a-301 a+301 a-400 b+600 b-900 a+1200 a-1800";
const OVERLAP = "a+1 a-301 b+600 b-900 a+1200 b+1400 b-1700 a-1800";
const HOUR_MS = 3_600_000;
const resource = "orders";
const json = JSON.stringify;
const indented = (value: unknown): string => json(value, undefined, 2);
const iso = (ms: number): string => new Date(EPOCH_MS + ms).toISOString();
const local = (ms: number): string => iso(ms).replace("T", " ").slice(0, -1);
const nanos = (ms: number): string => iso(ms).replace("Z", "000000Z");
const body = ({ lock, ms }: Line): string => json({ lock, resource, time: iso(ms) });
const bare = ({ lock }: Line): string => json({ lock, resource });
const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;
const each =
  (format: (line: Line) => string | object, head = ""): Format =>
  (lines) =>
    head +
    lines
      .map(format)
      .reduce<string>((all, line) => `${all}${typeof line === "string" ? line : json(line)}\n`, "");
const pairs = (fields: object, shape: (key: string, value: unknown) => object): object[] =>
  Object.entries(fields).map(([key, value]) => shape(key, value));
const typed = (fields: object): object[] =>
  pairs(fields, (key, stringValue) => ({ key, value: { stringValue } }));
const perHost = (lines: readonly Line[], group: (host: string, own: Line[]) => object): object[] =>
  ["a", "b"].map((name) =>
    group(
      name,
      lines.filter(({ host }) => host === name),
    ),
  );
const cloudWatch: Format = (lines) =>
  indented({ events: lines.map((line) => ({ logStreamName: line.host, message: body(line) })) });

const FORMATS: Readonly<Record<string, Format>> = {
  journald: each((line) => ({
    __REALTIME_TIMESTAMP: `${EPOCH_MS + line.ms}000`,
    _HOSTNAME: line.host,
    MESSAGE: bare(line),
  })),
  "journald, indented, with colours": each((line) =>
    indented({ _HOSTNAME: line.host, MESSAGE: [...Buffer.from(`\u001b[32m${body(line)}`)] }),
  ),
  "journald's own fields": each(({ lock, host, ms }) => ({
    __REALTIME_TIMESTAMP: `${EPOCH_MS + ms}000`,
    _HOSTNAME: host,
    LOCK: lock,
    RESOURCE: resource,
  })),
  "Loki lines": each((line) => ({ labels: { pod: line.host }, line: body(line) })),
  "Loki's API": (lines) =>
    json({
      data: {
        result: perHost(lines, (pod, own) => ({
          stream: { pod },
          values: own.map((line) => [`${EPOCH_MS + line.ms}000000`, bare(line)]),
        })),
      },
    }),
  logcli: each((line) => `${iso(0)} {app="shop", pod="${line.host}"} ${body(line)}`),
  CloudWatch: cloudWatch,
  "CloudWatch Insights": (lines) =>
    indented({
      results: lines.map((line) =>
        pairs(
          { "@timestamp": local(line.ms), "@logStream": line.host, "@message": bare(line) },
          (field, value) => ({ field, value }),
        ),
      ),
    }),
  "Fluent Bit": each((line) => ({
    date: (EPOCH_MS + line.ms) / 1e3,
    log: bare(line),
    kubernetes: { host: "node-1", pod_name: line.host },
  })),
  "Cloud Logging": (lines) =>
    indented(
      lines.map(({ lock, host, ms }) => ({
        jsonPayload: { lock, resource },
        resource: { labels: { pod_name: host } },
        timestamp: iso(ms),
      })),
    ),
  OpenTelemetry: (lines) =>
    json({
      resourceLogs: perHost(lines, (host, own) => ({
        resource: { attributes: typed({ "host.name": host }) },
        scopeLogs: [
          {
            logRecords: own.map(({ lock, ms }) => ({
              timeUnixNano: `${EPOCH_MS + ms}000000`,
              attributes: typed({ lock, resource }),
            })),
          },
        ],
      })),
    }),
  "a JSON array": (lines) =>
    json(lines.map(({ lock, host, ms }) => ({ lock, resource, host, time: iso(ms) }))),
  CSV: each(
    ({ lock, host, ms }) => `${iso(ms)},${host},${lock},orders,"two\nlines"`,
    "time,host,lock,resource,note\n",
  ),
  "CSV with a title and semicolons": each(
    (line) => `${line.host};${quoted(body(line))}`,
    "Export\n\n@logStream;@message\n",
  ),
  "CSV without a known column": each(
    ({ lock, host, ms }) => `7,${quoted(json({ lock, resource, host, time: iso(ms) }))}`,
    "row_id,doc\n",
  ),
  "Azure Log Analytics' CSV": each(
    ({ lock, host, ms }) =>
      `"3/14/2025, ${local(ms).slice(11)} AM",${host},${quoted(json({ lock, resource }))}`,
    '"TimeGenerated [UTC]",PodName,LogMessage\n',
  ),
  "CSV with every name in brackets": each(
    ({ lock, host, ms }) => `${iso(ms)},${host},${quoted(json({ lock, resource }))}`,
    "[Time],[Host],[Message]\n",
  ),
  "Kibana's CSV": each(
    ({ lock, host, ms }) => `"Mar 4, 2025 @ ${local(ms).slice(11)}",${host},${lock},orders`,
    '"@timestamp",host.name,labels.lock,labels.resource\n',
  ),
  "a Python dict": each(
    ({ lock, host, ms }) =>
      `${local(ms)} INFO {'lock': '${lock}', 'due': date(2025, 1, 2), 'resource': "orders", 'host': '${host}'}`,
  ),
  "Node.js's inspect": each(
    ({ lock, host, ms }) =>
      `${iso(ms)} can't wait {\n  lock: '${lock}',\n  tags: [ 'a}' ],\n  resource: 'orders',\n  host: '${host}'\n}`,
  ),
  "pino-pretty": each(
    ({ lock, host, ms }) =>
      `[${local(ms)}] \u001b[32mINFO\u001b[39m: can't wait\n    \u001b[35mlock\u001b[39m: "${lock}"\n    req: {\n      "id": 1\n    }\n    resource: "orders"\n    host: "${host}"`,
  ),
  "a Ruby hash": each(
    ({ lock, host, ms }) =>
      `I, [${local(ms)} #1] INFO -- : {:lock=>"${lock}", :resource=>"orders", :host=>"${host}"}`,
  ),
  "a Java map": each(
    ({ lock, host, ms }) => `${local(ms)} INFO {host=${host}, lock=${lock}, resource=orders}`,
  ),
  "pairs with quotes": each(
    ({ lock, host, ms }) => `lock='${lock}' resource='orders' host='${host}' timestamp='${iso(ms)}'`,
  ),
  "pairs among words": each(
    ({ lock, host, ms }) => `${local(ms)} user=1, lock=${lock} host=${host} resource=orders at ${ms}`,
  ),
  "CSV with carriage returns": (lines) =>
    each((line) => `${line.host},${quoted(body(line))}`, "host,message\n")(lines).replaceAll("\n", "\r"),
  "pairs with commas": each(
    ({ lock, host, ms }) => `${local(ms)} INFO [host=${host}, lock=${lock}, resource=orders]`,
  ),
  "pairs with colons": each(
    ({ lock, host, ms }) => `${local(ms)} INFO: lock: ${lock}, resource: orders, host: ${host}`,
  ),
  "Logback's JsonEncoder": each(({ lock, host, ms }) => ({
    timestamp: EPOCH_MS + ms,
    mdc: { host },
    kvpList: [{ lock }, { resource }],
  })),
  "a resource in the MDC": each(({ lock, host, ms }) => ({
    time: iso(ms),
    host,
    mdc: { resource },
    message: `lock=${lock}`,
  })),
  "Loguru, which repeats the message": each((line) => ({
    text: `${local(line.ms)} | INFO | ${bare(line)}`,
    record: {
      extra: { host: line.host },
      message: bare(line),
      time: { timestamp: (EPOCH_MS + line.ms) / 1e3 },
    },
  })),
  "a business date in the message": each(
    ({ lock, host, ms }) => `${local(ms)} INFO ${json({ lock, resource, host, created: iso(-HOUR_MS) })}`,
  ),
};

describe.each(Object.entries(FORMATS))("%s", (_, format) => {
  test("a clean run passes, also newest first", () => {
    for (const lines of [linesOf(CLEAN), linesOf(CLEAN).reverse()])
      expect(check({ log: format(lines) })).toMatchObject({ outcome: "matched", workers: ["a", "b"] });
  });

  test("an overlap fails", () => {
    expect(check({ log: format(linesOf(OVERLAP)) }).outcome).toBe("violated");
  });
});

describe("exports", () => {
  const many = linesOf(Array.from({ length: 600 }, (_, at) => `a+${at * 20 + 1} a-${at * 20 + 5}`).join(" "));
  const padded = (line: Line): string =>
    json({ lock: line.lock, resource, time: iso(line.ms), pad: "x".repeat(4000) });

  test.each([json, indented])("a large one keeps the host of its envelope in every piece", (print) => {
    const textOf = (last: string): string =>
      print({
        result: perHost([...many, ...linesOf(last)], (pod, own) => ({
          stream: { pod },
          values: own.map(padded),
        })),
      });

    expect(check({ log: textOf("b+11986 b-11990") })).toMatchObject({
      outcome: "matched",
      workers: ["a", "b"],
    });
    expect(check({ log: textOf("b+11983 b-11990") }).outcome).toBe("violated");
  });

  test.each(["CloudWatch", "a JSON array", "CSV"])("%s is not a pass if its last record is cut", (name) => {
    const text = FORMATS[name]?.(linesOf(`${CLEAN} b+1900 b-1950`)) ?? "";
    expect(check({ log: text.slice(0, text.lastIndexOf("leave") + 5) }).outcome).toBe("inconclusive");
  });

  test.each([
    ['{"lock": "enter", "resource":', '"orders"}'],
    ['{"lock":', '"enter", "resource":', '"orders"}'],
  ])("a record that a logger wrapped after %s is named, and is no pass", (first, ...rest) => {
    const wrapped = `${local(5000)} INFO  ${first}   app.py:5\n${rest.map((text) => `        ${text}\n`).join("")}`;

    expect(() => check({ log: wrapped })).toThrow(/wrapped a lock record.*log, line 1/);
    expect(check({ log: markLines(CLEAN) + wrapped })).toMatchObject({
      outcome: "inconclusive",
      codes: expect.arrayContaining(["wrapped"]),
    });
  });

  test("the order of simultaneous records does not matter", () => {
    expect(check({ log: cloudWatch(linesOf("a+1 a+301 a-301 a-400 b+600 b-900")) }).outcome).toBe("matched");
  });
});

test.each([
  json({ kind: "payment", hold: true }),
  json({ kind: "metric", atMs: 5, worker: "a" }),
  json({ version: 2, scenario: "checkout", backend: "eu" }),
  json({ kind: "run-ended", time: iso(5) }),
  "WARN cannot get the lock: enter the retry loop",
  "GET /door?lock=enter 200",
  "Starting up, time",
  "x".repeat(5e6),
])("unrelated line %# does not change a result", { tags: "extended" }, (line) => {
  expect(check({ log: `${line}\n${markLines(CLEAN)}` }).outcome).toBe("matched");
  expect(check({ log: `${line}\n${markLines(OVERLAP)}` }).outcome).toBe("violated");
});

/** One file for each host, which its lines do not name. */
const filesOf = (steps: string, format: (line: Line) => string | object = body): Record<string, string> =>
  Object.fromEntries(
    ["a", "b"].map((name) => [
      `${name}.log`,
      each(format)(linesOf(steps).filter(({ host }) => host === name)),
    ]),
  );
const docker = (log: string, ms: number): object => ({ log: `${log}\n`, stream: "stdout", time: nanos(ms) });
const twice = (steps: string): string =>
  `${steps} a+${2 * HOUR_MS + 1} a-${2 * HOUR_MS + 5} b+${2 * HOUR_MS + 9} b-${2 * HOUR_MS + 30}`;
const berlin = (line: Line): string =>
  `${local(line.ms + (line.host === "b" ? HOUR_MS : 0))} INFO ${bare(line)}`;

describe("doubtful evidence is neither a pass nor a violation", () => {
  test.each<[string, (steps: string) => Record<string, string>]>([
    [
      "mixed-zones",
      (steps) => filesOf(twice(steps), (line) => (line.host === "a" ? body(line) : berlin(line))),
    ],
    ["mixed-zones", (steps) => filesOf(steps, berlin)],
    ["buffered", (steps) => filesOf(steps, (line) => docker(bare(line), line.ms < 1500 ? 1500 : 3000))],
    [
      "no-duration",
      (steps) => filesOf(steps, ({ lock, enteredMs }) => ({ lock, resource, "@timestamp": iso(enteredMs) })),
    ],
    [
      "business-time",
      (steps) => filesOf(steps, ({ lock, enteredMs }) => ({ lock, resource, created: iso(enteredMs) })),
    ],
    [
      "business-time",
      (steps) =>
        filesOf(steps, ({ lock, ms, enteredMs }) => ({
          ts: EPOCH_MS + ms,
          lock,
          resource,
          time: iso(enteredMs),
        })),
    ],
    ["business-time", (steps) => filesOf(steps, (line) => `${local(line.ms + 60_000)} INFO ${body(line)}`)],
  ])("%s (%#)", (code, filesFor) => {
    for (const steps of [CLEAN, OVERLAP])
      expect(check(filesFor(steps))).toMatchObject({
        outcome: "inconclusive",
        codes: expect.arrayContaining([code]),
      });
  });

  test.each<[string, Record<string, string>]>([
    ["unread-file", { log: markLines(CLEAN), other: "<lock>enter</lock>" }],
    ["unread-file", { log: markLines(CLEAN), other: "" }],
    ["no-resource", { log: `${markLines(CLEAN)}{"lock":"enter"}` }],
    ["lost-lines", { log: markLines("a+1 a-5 a-20 a+30 b+40 b-50 a-70") }],
    ["lost-lines", { log: markLines("a+1 a+30 b+40 b-50 a-70") }],
    ["copies", { log: markLines("a+1 a+2 a-501 a-502 b+600 b-700") }],
    ["copies", filesOf("a+1 b+1 a-500 b-500")],
    ["coarse-time", { log: markLines("b+0 a+100 a-500 b-2000") }],
    ["collector-overlap", filesOf("a+1 b+99 a-100 b-200", (line) => docker(bare(line), line.ms))],
    [
      "rotated",
      { "app.log": each(body)(linesOf("a+600 a-900")), "app1.log": each(body)(linesOf("a+1 a-5")) },
    ],
    [
      "mixed-zones",
      {
        log: jsonLines([
          HEADER,
          ...holdLines("a", 0),
          ...holdLines("a", HOUR_MS, iso),
          ...holdLines("a", 2000, iso),
          ...holdLines("b", 100, local),
        ]),
      },
    ],
  ])("%s in one log (%#)", (code, files) => {
    expect(check(files)).toMatchObject({ outcome: "inconclusive", codes: expect.arrayContaining([code]) });
  });
});

describe("ordinary evidence decides", () => {
  const split = (steps: string, [first, second]: readonly [string, string]): Record<string, string> => {
    const { "a.log": text = "", ...others } = filesOf(steps);
    const lines = text.split("\n");
    return { ...others, [first]: lines.slice(0, 1).join("\n"), [second]: lines.slice(1).join("\n") };
  };

  test.each<[string, (steps: string) => Record<string, string>, ReadOptions?]>([
    ["no time has a zone", (steps) => filesOf(twice(steps), (line) => `${local(line.ms)} ${bare(line)}`)],
    [
      "the prefixes abbreviate their zones",
      (steps) =>
        filesOf(steps, (line) =>
          line.host === "a"
            ? `${local(line.ms + HOUR_MS)} CET ${bare(line)}`
            : `${local(line.ms - 5 * HOUR_MS)} EST ${bare(line)}`,
        ),
    ],
    [
      "the collector reveals the zones",
      (steps) => filesOf(twice(steps), (line) => docker(berlin(line), line.ms + 3)),
    ],
    ["a collector stamps unbuffered lines", (steps) => filesOf(steps, (line) => docker(bare(line), line.ms))],
    ["buffered lines have their own time", (steps) => filesOf(steps, (line) => docker(body(line), 9000))],
    ["a section spans numbered files", (steps) => split(steps, ["app.log", "app1.log"])],
    ["a numbered host's file was rotated", (steps) => split(steps, ["web-1.log", "web-11.log"])],
    [
      "numbered files are concurrent",
      (steps) => ({ "app.log.1": filesOf(steps)["a.log"] ?? "", "app.log.2": filesOf(steps)["b.log"] ?? "" }),
    ],
    ["two transports", (steps) => ({ ...filesOf(steps), "debug.log": filesOf(steps)["a.log"] ?? "" })],
    [
      "two transports stamp separately",
      (steps) => ({
        one: markLines(twice(steps)),
        two: markLines(twice(steps).replaceAll(/\d+/g, (ms) => String(Number(ms) + 1))),
      }),
    ],
    ["a file was just rotated", (steps) => ({ "app.log": "", "app.log.1": markLines(steps) })],
    [
      "a folder has another log",
      (steps) => ({ log: markLines(steps), "error.log": "timeout" }),
      { isOptional: true },
    ],
    [
      "the user names the fields",
      (steps) => ({
        log: each(({ lock, host, ms }) => ({
          lock,
          resource,
          time: iso(0),
          host: "db",
          meta: { when: iso(ms), box: host },
        }))(linesOf(steps)),
      }),
      { timeField: ["meta.when"], hostField: ["meta.box"] },
    ],
  ])("%s", (_, filesFor, options = {}) => {
    expect(check(filesFor(CLEAN), options).outcome).toBe("matched");
    expect(check(filesFor(OVERLAP), options).outcome).toBe("violated");
  });

  test("lost lines do not hide a line inside another holder's whole section", () => {
    expect(check({ log: markLines("a+1 a+30 b+40 a-45 b-50") }).outcome).toBe("violated");
  });

  test("the report names the fields, the assumed zone and sampling", () => {
    const { notes } = check(
      filesOf(OVERLAP, ({ lock, ms }) => ({ asctime: local(ms), lock, resource, pid: 1 })),
    );

    expect(notes).toContain('time from "asctime", holder from the file name + "pid"');
    expect(notes).toContain("assumed to share one");
    expect(notes).toContain("samples or drops lines");
  });
});

describe("times that may hide or invent an overlap", () => {
  const turns = (
    host: string,
    count: number,
    [fromMs, stepMs, lengthMs]: readonly [number, number, number],
  ): string =>
    Array.from({ length: count }, (_, at) => fromMs + at * stepMs)
      .map((ms) => `${host}+${ms} ${host}-${ms + lengthMs}`)
      .join(" ");
  const wall = (line: Line): string => `${local(line.ms)} ${bare(line)}`;
  const autumn = (line: Line): string =>
    wall({ ...line, ms: line.ms < HOUR_MS ? line.ms : line.ms - HOUR_MS });
  const collected = (line: Line) => docker(bare(line), line.ms);
  const twoHours = `${turns("a", 50, [7, 140_003, 50_000])} ${turns("b", 50, [70_007, 140_003, 50_000])}`;
  const withSecondHost = (fromMs: number): string =>
    `${turns("a", 20, [7, 60_000, 500])} ${turns("b", 5, [fromMs, 60_000, 500])}`;
  const shortTurns = (stepMs: number): string =>
    `${turns("a", 10, [7, stepMs, 3])} ${turns("b", 10, [2007, stepMs, 3])}`;

  test.each([
    ["clock-change", filesOf(twoHours, autumn)],
    ["mixed-zones", filesOf(withSecondHost(2 * HOUR_MS + 600_207), wall)],
    ["buffered", filesOf(shortTurns(6), collected)],
  ])("%s is inconclusive", (code, files) => {
    expect(check(files)).toMatchObject({ outcome: "inconclusive", codes: expect.arrayContaining([code]) });
  });

  test.each([
    ["two hours of local times", filesOf(twoHours, wall)],
    ["a host that replaces another", filesOf(withSecondHost(1_200_007), wall)],
    ["short sections with idle time between them", filesOf(shortTurns(100), collected)],
  ])("%s: the result is conclusive", (_, files) => {
    expect(check(files).outcome).toBe("matched");
  });
});

describe("pino-pretty's default time, which has no date", () => {
  const pretty = each(
    ({ lock, host, ms }) =>
      `[${iso(ms).slice(11, 23)}] INFO (shop/${host.charCodeAt(0)}): section\n    lock: "${lock}"\n    resource: "orders"`,
  );
  const [first, second] = [pretty(linesOf("a+1 a-901")), pretty(linesOf("b+301 b-601"))];

  test("is taken to be of one day", () => {
    const { outcome, codes, workers } = check({ log: pretty(linesOf(CLEAN)) });
    expect({ outcome, workers }).toEqual({ outcome: "matched", workers: ["log:97", "log:98"] });
    expect(codes).toContain("one-day");
    expect(check({ "web-1.log": first, "web-2.log": second }).outcome).toBe("violated");
  });

  test.each<[string, Record<string, string>]>([
    ["times that go back", { log: first + pretty(linesOf(`a+${HOUR_MS} a-${HOUR_MS + 5}`)) + second }],
    ["a daily job", { a: first + first.replaceAll("01]", "05]"), b: second }],
    ["rotated files", { "app.log.1": first, "app.log": second }],
    ["dates in file names", { "a-2025-03-04.log": first, "b-2025-03-05.log": second }],
  ])("proves nothing with %s", (_, texts) => {
    expect(check(texts)).toMatchObject({
      outcome: "inconclusive",
      codes: expect.arrayContaining(["no-date"]),
    });
  });
});
