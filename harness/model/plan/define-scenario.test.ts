import { describe, expect, test } from "vitest";
import { errorMentioning, type Fact } from "../../../src/message-facts.fixture.ts";
import { defineScenario } from "./define-scenario.ts";
import type { Scenario } from "./scenario.ts";

const scenario: Scenario = {
  id: "my-story",
  title: "My story",
  summary: "What happens.",
  aliases: [{ name: "an-alias", source: "A paper" }],
  settings: { ttlMs: 500 },
  story: () => {
    throw new Error("the timeline is built later");
  },
  variants: [{ name: "plain", summary: "The unchanged scenario.", expect: { stale: "invalid" } }],
};
/** Untyped input, as a user's JavaScript may pass it. */
const define = (change: object): Scenario => defineScenario({ ...scenario, ...change });
const variant = (change: object): object => ({ variants: [{ ...scenario.variants[0], ...change }] });

describe("defineScenario", () => {
  test("returns the scenario unchanged without building its timeline", () => {
    expect(defineScenario(scenario)).toBe(scenario);
  });

  test.each<[object, Fact[]]>([
    [{ id: "" }, ["id", "letters, digits", "dashes"]],
    [{ id: "../x" }, ["id", "letters, digits", "dashes"]],
    [{ title: "" }, ["my-story", "title", "at least 1", '""']],
    [{ story: 3 }, ["my-story", "story", "function"]],
    [{ variants: [] }, ["my-story", "variants", "at least one"]],
    [variant({ name: "Not Kebab" }), ["my-story", "variants.0.name", "lower-case"]],
    [
      variant({ expect: { stal: "valid" } }),
      [
        "my-story",
        "variants.0.expect.stal",
        "declared, actual, danger, stale, tokens, hygiene, settling, recovery, progress, vacuity",
      ],
    ],
    [
      variant({ expect: { stale: "broken" } }),
      ["my-story", "variants.0.expect.stale", "valid, invalid, any", '"broken"'],
    ],
    [
      variant({ settings: { nodeCount: 12 } }),
      ["my-story", "variants.0.settings.nodeCount", "at most 9", 12],
    ],
    [{ settings: { ttl: 1 } }, ["my-story", "settings", "no field", "ttl"]],
    [{ settings: { nodes: 3 } }, ["my-story", "settings", "no field called nodes", "nodeCount"]],
    [{ nodes: 3 }, ["my-story", "no field called nodes", "settings"]],
    [{ variants: [scenario.variants[0], scenario.variants[0]] }, ["my-story", "two variants", "plain"]],
  ])("%j gives a one-sentence error", (change, expected) => {
    expect(() => define(change)).toThrow(errorMentioning("UsageError", ...expected));
  });

  test("a value that is not a scenario gives a one-sentence error", () => {
    expect(() => defineScenario(undefined as unknown as Scenario)).toThrow(
      expect.objectContaining({
        name: "UsageError",
        message: expect.stringMatching(/scenario.*missing.*an object/),
      }),
    );
  });
});
