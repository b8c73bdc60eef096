import { readFileSync } from "node:fs";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { ADAPTERS, buildAdapter, inAdaptersFolder } from "../../../bench/scorecard/adapters.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { eventsOf } from "../../../harness/model/history/events-of.ts";
import { lab, LIMIT_MS, record, SCENARIO } from "./run-adapter.fixture.ts";
import { releaseTest, sample } from "../../sample.ts";

vi.setConfig({ testTimeout: LIMIT_MS });
beforeAll(async () => {
  await Promise.all(ADAPTERS.map(({ name }) => buildAdapter(name)));
}, 600_000);

describe.each(sample(["redis-py", "redsync", "rlock-watchdog"], ADAPTERS))(
  "$name",
  ({ name, language, version, isSingle }) => {
    test("is pinned, and conforms", async () => {
      const manifest = { python: `${name}/requirements.txt`, go: "redsync/go.mod", java: "java/pom.xml" }[
        language
      ];
      expect(readFileSync(packageFile(`examples/adapters/${manifest}`), "utf8")).toContain(version);
      expect(await lab("conform", "--timeout", "1m", "--", await buildAdapter(name))).toMatchObject({
        exitCode: 0,
        err: "",
      });
    });

    (name === "redis-py" ? test : releaseTest)(
      "has two holders after a key loss, and the observer attributes their keys",
      async () => {
        const { exitCode, history, verdicts } = await record(
          await buildAdapter(name),
          "run",
          SCENARIO,
          "--variant",
          "key-loss",
        );
        expect({ exitCode, ...verdicts }).toMatchObject({
          exitCode: 1,
          declared: "invalid",
          danger: "invalid",
        });
        expect(history.header.nodes).toHaveLength(isSingle ? 1 : 3);
        const [first, second] = eventsOf(history, "acquire-granted").map(({ value }) => value);
        // RedissonRedLock sets a key for twice its wait time, and then raises it to the TTL.
        const kind = name === "redisson-redlock" ? "key-raised" : "key-set";
        for (const event of [
          { kind, value: first, expiresInMs: 60_000 },
          { kind: "key-deleted", value: first, cause: "flushed" },
          { kind: "key-deleted", value: second, claimedValue: second },
        ]) {
          expect(history.events).toContainEqual(expect.objectContaining({ resource: "orders", ...event }));
        }
        expect(eventsOf(history, "key-found").filter(({ resource }) => resource !== "orders")).toEqual([]);
      },
    );
  },
);

describe.each(sample([], ["Redisson"]))("%s", () => {
  test("the watchdog renews the key, and promises no report of a loss", async () => {
    const { history } = await record(
      await buildAdapter("rlock-watchdog"),
      "run",
      SCENARIO,
      "--variant",
      "renewal",
    );
    const [grant] = eventsOf(history, "acquire-granted");
    expect(grant?.deadlineMs).toBeUndefined();
    expect(eventsOf(history, "key-raised")[0]).toMatchObject({ claimedValue: grant?.value });
    expect(eventsOf(history, "belief-ended")).toEqual([]);
  });

  test.each([
    { name: "one holder", skipsCheck: false, holders: ["W2"], exitCode: 0 },
    { name: "two holders", skipsCheck: true, holders: ["W1", "W2"], exitCode: 1 },
  ])(
    "a Sentinel failover with skipReplicaCheck=$skipsCheck grants $holders",
    async ({ skipsCheck, holders, exitCode }) => {
      const command = (await buildAdapter("rlock")).replace(
        "-jar",
        `-DskipReplicaCheck=${String(skipsCheck)} -jar`,
      );
      const run = await record(command, "run", "examples/adapters/sentinel-failover.mjs");
      expect(
        eventsOf(run.history, "acquire-granted").map(({ worker }) => worker),
        run.out,
      ).toEqual(holders);
      expect(run.exitCode, run.out).toBe(exitCode);
    },
  );
});

test.each(sample(["redis-py"], ["redis-py", "pottery"]))(
  "%s without its package says how to install it",
  async (name) => {
    const { exitCode, err } = await lab(
      "conform",
      "--",
      "python3",
      "-I",
      "-S",
      `examples/adapters/${name}/adapter.py`,
    );
    expect(exitCode).toBe(64);
    expect(err).toMatch(new RegExp(`-m venv .*pip install -r .*${name}/requirements.txt`));
  },
);

test.each([
  ".venv/bin/ruff check --no-cache && .venv/bin/ruff format --no-cache --diff",
  "cd redis-py && ../.venv/bin/mypy --strict --cache-dir ../.venv/mypy adapter.py",
  "cd pottery && ../.venv/bin/mypy --strict --cache-dir ../.venv/mypy adapter.py",
  'cd redsync && go vet && "$(go env GOROOT)/bin/gofmt" main.go | diff main.go -',
  "mvn -B -q -f java fmt:check",
])("the sources pass: %s", async (command) => {
  await expect(inAdaptersFolder(command)).resolves.toBeUndefined();
});
