import { describe, expect, test } from "vitest";
import { abandonedLabels, isLabKey, keyPrefixOf, proxyPrefixOf, runLabel } from "./lab-label.ts";

const HOUR_MS = 3_600_000;
const NOW_MS = Date.UTC(2026, 0, 2);
const old = runLabel(NOW_MS - HOUR_MS - 1, "00c0ffee");
const recent = runLabel(NOW_MS - HOUR_MS, "0badcafe");

describe("abandonedLabels", () => {
  test("finds each finished run once, by its keys or proxies", () => {
    const keys = [
      `${keyPrefixOf(old)}orders`,
      `${keyPrefixOf(old)}redlock:guard`,
      `${keyPrefixOf(recent)}orders`,
    ];
    const proxies = [`${proxyPrefixOf(old)}w1-a`, `${proxyPrefixOf(recent)}w1-a`];

    expect(abandonedLabels({ keys, proxies: [] }, NOW_MS)).toEqual([old]);
    expect(abandonedLabels({ keys: [], proxies }, NOW_MS)).toEqual([old]);
    expect(abandonedLabels({ keys, proxies }, NOW_MS)).toEqual([old]);
  });

  test("ignores names that only resemble the lab's", () => {
    const keys = [
      "redlock-lab:notify-keyspace-events",
      "orders",
      "my-redlock-lab:orders",
      "redlock-lab:today-1:orders",
    ];
    const proxies = ["redlock-lab-of-mine", "redis-a"];

    expect(abandonedLabels({ keys, proxies }, Infinity)).toEqual([]);
  });
});

describe("isLabKey", () => {
  test("recognises the keys of every run", () => {
    expect(isLabKey(`${keyPrefixOf(old)}orders`)).toBe(true);
    expect(isLabKey(`mutex:${keyPrefixOf(old)}orders`)).toBe(true);
    expect(isLabKey("redlock:guard")).toBe(false);
    expect(isLabKey("my-redlock-lab:orders")).toBe(false);
  });
});
