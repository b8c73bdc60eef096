import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ServerSet } from "../infra/server-set.ts";
import { addressesInVariables } from "../infra/variable-servers.ts";
import { labVariables, redirectedVariables, withGiven } from "./lab-variables.ts";

const dataUrl = "redis://127.0.0.1:20000";
const redirected = (value: string, allowed: readonly string[] = []) =>
  redirectedVariables({ X: value }, { dataUrl, permitted: new ServerSet(allowed) })["X"];

test.each([
  ["rediss://app:se,cret@cache:6380/2?ssl_cert_reqs=none", `${dataUrl}/2`],
  ["valkey://cache", dataUrl],
  ["REDIS://cache", dataUrl],
  ["redis+socket:///run/redis.sock", dataUrl],
  ["redis://a:1,b:2", dataUrl],
  ["redis://a:1, redis://mine:6379,redis://b", `${dataUrl}, redis://mine:6379,${dataUrl}`],
  ["redis://app:secret@MINE/3", undefined],
  ["redis://localhost:7000", undefined],
  ["redis://localhost:7001", dataUrl],
  ["postgres://db/redis", undefined],
  ["--broker redis://cache", `--broker ${dataUrl}`],
])("%s becomes %s", (value, expected) => {
  expect(redirected(value, ["mine:6379", "127.0.0.1:7000"])).toBe(expected);
});

test("no Redis URL survives, unless the user passes its address", async () => {
  const url = fc
    .tuple(fc.constantFrom("redis", "rediss"), fc.string(), fc.domain(), fc.integer({ min: 1, max: 65_535 }))
    .map(([scheme, password, host, port]) => `${scheme}://:${encodeURIComponent(password)}@${host}:${port}`);
  await fc.assert(
    fc.property(fc.array(url, { minLength: 1 }), (urls) => {
      const value = urls.join();
      expect(redirected(value)).toBe(urls.map(() => dataUrl).join());
      expect(redirected(value, addressesInVariables({ X: value }))).toBeUndefined();
    }),
  );
});

test.each([
  [{ A: "cache:6380,b:1" }, "b:1"],
  [{ A: "postgres://app:secret@db:5432/shop" }, "db:5432"],
  [{ CACHE_HOST: "cache", CACHE_PORT: "7000" }, "cache:7000"],
])("%j names %s", (variables, address) => {
  expect(addressesInVariables(variables)).toContain(address);
});

test.each([{ DB_HOST: "localhost" }, { A: "amqp://localhost" }, { A: "postgres://localhost/shop" }])(
  "%j does not allow the usual Redis of a developer",
  (variables) => {
    expect(new ServerSet(addressesInVariables(variables)).has("127.0.0.1:6379")).toBe(false);
  },
);

test("the URL of a Unix socket is redirected, unless it is allowed or is Docker's", () => {
  const inherited = {
    QUEUE_URL: "unix:///a.sock?db=1",
    MY_URL: "unix:///b.sock",
    DOCKER_HOST: "unix:///c.sock",
  };

  expect(redirectedVariables(inherited, { dataUrl, permitted: new ServerSet(["/b.sock"]) })).toEqual({
    QUEUE_URL: dataUrl,
  });
});

test.each([
  [{ REDIS_HOST: "127.0.0.1", REDIS_PORT: "7" }, true],
  [{ REDIS_HOST: "127.0.0.1", REDIS_PORT: "8" }, false],
])("with %j, a service gets the lab's login: %s", (given, isLabs) => {
  const lab = labVariables({ urls: ["redis://:secret@127.0.0.1:7"], dataUrl, upstashUrl: "" });

  expect("REDIS_PASSWORD" in withGiven(lab, given)).toBe(isLabs);
});

test("the login is that of the first node, and unset if it has none", () => {
  const of = (url: string) => labVariables({ urls: [url], dataUrl, upstashUrl: "" });

  expect(of("redis://app:a%20b@[::1]:7")).toMatchObject({
    REDIS_HOST: "::1",
    REDIS_PORT: "7",
    REDIS_USERNAME: "app",
    REDIS_PASSWORD: "a b",
  });
  expect(of("redis://127.0.0.1:7")).toMatchObject({ REDIS_USERNAME: undefined, REDIS_PASSWORD: undefined });
});
