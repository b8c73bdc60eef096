import { expect, test } from "vitest";
import { notableVerdicts, summariseVariants } from "../report/variants.ts";
import { headlineOf } from "./headline.ts";
import { checkerResults, invalid, runResult, s01Result } from "./run-result.fixture.ts";

const fenced = s01Result({ fenced: true });
const unknown = { kind: "unknown", reason: "no events" } as const;

test.each([
  ["an accepted stale write", "broken", s01Result({ fenced: false })],
  ["a rejected stale write", "contained", fenced],
  [
    "an unexpected violation despite fencing",
    "broken",
    { ...fenced, checkers: checkerResults({ actual: invalid("x") }) },
  ],
  ["a clean run", "held", runResult()],
  ["an inconclusive run", "unknown", runResult({ outcome: "inconclusive" })],
  [
    "unchecked exclusion",
    "unknown",
    runResult({ checkers: checkerResults({ declared: unknown }, { declared: "any" }) }),
  ],
])("%s is %s", (_name, status, run) => {
  expect(headlineOf(run).status).toBe(status);
});

test("the rejected write of the latest holder is stale only if its token says so", () => {
  const grant = fenced.events.findLast((event) => event.kind === "acquire-granted")!;
  const textWith = (hasToken: boolean) => {
    const events = fenced.events.map((event) => {
      if (event.kind !== "write-judged") return event;
      const { fencingToken: _token, ...stamped } = event;
      return { ...(hasToken ? event : stamped), accepted: event.hold !== grant.hold };
    });
    return headlineOf({ ...fenced, events }).text;
  };

  expect(textWith(true)).toMatch(/^Stale write rejected/);
  expect(textWith(false)).toMatch(/^Latest holder's write rejected/);
});

test("expected, allowed and unexpected violations read differently", () => {
  const texts = (["valid", "invalid", "any"] as const).map((declared) =>
    notableVerdicts(runResult({ checkers: checkerResults({ declared: invalid("x") }, { declared }) })).join(),
  );

  expect(new Set(texts).size).toBe(3);
});

test.each(["violated", "non-deterministic", "not-reproduced"] as const)(
  "one %s repetition decides its variant",
  (outcome) => {
    expect(summariseVariants([runResult(), fenced, runResult({ outcome }), runResult()])).toMatchObject([
      { run: { scenario: "S16", outcome }, matched: 2, total: 3 },
      { run: { scenario: "S01", outcome: "matched" }, matched: 1, total: 1 },
    ]);
  },
);
