import { describe, expect, test } from "vitest";
import { KeyLedger } from "./key-ledger.ts";
import { type MonitorLine, parseMonitorLine } from "../../../../evidence/traffic/monitor-line.ts";

const CLIENT = "[0 127.0.0.1:39820]";
const SCRIPT = "[0 lua]";
const ON_A = { node: "A", resource: "k" } as const;

/** Its `line` leaves out the commands, which tests/execution/contract compares with the simulator's. */
function openLedger() {
  const ledger = new KeyLedger({ node: "A", isObserved: (key) => key === "k" });
  return {
    notice: ledger.notice.bind(ledger),
    restore: ledger.restore.bind(ledger),
    line: (one: MonitorLine) => ledger.line(one, { sender: "unknown" }).map(({ by: _by, ...event }) => event),
  };
}

function line(text: string, at = "1796075116.420000"): MonitorLine {
  const parsed = parseMonitorLine(`${at} ${text}`);
  if (parsed === undefined) throw new Error(`no line: ${text}`);
  return parsed;
}

/** A ledger that knows `k` with the value v1 and a second to live. */
function ledgerWithKey() {
  const ledger = openLedger();
  ledger.notice("set", "k");
  ledger.notice("expire", "k");
  const events = ledger.line(line(`${CLIENT} "SET" "k" "v1" "PX" "1000" "NX"`));
  return { ledger, events };
}

describe("a SET", () => {
  test("with a keyspace notification was granted", () => {
    expect(ledgerWithKey().events).toEqual([
      { kind: "key-set", ...ON_A, value: "v1", expiresInMs: 1000, cause: "command" },
    ]);
  });

  test("of another key is ignored", () => {
    const ledger = openLedger();
    ledger.notice("set", "other");
    expect(ledger.line(line(`${CLIENT} "SET" "other" "v2"`))).toEqual([]);
  });

  test("with KEEPTTL keeps the remaining TTL", () => {
    const { ledger } = ledgerWithKey();
    ledger.notice("set", "k");
    const swap = line(`${CLIENT} "SET" "k" "v2" "KEEPTTL"`, "1796075116.720000");
    expect(ledger.line(swap)).toMatchObject([{ value: "v2", expiresInMs: 700 }]);
  });
});

describe("an extension by script", () => {
  const evaluation = `${CLIENT} "EVAL" "return 1" "1" "k" "v1" "2000"`;

  test("that changed nothing emits no event", () => {
    const { ledger } = ledgerWithKey();
    ledger.line(line(evaluation));
    expect(ledger.line(line(`${SCRIPT} "PEXPIRE" "k" "2000" "GT"`))).toEqual([]);
  });

  test("of another owner's key records the owner and the claimed value", () => {
    const { ledger } = ledgerWithKey();
    ledger.line(line(`${CLIENT} "EVAL" "return 1" "1" "k" "v9" "2000"`));
    ledger.line(line(`${SCRIPT} "GET" "k"`));
    ledger.notice("expire", "k");
    expect(ledger.line(line(`${SCRIPT} "PEXPIRE" "k" "2000"`))).toMatchObject([
      { value: "v1", claimedValue: "v9" },
    ]);
  });

  test.each(["del", "expired"])(
    "to a TTL of zero deletes the key, which a server reports as %s",
    (notice) => {
      const { ledger } = ledgerWithKey();
      ledger.line(line(evaluation));
      ledger.line(line(`${SCRIPT} "GET" "k"`));
      ledger.notice(notice, "k");
      expect(ledger.line(line(`${SCRIPT} "PEXPIRE" "k" "0"`))).toMatchObject([
        { kind: "key-deleted", value: "v1", claimedValue: "v1" },
      ]);
    },
  );
});

describe("a delete", () => {
  test("by a script is attributed to the value even if that is not the first argument", () => {
    const { ledger } = ledgerWithKey();
    ledger.line(line(`${CLIENT} "EVAL" "return 1" "1" "k" "0" "v1"`));
    ledger.line(line(`${SCRIPT} "GET" "k"`));
    ledger.notice("del", "k");
    expect(ledger.line(line(`${SCRIPT} "DEL" "k"`))).toMatchObject([{ value: "v1", claimedValue: "v1" }]);
  });

  test("of a missing key emits no event", () => {
    expect(openLedger().line(line(`${CLIENT} "DEL" "k"`))).toEqual([]);
  });

  test("by a compare command records the compared value", () => {
    const { ledger } = ledgerWithKey();
    ledger.notice("del", "k");
    expect(ledger.line(line(`${CLIENT} "DELEX" "k" "IFEQ" "v1"`))).toMatchObject([{ claimedValue: "v1" }]);
  });
});

describe("SET … IFEQ", () => {
  test.each([
    [
      '"v1" "PX" "2000" "ifeq" "v1"',
      [{ kind: "key-raised", value: "v1", claimedValue: "v1", expiresInMs: 2000 }],
    ],
    [
      '"v2" "IFEQ" "v1" "KEEPTTL"',
      [
        { kind: "key-deleted", value: "v1", claimedValue: "v1" },
        { kind: "key-set", value: "v2", expiresInMs: 1000 },
      ],
    ],
    ['"v1" "IFEQ" "v1"', [{ kind: "key-set", expiresInMs: null }]],
    ['"v2" "IFNE" "ex" "PX" "2000"', [{ kind: "key-set", expiresInMs: 2000 }]],
  ])("reads %s", (args, events) => {
    const { ledger } = ledgerWithKey();
    ledger.notice("set", "k");
    expect(ledger.line(line(`${CLIENT} "SET" "k" ${args}`))).toMatchObject(events);
  });
});

describe("a flush", () => {
  test("deletes the live keys", () => {
    const { ledger } = ledgerWithKey();
    expect(ledger.line(line(`${CLIENT} "FLUSHALL"`))).toEqual([
      { kind: "key-deleted", ...ON_A, value: "v1", cause: "flushed" },
    ]);
  });

  test("does not delete keys that had expired by the node's clock", () => {
    const { ledger } = ledgerWithKey();
    expect(ledger.line(line(`${CLIENT} "FLUSHALL"`, "1796075117.520000"))).toEqual([]);
  });

  test("of another database touches nothing", () => {
    const { ledger } = ledgerWithKey();
    expect(ledger.line(line(`[3 127.0.0.1:39820] "FLUSHDB"`))).toEqual([]);
  });
});

describe("keyspace notifications without a command", () => {
  test("an eviction is recorded as a delete", () => {
    const { ledger } = ledgerWithKey();
    expect(ledger.notice("evicted", "k")).toEqual([
      { kind: "key-deleted", ...ON_A, value: "v1", cause: "evicted" },
    ]);
  });

  test("the removal of an expired key emits no event", () => {
    const { ledger } = ledgerWithKey();
    expect(ledger.notice("expired", "k")).toEqual([]);
    expect(ledger.line(line(`${CLIENT} "FLUSHALL"`))).toEqual([]);
  });
});

describe("restore", () => {
  test("replaces the known keys and emits the keys found", () => {
    const { ledger } = ledgerWithKey();
    const found = { resource: "k", value: "v7", expiresInMs: 300 };
    const keys = new Map([["k", { value: "v7", expiresAtMs: 1_796_075_200_300 }]]);
    expect(ledger.restore({ keys, shownNs: 1_796_075_200_000_000_000n })).toEqual([
      { kind: "key-set", node: "A", ...found, cause: "recovered" },
    ]);
    ledger.notice("del", "k");
    expect(ledger.line(line(`${CLIENT} "DEL" "k"`))).toMatchObject([{ value: "v7" }]);
  });
});

test.each([
  ["hand-off", "v2", "v1", [{ kind: "key-deleted", claimedValue: "v1" }, { kind: "key-set" }]],
  ["overwrite", "v2", "v0", [{ kind: "key-set" }]],
])("a SET in a script is classified: %s", (...[, value, replaced, events]) => {
  const { ledger } = ledgerWithKey();
  ledger.line(line(`${CLIENT} "EVAL" "return 1" "1" "k" "${value}" "2000" "${replaced}"`));
  ledger.line(line(`${SCRIPT} "GET" "k"`));
  ledger.notice("set", "k");
  expect(ledger.line(line(`${SCRIPT} "SET" "k" "${value}" "PX" "2000"`))).toMatchObject(events);
});

test.each([
  ["1", "key-raised"],
  ["500", "key-changed"],
])("a PEXPIRE of %s ms that the node reports as a delete ends with %s", (ttl, kind) => {
  const { ledger } = ledgerWithKey();
  ledger.notice("del", "k");

  expect(ledger.line(line(`${CLIENT} "PEXPIRE" "k" "${ttl}"`)).at(-1)).toMatchObject({ kind });
});
