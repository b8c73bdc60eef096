// In each variant, W2 cannot see the gain, so two clients hold the lock. Only fencing protects the data.
//   npx --no-install redlock-lab run ./examples/clock-gains/unseen.mjs
import { at, defineScenario } from "redlock-lab";
import { afterGrant, contest, jump, NEW_CLIENT, SETTINGS, SPLIT } from "./contest.mjs";

const TWO_HOLDERS = { declared: "invalid", danger: "invalid", actual: "any", stale: "any" };

/** Each of W2's readings of A's clock is uncertain by 800 ms. */
const distant = {
  id: "distant",
  when: at(0),
  fault: { kind: "slow-link", workers: ["W2"], nodes: ["A"], direction: "request", latencyMs: 800 },
};

/** W1 would otherwise see the gain within 750 ms, and record it for W2. */
const unwatched = (node) => ({
  id: "unwatched",
  when: afterGrant(),
  fault: { kind: "cut-link", workers: ["W1"], nodes: [node], how: "lose" },
});

function variant(name, summary, story, settings = {}) {
  return { name, summary, story, settings, strategy: "coordinator", expect: TWO_HOLDERS };
}

export const scenario = defineScenario({
  id: "unseen",
  title: "Clock gains that the coordinator cannot see",
  summary: "A server's clock expires W1's key early, and W2 has no reading that proves it.",
  settings: SETTINGS,
  story: contest([]),
  variants: [
    variant(
      "one-master",
      "W2 starts after the only master has jumped.",
      contest([jump("A", 20_000)], NEW_CLIENT),
      { nodeCount: 1 },
    ),
    variant(
      "most-jump",
      "W2 starts after A, B and C have jumped together.",
      contest(
        [..."ABC"].map((node) => jump(node, 20_000)),
        NEW_CLIENT,
      ),
    ),
    variant(
      "set-right",
      "C was slow, and W2 starts after it was set right.",
      contest([...SPLIT, jump("C", -20_000, at(0)), unwatched("C"), jump("C", 20_000)], NEW_CLIENT),
    ),
    variant(
      "slow-link",
      "The only master jumps by less than W2's round trip.",
      contest([distant, unwatched("A"), jump("A", 750, afterGrant(3500))], NEW_CLIENT),
      { nodeCount: 1 },
    ),
  ],
});
