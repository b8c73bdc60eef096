/** A Sentinel's id is also its own address. The address "name" leads to any of them. */
import { expect, test } from "vitest";
import { type GroupAnswer, SentinelGroup } from "./sentinel-group.ts";

/**
 * In `{ name: "abC" }`, the address "name" leads to Sentinel a, which knows b and c. A capital letter is a peer that no
 * longer greets it.
 */
type Reachable = Readonly<Record<string, string>>;

function answerOf(address: string, known: string, askedAtMs: number): GroupAnswer {
  const [id, ...others] = known.split("");
  const peers = others.map((letter) => {
    const peer = letter.toLowerCase();
    return { id: peer, address: peer, silentMs: letter === peer ? 0 : 60_000 };
  });
  return { address, askedAtMs, id, peers };
}

/** A client lives through these stages, and polls three times in each. */
function after(stages: readonly Reachable[], listed = ["name"]) {
  const group = new SentinelGroup(listed);
  let nowMs = 0;
  for (const reachable of stages.flatMap((stage) => [stage, stage, stage])) {
    nowMs += 2000;
    const { addresses } = group;
    for (const address of addresses.filter((one) => one in reachable))
      group.noteAnswer(answerOf(address, reachable[address]!, nowMs));
    group.notePoll(addresses, nowMs);
  }
  return { group, isConfirmed: group.confirmedAtMs(group.recentAnswers(nowMs)) === nowMs };
}

const THREE = { name: "abc", a: "abc", b: "bac", c: "cab" };
const FIVE = { name: "abcde", b: "bacde", c: "cabde", d: "dabce", e: "eabcd" };
const PAIR = { name: "ab", b: "ba" };
const FOUR = { name: "abcd", b: "bacd", c: "cabd", d: "dabc" };
const SIX = { name: "abcxyz", b: "bacxyz", c: "cabxyz", x: "xabcyz", y: "yabcxz", z: "zabcxy" };
const AFTER_OVERLAP = { name: "xABCyZw", y: "yABCxZw", w: "wxy" };

test.each<[string, ...Reachable[]]>([
  ["a lone Sentinel", { name: "a" }],
  ["both of two", PAIR],
  ["three of four", FOUR, { name: "abcD", b: "bacD", c: "cabD" }],
  ["one of two behind NAT that hears the other", { name: "ab" }],
  ["two of three, after the name has fallen silent", THREE, { b: "bAc", c: "cAb" }],
  ["two of three that remember many dead peers", THREE, { name: "abCDEFG", b: "baCDEFG" }],
  ["three that remember many dead peers, to a new client", { name: "abCDEFGh", b: "baCDEFGh", h: "hab" }],
  ["three new ones", THREE, { name: "xyz", y: "yxz", z: "zxy" }],
  ["two of three, one of them reset", THREE, { name: "a", b: "baC" }],
  ["two of five, after a scale-down to three and a reset", FIVE, THREE, { name: "abC", b: "baC" }],
  ["three after a rollout that overlapped and a replacement", THREE, SIX, AFTER_OVERLAP],
  ["the same three after a reset", THREE, SIX, { name: "xyw", y: "yxw", w: "wxy" }],
  [
    "two of five and a new one, which is also how a scale-down looks",
    FIVE,
    { name: "abCDEx", b: "baCDEx", x: "xab" },
  ],
  ["one behind NAT that hears another", { name: "abC" }],
])("a master is confirmed by %s", (_who, ...stages) => {
  expect(after(stages).isConfirmed).toBe(true);
});

test.each<[string, ...Reachable[]]>([
  ["one of two", PAIR, { name: "ab" }],
  ["one of two, to a new client", { name: "aB" }],
  ["one of two that was reset", PAIR, { name: "a" }],
  ["two of four", FOUR, { name: "abCD", b: "baCD" }],
  ["two of four, to a new client", { name: "abCD", b: "baCD" }],
  ["one of three, although it still hears the others", THREE, { name: "abc" }],
  ["one of three, to a new client", { name: "aBC" }],
  ["one of three under two addresses", THREE, { name: "bAC", b: "bAC" }],
  ["one of three that was reset", THREE, { name: "a" }],
  ["one new Sentinel", THREE, { name: "x" }],
  ["one of three, and a new one beside it", THREE, { name: "aBCx", x: "xa" }],
  ["one of three and a new one, to a new client", { name: "xa", a: "aBCx" }],
  ["two of five, after a scale-up from three", THREE, FIVE, { name: "abCDE", b: "baCDE" }],
  [
    "two of five, after one was replaced while another was down",
    FIVE,
    { name: "abcDEx", b: "bacDEx", c: "cabDEx", x: "xabc" },
    { name: "abCDEX", b: "baCDEX" },
  ],
  [
    "two of five, after a scale-up by two that the client cannot reach",
    THREE,
    { name: "abcde", b: "bacde", c: "cabde" },
    { name: "abCDE", b: "baCDE" },
  ],
  ["two of five, one of them reset", FIVE, { name: "ab", b: "baCDE" }],
  ["two of five, one of them reset, to a new client", { name: "ab", b: "baCDE" }],
  ["one of three, and a stranger at a dead peer's address", THREE, { name: "aBC", b: "xyz" }],
])("a master is not confirmed by %s", (_who, ...stages) => {
  expect(after(stages).isConfirmed).toBe(false);
});

test("one of two does not confirm the master to a client that lists both", () => {
  expect(after([{ a: "aB" }], ["a", "b"]).isConfirmed).toBe(false);
});

test("a peer behind NAT confirms the master only as of its last greeting", () => {
  const { group } = after([{ name: "abc" }]);
  const peers = [4000, 3000].map((silentMs, at) => ({ id: "bc"[at]!, address: "bc"[at]!, silentMs }));
  const answer = { address: "name", id: "a", askedAtMs: 10_000, peers };
  group.noteAnswer(answer);

  expect(group.confirmedAtMs([answer])).toBe(7000);
});

test.each([
  [true, "no Sentinel has answered", {}],
  [true, "a missing Sentinel is alive", { name: "abC" }],
  [false, "all missing Sentinels are down", { name: "aBC" }],
  [false, "a majority has answered", { name: "abc", b: "bac" }],
])("waiting for more answers is %s if %s", (expected, _what, reachable) => {
  expect(after([reachable]).group.needsMoreAnswers(6000)).toBe(expected);
});

test("a new client that lists all three does not take one's word for the others", () => {
  expect(after([{ a: "abc" }], ["a", "b", "c"]).isConfirmed).toBe(false);
});

test("a new Sentinel behind the second of two names does not complete a majority", () => {
  const stages = [
    { ...THREE, other: "bac" },
    { name: "aBCx", other: "xa" },
  ];

  expect(after(stages, ["name", "other"]).isConfirmed).toBe(false);
});

test("a list with mostly dead addresses does not decide the group's size", () => {
  expect(after([THREE], ["a", "u", "v", "w", "x", "y", "z"])).toMatchObject({
    isConfirmed: true,
    group: { size: 3 },
  });
});

test("an address is dropped when most of the group answers and none of those knows it", () => {
  expect(after([THREE, { name: "a" }]).group.addresses).toEqual(["name", "b", "c"]);
  expect(after([THREE, { name: "abx", b: "bax", x: "xab" }]).group.addresses).toEqual(["name", "b", "x"]);
});
