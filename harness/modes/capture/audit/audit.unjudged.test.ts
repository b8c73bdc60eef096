/** Commands after which the replay cannot follow a hold: RENAME, and those that the table of commands lacks. */
import { describe, expect, test } from "vitest";
import {
  A,
  audit,
  B,
  C,
  hold,
  QUIET_START,
  refusedRelease,
  release,
  sent,
  summary,
  take,
} from "../capture.fixture.ts";

/** A whole hold shows that the key is a lock. Then A takes it at 0 ms, for 1 s. */
const HELD = QUIET_START + hold(-500, B, "b0") + take(0, A, "a1");
const judged = (...parts: readonly string[]): readonly string[] => summary(audit([HELD, ...parts]));
const LATE_RELEASE = hold(1100, B, "b1") + refusedRelease(1500, A, "a1");

describe("a renamed key", () => {
  test.each(["RENAME lock old", "RENAME other lock", "RENAMENX lock old"])(
    "%s during a hold is inconclusive",
    (command) => {
      const result = audit([HELD, sent(10, C, command), refusedRelease(200, A, "a1")]);
      expect(summary(result)).toEqual(["inconclusive", "undecided renamed-key"]);
      expect(JSON.stringify(result)).not.toMatch(/evict/);
    },
  );

  test("is inconclusive in the first TTL of a capture too", () => {
    const result = audit([take(0, A, "a1"), sent(10, C, "RENAME lock old"), hold(100, B, "b1")]);
    expect(summary(result)).toEqual(["inconclusive", "undecided renamed-key"]);
  });

  test.each(["RENAMENX other lock", "RENAME lock lock"])("%s leaves a held key as it was", (command) => {
    expect(judged(sent(10, C, command), release(50, A, "a1"))).toEqual(["matched"]);
  });

  test("a RENAME after the expiry hides no late holder", () => {
    expect(judged(sent(1050, C, "RENAME lock old"), LATE_RELEASE)).toEqual(["violated", "harm late-holder"]);
  });
});

describe.each([
  ["BITFIELD lock GET u8 0", "undecided unknown-command"],
  ["RENAME lock old", "undecided renamed-key"],
])("after %s during a hold", (command, finding) => {
  const touch = sent(10, C, command);

  test.each([
    ["a script", LATE_RELEASE],
    ["a plain DEL", sent(1500, A, "DEL lock")],
  ])("the holder's release with %s still belongs to its acquire", (_how, ending) => {
    expect(judged(touch, ending)).toEqual(["inconclusive", finding]);
  });

  test.each([
    ["a script", refusedRelease(1500, C, "c9")],
    ["a plain DEL", sent(1500, C, "DEL lock")],
  ])("a stranger's release with %s is still unmatched", (_how, ending) => {
    expect(judged(touch, hold(1100, B, "b1"), ending)).toContain("warning unmatched-release");
  });
});
