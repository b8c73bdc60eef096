import { describe, expect, test } from "vitest";
import { carriesLabel } from "./cleanup.ts";
import { applyMessage, asSupervisorMessage, NOTHING_SUPERVISED, startTimeFromStat } from "./supervised.ts";

describe("applyMessage", () => {
  test("an entry that was added and removed is not supervised", () => {
    const messages = [
      { kind: "process", pid: 7, startTime: "1" },
      { kind: "process", pid: 8, startTime: "2" },
      { kind: "run", label: "r1" },
      { kind: "folder", path: "/f" },
      { kind: "process-ended", pid: 7 },
      { kind: "run-ended", label: "r1" },
      { kind: "folder-removed", path: "/f" },
      { kind: "cleanup", id: "e1", module: "/m.js", data: 1 },
      { kind: "cleanup", id: "e2", module: "/m.js", data: { label: "r2" } },
      { kind: "cleanup-done", id: "e1" },
    ] as const;
    expect(messages.reduce(applyMessage, NOTHING_SUPERVISED)).toEqual({
      ...NOTHING_SUPERVISED,
      processes: new Map([[8, "2"]]),
      cleanups: new Map([["e2", { module: "/m.js", data: { label: "r2" } }]]),
    });
  });

  test("a reused pid refers to the later process", () => {
    const first = applyMessage(NOTHING_SUPERVISED, { kind: "process", pid: 7, startTime: "1" });
    const second = applyMessage(first, { kind: "process", pid: 7, startTime: "2" });
    expect(second.processes).toEqual(new Map([[7, "2"]]));
  });
});

describe("asSupervisorMessage", () => {
  test.each([
    ...[null, 1, {}, { kind: "process", pid: "7" }, { kind: "folder" }, { kind: "reboot" }],
    ...[{ kind: "cleanup", id: "e1" }, { kind: "cleanup-done" }],
  ])("rejects %j", (message) => {
    expect(asSupervisorMessage(message)).toBeUndefined();
  });
});

describe("startTimeFromStat", () => {
  const stat = (name: string, state: string) =>
    `42 (${name}) ${state} ${Array.from({ length: 18 }, () => "0").join(" ")} 98765 0`;

  test("is the 22nd field, whatever the process name contains", () => {
    expect(startTimeFromStat(stat("a) R (b", "T"))).toBe("98765");
  });

  test("is undefined for a zombie", () => {
    expect(startTimeFromStat(stat("node", "Z"))).toBeUndefined();
  });
});

describe("carriesLabel", () => {
  test("compares the whole label", () => {
    const labels = new Set(["run-1"]);
    expect(carriesLabel("A=1\0REDLOCK_LAB_RUN=run-1\0", labels)).toBe(true);
    expect(carriesLabel("REDLOCK_LAB_RUN=run-10\0", labels)).toBe(false);
    expect(carriesLabel("OLD_REDLOCK_LAB_RUN=run-1\0", labels)).toBe(false);
  });
});
