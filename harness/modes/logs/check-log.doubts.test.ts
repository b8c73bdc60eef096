/** `check` on coarse clocks, numeric dates, unknown lock words and locks on several resources. */
import { describe, expect, test } from "vitest";
import { LogFile } from "./reading/log-file.ts";
import { readLog } from "./history/read-log.ts";
import { checkLog } from "./check-log.ts";
import { EPOCH_MS, markLines } from "./log.fixture.ts";

function check(texts: Record<string, string>) {
  const files = Object.entries(texts).map(([name, text]) => {
    const file = new LogFile(name);
    file.write(text);
    return file;
  });
  const log = readLog(files);
  const { outcome, reason } = checkLog(log);
  return { outcome, reason, gaps: log.notes.list().flatMap(({ code, isGap }) => (isGap ? code : [])) };
}

type Stamp = (date: Date, host: string) => string;

/** One file per host. In `a+0 a-5`, host `a` enters at 0 ms and leaves at 5 ms. */
function filesOf(steps: string, stamp: Stamp, originMs = EPOCH_MS) {
  const files: Record<string, string> = {};
  for (const [, host = "", sign, ms] of steps.matchAll(/(\w)([+-])(\d+)/g)) {
    const record = JSON.stringify({ lock: sign === "+" ? "enter" : "leave", resource: "orders" });
    files[host] = `${files[host] ?? ""}${stamp(new Date(originMs + Number(ms)), host)} info: ${record}\n`;
  }
  return files;
}

const iso = (date: Date) => date.toISOString().replace("T", " ").slice(0, -1);
const seconds = (date: Date) => iso(date).slice(0, -4);

describe("a clock's resolution", () => {
  const HIDDEN = "a+20113 a-21307 b+22141 b-23359 a+24107 b+25211 a-25713 b-27301";
  const COARSE: Record<string, Stamp> = {
    "the minute and second again": (date) =>
      `${seconds(date)}:${date.getUTCMinutes()}${date.getUTCSeconds()}`,
    "the second again": (date) => `${seconds(date)}.${date.getUTCSeconds()}`,
    "a constant": (date) => `${seconds(date)}.123`,
  };

  describe.each(Object.entries(COARSE))("with %s as its fraction", (_name, stamp) => {
    test("does not hide an overlap within one second", () => {
      expect(check(filesOf(HIDDEN, stamp))).toMatchObject({ outcome: "inconclusive", gaps: ["coarse-time"] });
    });

    test("still decides what whole seconds decide", () => {
      expect(check(filesOf("a+0 a-1200 b+3000 b-3100 a+5000 a-6000", stamp)).outcome).toBe("matched");
      expect(check(filesOf("a+0 b+2000 b-2100 a-6000", stamp)).outcome).toBe("violated");
    });

    test("is not vouched for by another host's fine clock", () => {
      const steps = "a+13 a-217 b+2100 b-2200 a+4107 b+4211 b-4300 a-4713";
      const files = filesOf(steps, (date, host) => (host === "a" ? iso(date) : stamp(date, host)));

      expect(check(files).gaps).toEqual(["coarse-time"]);
    });
  });

  test.each([10, 100])("of %i ms does not hide a shorter overlap", (tickMs) => {
    const turn = (ms: number) => `a+${ms} a-${ms + 339} b+${ms + 331} b-${ms + 675}`;
    const steps = Array.from({ length: 10 }, (_, index) => turn(index * 900)).join(" ");
    const files = filesOf(steps, (date) => iso(new Date(Math.floor(date.getTime() / tickMs) * tickMs)));

    expect(check(files)).toMatchObject({ outcome: "inconclusive", gaps: ["coarse-time"] });
  });

  test("is fine if long sections follow each other within milliseconds", () => {
    expect(check(filesOf("a+3 a-2004 b+2004 b-4006 a+4008 a-6009", iso)).outcome).toBe("matched");
  });
});

describe.each(["en-US", "en-GB", "de-DE", "en-IN", "nl-NL", "ja-JP"])("dates as in %s", (locale) => {
  const stamp = (date: Date) => date.toLocaleString(locale, { timeZone: "UTC" });
  const CLEAN = "a+0 a-4000 b+6000 b-12000 a+14000 a-16000";
  const OVERLAP = "a+0 b+7000 b-9000 a-16000";
  const beforeMidnight = (month: number, day: number) => Date.UTC(2026, month - 1, day, 23, 59, 55);

  test.each([
    [3, 4],
    [3, 12],
    [1, 31],
    [12, 1],
    [12, 31],
  ])("decide across the midnight after month %i, day %i", (month, day) => {
    expect(check(filesOf(CLEAN, stamp, beforeMidnight(month, day))).outcome).toBe("matched");
    expect(check(filesOf(OVERLAP, stamp, beforeMidnight(month, day))).outcome).toBe("violated");
  });

  test("are compared with another host's ISO dates", () => {
    const files = filesOf(OVERLAP, (date, host) => (host === "a" ? iso(date) : stamp(date)));

    expect(check(files).outcome).toBe("violated");
  });
});

test.each(["$1] [", "$1 - ", "$1, "])("punctuation may separate the date from the time, as in %j", (form) => {
  const stamp: Stamp = (date) => `[${iso(date).replace(/^(\S+) /, form)}]`;

  expect(check(filesOf("a+1 b+101 b-201 a-301", stamp)).outcome).toBe("violated");
});

test("hosts that order day and month differently get no pass", () => {
  const stamp: Stamp = (date, host) =>
    date.toLocaleString(host === "a" ? "en-US" : "en-GB", { timeZone: "UTC" });
  const later = 15 * 86_400_000;
  const steps = `a+0 b+7000 b-9000 a-16000 a+${later} a-${later + 2000} b+${later + 5000} b-${later + 7000}`;

  expect(check(filesOf(steps, stamp))).toMatchObject({ outcome: "inconclusive", gaps: ["date-order"] });
});

describe("other lines beside a clean log", () => {
  const clean = markLines("a+1 a-301 b+601 b-901");

  test.each([
    '{"time":1,"lock":"acquired","resource":"orders"}',
    '{"msg":"{\\"lock\\":\\"released\\",\\"resource\\":\\"orders\\"}"}',
    '{"labels.lock":"entered","labels.resource":"orders"}',
    '{"lock":"acquired","mdc":{"resource":"orders"}}',
    "level=info lock=exit resource=orders",
    "INFO {'lock': 'taken', 'resource': 'orders'}",
  ])("%s is a doubt", (line) => {
    expect(check({ all: `${clean}${line}\n` })).toMatchObject({
      outcome: "inconclusive",
      gaps: ["unknown-word"],
    });
  });

  test.each([
    '{"lock":"package-lock.json"}',
    '{"has_lock":"yes","resource":"orders"}',
    "Could not acquire lock: resource busy",
    "GET /doors?lock=front&resource=door",
  ])("%s is not", (line) => {
    expect(check({ all: `${clean}${line}\n` }).outcome).toBe("matched");
  });

  test("an unknown word does not hide a violation", () => {
    const all = `${markLines("a+1 b+101 b-201 a-301")}lock=renewed resource=orders\n`;

    expect(check({ all }).outcome).toBe("violated");
  });

  test("a log with only unknown words is told which words to use", () => {
    expect(() => check({ all: "lock=acquired resource=orders\n" })).toThrow(/"enter".*acquired/);
  });
});

describe("a lock on several resources", () => {
  const logOf = (line: (lock: string, names: string[]) => string, rivalMs: number) => {
    const at = (ms: number, text: string) => `${iso(new Date(EPOCH_MS + ms))} info: ${text}\n`;
    const both = ["orders", "stock"];
    return {
      a: at(1, line("enter", both)) + at(301, line("leave", both)),
      b: at(rivalMs, line("enter", ["stock"])) + at(rivalMs + 50, line("leave", ["stock"])),
    };
  };

  test.each<[string, (lock: string, names: string[]) => string]>([
    ["JSON", (lock, resource) => JSON.stringify({ lock, resource })],
    ["a plural field", (lock, resources) => JSON.stringify({ lock, resources })],
    ["Node.js", (lock, names) => `{ lock: '${lock}', resource: [ '${names.join("', '")}' ] }`],
    ["Java", (lock, names) => `lock=${lock} resource=[${names.join(", ")}]`],
    ["Go", (lock, names) => `lock=${lock} resource="[${names.join(" ")}]"`],
  ])("in %s holds each of them", (_name, line) => {
    expect(check(logOf(line, 101)).outcome).toBe("violated");
    expect(check(logOf(line, 401)).outcome).toBe("matched");
  });

  /** Host `a` is inside from 1 to 301 ms, and host `b` from `rivalMs` for 50 ms. */
  const twoLists = ([one, other]: readonly unknown[], rivalMs: number, field = "resource") => {
    const section = (names: unknown, ...times: number[]) =>
      times
        .map((ms, at) =>
          JSON.stringify({ time: EPOCH_MS + ms, lock: at ? "leave" : "enter", [field]: names }),
        )
        .join("\n");
    return check({ a: section(one, 1, 301), b: section(other, rivalMs, rivalMs + 50) });
  };

  test.each([
    ['["order","17"] ["order","18"]', "inconclusive", "inconclusive"],
    ['["user","ann"] ["user","bob"]', "inconclusive", "inconclusive"],
    ["[1,2] [2,1]", "inconclusive", "inconclusive"],
    ['["order","17"] "order"', "inconclusive", "inconclusive"],
    ['["order","17"] ["order","17"]', "violated", "matched"],
    ['["orders","stock"] ["stock","mail"]', "violated", "matched"],
    ['["17","18"] "18"', "violated", "matched"],
  ])("or on one with a composite name: %s is %s together and %s in turn", (names, together, inTurn) => {
    const lists = names.split(" ").map((text): unknown => JSON.parse(text));

    expect(twoLists(lists, 101)).toMatchObject({
      outcome: together,
      gaps: together === "violated" ? [] : ["resource-list"],
    });
    expect(twoLists(lists, 401).outcome).toBe(inTurn);
  });

  test("is certain in a plural field, and its overlap is printed with a unit", () => {
    const lists = ["stock", "mail"].map((name) => ["orders", name]);

    expect(twoLists(lists, 101, "resources").reason).toContain("of orders from 100 to 150 ms");
  });

  test("joined by commas is a doubt if one of them is locked alone", () => {
    const log = logOf((lock, names) => JSON.stringify({ lock, resource: names.join() }), 101);

    expect(check(log)).toMatchObject({ outcome: "inconclusive", gaps: ["joined-resources"] });
  });
});

test("a log of one holder names --host-field as the reason", () => {
  const { outcome, reason } = check(filesOf("a+1 a-301 a+601 a-901", iso));

  expect(outcome).toBe("inconclusive");
  expect(reason).toContain("--host-field");
});
