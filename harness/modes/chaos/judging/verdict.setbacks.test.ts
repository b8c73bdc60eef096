/** The severities of the versions that a service writes again after a late write has set its store back. */
import { expect, test } from "vitest";
import { violationsOf } from "../../../verdict/violations.ts";
import { EVIDENCE_MAX } from "../../../verdict/checker.ts";
import { Service } from "../observations.fixture.ts";
import type { ReportedSection } from "../watching/service-log.ts";
import { evaluateChaos } from "./verdict.ts";

type Write = number | Partial<ReportedSection>;

const fieldsOf = (write: Write): Partial<ReportedSection> =>
  typeof write === "number" ? { wrote: BigInt(write) } : write;

/** W2 takes a correct turn for each write, one every 100 ms. */
function turns(service: Service, fromMs: number, writes: readonly Write[]): Service {
  for (const [turn, write] of writes.entries()) {
    const atMs = fromMs + turn * 100;
    service.by("W2").set(`v${atMs}`, atMs);
    service.work("W2", [atMs + 1, atMs + 49], fieldsOf(write)).release(`v${atMs}`, atMs + 50);
  }
  return service;
}

interface Story {
  /** What W2 writes before W1's section: one version at most. */
  readonly before?: readonly Write[];
  /** What W2 writes from 1110 ms on, when W1's key has expired. */
  readonly meanwhile?: readonly Write[];
  /** What W1 writes at the end of its section. */
  readonly late?: Write;
  /** What W2 writes after that. */
  readonly afterwards: readonly Write[];
  readonly isPaused?: boolean;
}

function setBack(story: Story): Service {
  const { before = [], meanwhile = [9, 10, 11], late = 9, afterwards, isPaused = true } = story;
  const leftMs = 1100 + meanwhile.length * 100;
  const service = turns(new Service(), 10, before).by("W1");
  service.set("old", 100).work("W1", [101, leftMs], fieldsOf(late));
  if (isPaused) service.pause("W1", 120, leftMs - 10);
  return turns(turns(service, 1110, meanwhile), leftMs + 10, afterwards);
}

/** The outcome under `--fail-on bug`, and the version and severity of each lost update. */
function resultOf(service: Service): string {
  const run = evaluateChaos(service.record("field"));
  const lost = violationsOf(run)
    .flatMap(({ evidence }) => evidence)
    .filter(({ code }) => code === "lost-update")
    .toSorted((left, right) => left.toMs - right.toMs)
    .map(({ sentence, severity }) => `${/version (\d+)/.exec(sentence)?.[1]}:${severity}`);
  return [run.outcome, ...lost].join(" ");
}

test.each<readonly [string, Story, string]>([
  [
    "the repeats after a paused holder's write lack a safeguard",
    { afterwards: [10, 11, 12] },
    "matched 9:safeguard 10:safeguard 11:safeguard",
  ],
  [
    "versions need not rise by one",
    { meanwhile: [10, 20, 30], late: 10, afterwards: [20, 30, 40] },
    "matched 10:safeguard 20:safeguard 30:safeguard",
  ],
  [
    "the repeats after a setback that is a bug are bugs",
    { afterwards: [10, 11], isPaused: false },
    "violated 9:bug 10:bug 11:bug",
  ],
  [
    "the repeats after a late write with a token are bugs",
    { late: { wrote: 9n, token: 1n }, afterwards: [10, 11] },
    "violated 9:bug 10:bug 11:bug",
  ],
  [
    "a repeat with a token is a bug, and so are the repeats that follow from it",
    { afterwards: [{ wrote: 10n, token: 5n }, 11] },
    "violated 9:safeguard 10:bug 11:bug",
  ],
  [
    "a repeat of a write with a token is a bug",
    { meanwhile: [9, 10, { wrote: 11n, token: 4n }], afterwards: [10, 11] },
    "violated 9:safeguard 10:safeguard 11:bug",
  ],
  [
    "one setback explains only one repeat of a version",
    { afterwards: [10, 10, 11] },
    "violated 9:safeguard 10:safeguard 10:bug 11:bug",
  ],
  [
    "a repeat of a version that is newer than the setback is a bug",
    { afterwards: [10, 11, 12, 12] },
    "violated 9:safeguard 10:safeguard 11:safeguard 12:bug",
  ],
  ["a repeat that skips a version is a bug", { afterwards: [11] }, "violated 9:safeguard 11:bug"],
  [
    "a repeat after the setback was overwritten is a bug",
    { afterwards: [12, 10, 11] },
    "violated 9:safeguard 10:bug 11:bug",
  ],
  [
    "a holder that only reports its write late sets nothing back",
    { late: 8, meanwhile: [9, 10], afterwards: [9, 10] },
    "violated 9:bug 10:bug",
  ],
  [
    "a store that goes back without a late write is a bug",
    { late: { wrote: null }, afterwards: [9, 10, 11] },
    "violated 9:bug 10:bug 11:bug",
  ],
  [
    "an overlap does not excuse a repeat by a section that began after it",
    { late: { wrote: null }, meanwhile: [9], afterwards: [9, 10] },
    "violated 9:bug",
  ],
  [
    "an overlap does not excuse a repeat of a version from before it",
    { before: [8], late: { wrote: null }, meanwhile: [{ wrote: null }], afterwards: [8, 9] },
    "violated 8:bug",
  ],
  [
    "a paused holder's repeat of its second rival's version lacks a safeguard",
    { meanwhile: [{ wrote: null }, 9], afterwards: [10] },
    "matched 9:safeguard",
  ],
])("%s", (_name, story, expected) => {
  expect(resultOf(setBack(story))).toBe(expected);
});

test("a setback explains no repeat on another resource", () => {
  const service = setBack({ afterwards: [] }).on("lock:mail", "mail");
  turns(turns(service, 1220, [10]), 1420, [10]);
  expect(resultOf(service)).toBe("violated 9:safeguard 10:bug");
});

test("a late write may land after that of a rival whose leave line comes later", () => {
  const service = setBack({ afterwards: [] }).by("W3").set("rival", 1370);
  service.work("W3", [1371, 1402], { wrote: 12n }).release("rival", 1403);
  expect(resultOf(turns(service, 1410, [10, 11, 12]))).toBe(
    "matched 9:safeguard 10:safeguard 11:safeguard 12:safeguard",
  );
});

test("a rival that read before the late write and leaves after it lacks a safeguard", () => {
  const service = setBack({ meanwhile: [{ wrote: null }], afterwards: [] })
    .by("W3")
    .set("rival", 1170);
  service.work("W3", [1171, 1220], { wrote: 9n }).release("rival", 1221);
  expect(resultOf(service)).toBe("matched 9:safeguard");
});

test("a verdict that is full of explained repeats still shows a later bug", () => {
  const versions = Array.from({ length: EVIDENCE_MAX + 1 }, (_, index) => 9 + index);
  const service = new Service().set("old", 100).pause("W1", 120, 11_290);
  turns(service.work("W1", [101, 11_300], { wrote: 9n }), 1110, versions);
  turns(service, 30_000, [...versions.slice(1), 500, 500]);
  expect(resultOf(service)).toMatch(/^violated (\d+:safeguard )+500:bug$/);
});
