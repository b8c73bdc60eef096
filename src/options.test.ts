import { describe, expect, test } from "vitest";
import { facts, mentioning } from "./message-facts.fixture.ts";
import { targetFrom } from "./arguments.ts";
import { fakeNodes } from "./fake-node.fixture.ts";
import {
  type AcquireOptions,
  assertAcquireOptions,
  assertTtl,
  type RedlockOptions,
  rulesFrom,
} from "./options.ts";

describe("rulesFrom", () => {
  test.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
  ])("%i nodes need %i votes by default", (count, quorum) => {
    expect(rulesFrom(fakeNodes(count), {}).quorum).toBe(quorum);
  });

  test.each([
    [{ quorum: 2 }, mentioning("quorum", 3, 5, "not 2")],
    [{ quorum: 6 }, mentioning("quorum", 3, 5, "not 6")],
    [{ quorum: 3.5 }, mentioning("quorum", "whole number", "not 3.5")],
    [{ nodeTimeoutMs: 0 }, mentioning("nodeTimeoutMs", "above 0", "1e12", "not 0")],
    [{ nodeTimeoutMs: Number.NaN }, mentioning("nodeTimeoutMs", "number", "NaN")],
    [{ driftFactor: -0.1 }, mentioning("driftFactor", 0, 0.5, "not -0.1")],
    [{ driftFactor: 1 }, mentioning("driftFactor", 0, 0.5, "not 1")],
    [{ retryBaseMs: 100, retryCapMs: 50 }, mentioning("retryCapMs", 100, "1e12", "not 50")],
    [
      { startUpProbe: true as unknown as "off" },
      mentioning("startUpProbe", '"first-use"', '"off"', "boolean"),
    ],
    [{ longestDelayMs: -1 }, mentioning("longestDelayMs", 0, "1e12", "not -1")],
  ])("%o is misuse in one sentence", (options, message) => {
    expect(() => rulesFrom(fakeNodes(), options)).toThrow(
      expect.objectContaining({ code: "misuse", message }),
    );
  });

  test("an empty node list and duplicate node names are misuse", () => {
    expect(() => rulesFrom([], {})).toThrow("at least one node");
    expect(() => rulesFrom([...fakeNodes(1), ...fakeNodes(1)], {})).toThrow("same name");
  });

  test("an option that is given as undefined takes its default", () => {
    const options = JSON.parse("{}") as Record<string, never>;
    expect(
      rulesFrom(fakeNodes(), { ...options, driftFactor: undefined as unknown as number }).driftFactor,
    ).toBe(0.01);
  });
});

describe("assertTtl", () => {
  test.each([0, -1, 1.5, Number.NaN, Infinity, 1e13, "1000", undefined])("%s is not a valid TTL", (ttlMs) => {
    expect(() => {
      assertTtl(ttlMs, { driftFactor: 0.01 });
    }).toThrow("ttlMs must be a whole number");
  });

  test("refuses a TTL that does not exceed the drift allowance", () => {
    expect(() => {
      assertTtl(3, { driftFactor: 0.01 });
    }).toThrow(facts("no validity", "drift", "3 ms"));
    expect(() => {
      assertTtl(4, { driftFactor: 0.01 });
    }).not.toThrow();
  });
});

describe("the restart guard", () => {
  test("is on by default: the sorted names of the nodes, and 30 seconds", () => {
    const { guard, firstUse } = rulesFrom(fakeNodes(3).reverse(), {});
    expect(guard).toEqual({ membership: '["A","B","C"]', longestLifetimeMs: 30_000 });
    expect(firstUse).toBe("wait");
  });

  test('can be "off", and accepts options', () => {
    expect(rulesFrom(fakeNodes(), { restartGuard: "off" }).guard).toBeUndefined();
    const restartGuard = { maxTtlMs: 5000, firstUse: "trust" } as const;
    expect(rulesFrom(fakeNodes(), { restartGuard })).toMatchObject({
      guard: { longestLifetimeMs: 5000 },
      firstUse: "trust",
    });
  });

  test.each([
    [true, 'restartGuard must be {maxTtlMs, firstUse} or "off", not the boolean true'],
    [null, "restartGuard must be"],
    [{ maxTtlMs: 0 }, "restartGuard.maxTtlMs must be a whole number of milliseconds"],
    [{ maxTtlMs: 1.5 }, "restartGuard.maxTtlMs must be"],
    [{ maxTtlMs: null }, "restartGuard.maxTtlMs must be"],
    [{ longestLifetimeMs: 500 }, "rename it to maxTtlMs"],
    [{ maxTtlMs: 500, longestLifetimeMs: 500 }, "rename it to maxTtlMs"],
    [{ firstUse: "always" }, 'restartGuard.firstUse must be "wait" or "trust", not the string "always"'],
  ])("%o is misuse", (restartGuard, message) => {
    expect(() => rulesFrom(fakeNodes(), { restartGuard } as unknown as RedlockOptions)).toThrow(message);
  });

  test("a TTL above the maximum TTL is misuse that names the option", () => {
    const rules = rulesFrom(fakeNodes(), {});
    expect(() => {
      assertTtl(30_000, rules);
    }).not.toThrow();
    expect(() => {
      assertTtl(30_001, rules);
    }).toThrow("raise restartGuard.maxTtlMs in all clients");
  });

  test.each(["redlock:guard", "redlock:quarantine"])("its key %s is not a valid resource", (key) => {
    expect(() => {
      targetFrom(key);
    }).toThrow("belongs to the restart guard");
  });
});

describe("targetFrom", () => {
  test("a string is one resource and not a list of letters", () => {
    expect(targetFrom("orders")).toEqual({ resource: "orders" });
  });

  test("several resources are sorted and deduplicated", () => {
    expect(targetFrom(["b", "a", "b", "c"])).toEqual({ resource: "a", others: ["b", "c"] });
    expect(targetFrom(["a", "a"])).toEqual({ resource: "a" });
  });

  test.each(["", undefined, 7, ["orders", ""], [["orders"]], {}])("%o names no resource", (resources) => {
    expect(() => targetFrom(resources)).toThrow("a resource is a non-empty string");
  });

  test.each([0, 1001])("a list of %i resources is misuse", (count) => {
    const names = Array.from({ length: count }, (_, index) => String(index));
    expect(() => targetFrom(names)).toThrow("a lock must cover 1 to 1000 resources");
  });
});

describe("assertAcquireOptions", () => {
  test.each([
    [{ waitMs: -1 }, "waitMs must be"],
    [{ waitMs: Infinity }, "waitMs must be"],
    [{ fencing: {} }, "fencing must be true, false or a token source"],
    [{ fencing: null }, "fencing must be true, false or a token source"],
  ])("%o is misuse", (options, message) => {
    expect(() => {
      assertAcquireOptions(options as AcquireOptions);
    }).toThrow(message);
  });
});
