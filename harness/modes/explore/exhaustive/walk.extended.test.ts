import { describe, expect, test } from "vitest";
import { simulate } from "../../../execution/simulation/engine/simulated-run.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { checkHistory } from "../check-schedule.ts";
import type { Bound } from "./bound.ts";
import { planOf } from "./small-world.ts";
import { boundariesOf, startsOf, walkFrom } from "./walk.ts";

const NOTHING = { faults: [], messageFaults: [] };
const BOUND: Bound = {
  nodeCount: 3,
  faultsMax: 0,
  lateOrLostMax: 0,
  everyOrder: false,
  allow: [],
  strategy: "redlock",
};

/** Every set of at most two messages that are late or lost, whether the messages are ever sent or not. */
function naiveFates(messageCount: number, lateOrLostMax: number): readonly string[] {
  const fates = ["late", "lost"] as const;
  const singles = Array.from({ length: messageCount }, (_, message) =>
    fates.map((fate) => ({ message, fate })),
  ).flat();
  const pairs = singles.flatMap((one) =>
    singles.filter(({ message }) => message > one.message).map((two) => [one, two]),
  );
  const sets = [[], ...singles.map((one) => [one]), ...(lateOrLostMax > 1 ? pairs : [])];
  return sets.map((set) => JSON.stringify(set));
}

describe("walkFrom", () => {
  test.each([1, 2])(
    "with %d delayed messages visits each schedule of a naive enumeration once",
    (lateOrLostMax) => {
      const bound = { ...BOUND, lateOrLostMax };
      const [start] = startsOf(bound);
      const walked = [...walkFrom(start!, bound)].map(({ plan }) => JSON.stringify(plan.messages?.unprompt));
      const counts = new Map<string, number>();
      const sent = (messageFaults: string): number => {
        const plan = planOf({ start: start!, faults: [], messageFaults: JSON.parse(messageFaults) }, bound);
        const count = counts.get(messageFaults) ?? simulate(plan).messageCount;
        counts.set(messageFaults, count);
        return count;
      };
      const possible = naiveFates(60, lateOrLostMax).filter((messageFaults) => {
        const named: readonly { message: number }[] = JSON.parse(messageFaults);
        return named.every(({ message }, place) => message < sent(JSON.stringify(named.slice(0, place))));
      });

      expect(new Set(walked).size).toBe(walked.length);
      expect(walked.toSorted()).toEqual([...possible].toSorted());
    },
  );

  test("either worker can win, depending on the order", () => {
    const winnersOf = (bound: Bound): ReadonlySet<string> => {
      const [together] = startsOf(bound);
      const walked = [...walkFrom(together!, bound)].map(({ history }) =>
        eventsOf(history, "acquire-granted").map(({ worker }) => worker),
      );
      return new Set(walked.map((winners) => winners.join()));
    };

    expect(winnersOf(BOUND)).toEqual(new Set(["W1"]));
    expect(winnersOf({ ...BOUND, everyOrder: true })).toEqual(new Set(["W1", "W2"]));
  });

  test("finds nothing unsafe within the assumptions, and a violation with a suspended machine", () => {
    const isFound = (bound: Bound, starts: number): boolean =>
      startsOf(bound)
        .slice(0, starts)
        .some((start) => {
          for (const { plan, history } of walkFrom(start, bound))
            if (checkHistory(history, plan).finding) return true;
          return false;
        });

    expect(isFound({ ...BOUND, faultsMax: 1 }, 3)).toBe(false);
    expect(isFound({ ...BOUND, faultsMax: 1, allow: ["suspend"] }, Infinity)).toBe(true);
  });
});

describe("startsOf", () => {
  test("includes every instant at which the first worker or a node acts, with few duplicates", () => {
    const { events } = simulate(planOf({ start: { kind: "at", atMs: 0 }, ...NOTHING }, BOUND));
    const startTimes = startsOf(BOUND).map((start) => {
      const run = simulate(planOf({ start, ...NOTHING }, BOUND));
      return eventsOf(run, "worker-started").find(({ worker }) => worker === "W2")?.atMs;
    });
    const alone = events.filter((event) => "worker" in event && event.worker === "W1");

    expect(new Set(startTimes)).toEqual(new Set([0, 1, 2, 22, 23, 24, 26.375, 28.25, 29.25, 30.25]));
    expect(startTimes.length).toBeLessThan(alone.length);
  });
});

describe("boundariesOf", () => {
  test("every boundary is reached when the plan is rerun with a fault there", () => {
    const [start] = startsOf(BOUND);
    const { events } = simulate(planOf({ start: start!, faults: [], messageFaults: [] }, BOUND));
    const boundaries = boundariesOf(events);

    expect(boundaries.length).toBeGreaterThan(20);
    for (const { when, after } of boundaries) {
      const faults = [{ id: "f1", when, fault: { kind: "flush-scripts", node: "A" } as const }];
      const again = simulate(planOf({ start: start!, faults, messageFaults: [] }, BOUND)).events;
      const applied = again.findIndex(({ kind }) => kind === "fault-applied");
      expect(again[applied - 1]?.seq, JSON.stringify(when)).toBe(after.seq);
    }
  });
});
