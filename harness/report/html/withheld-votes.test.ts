import { expect, test } from "vitest";
import type { Vote } from "../../../src/internal.ts";
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import type { History } from "../../model/history/history.ts";
import { type Lock, setUp } from "../../modes/playground/controls.ts";
import { select } from "../../modes/playground/route.ts";
import { withheldVotes } from "./withheld-votes.ts";

const historyOf = (scenario: string, lock: Lock, variant?: string) =>
  simulate(setUp({ ...select(scenario, variant), lock }).experiment!.plan);

const labelsOf = (history: History) =>
  [...withheldVotes(history)].flatMap(([node, bars]) => bars.map(({ label }) => `${node} ${label}`));

test.each<[string, Lock, string, string[]]>([
  ["S07", "coordinator", "plain", ["C clock gained 2.0 s: this vote counts 1.0 s later"]],
  ["S44", "coordinator", "plain", ["C evicted keys: no vote for 1.0 s"]],
  ["S14", "redlock", "guarded", ["C may have lost keys: no vote for 1.0 s"]],
  ["S07", "redlock", "guarded-jump", []],
  ["S44", "redlock", "plain", []],
])("%s with %s, %s, has the reasons %j", (scenario, lock, variant, labels) => {
  expect(labelsOf(historyOf(scenario, lock, variant))).toEqual(labels);
});

const REFUSED = { node: "C", kind: "refused", reason: "quarantined", leftMs: 900, roundTripMs: 1 } as const;

test.each<[Vote, string]>([
  [REFUSED, "C may have lost keys: no vote for 900 ms"],
  [{ ...REFUSED, hasEvicted: true }, "C evicted keys: no vote for 900 ms"],
  [{ ...REFUSED, clockGainMs: 5000 }, "C clock gained 5.0 s: this vote would count 900 ms later"],
])("two calls that meet %j give one bar, although no key shows it", (vote, label) => {
  const { header, events } = historyOf("S07", "redlock");
  const refused = events.map((event) =>
    event.kind === "acquire-granted" ? { ...event, votes: [vote] } : event,
  );

  expect(labelsOf({ header, events: refused })).toEqual([label]);
});
