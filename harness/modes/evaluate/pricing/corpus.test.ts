/**
 * Checks the choice on both sides: it must be safe, and buy no needless server. Change no price without this corpus.
 *
 * Each line of corpus.jsonl has a team's profile, the acceptable and the unsafe locks for it, and the reason. All are
 * model-labelled.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { conclusionsOf } from "../answer/answers.ts";
import { REMEDIES } from "../conditions.ts";
import { parametersFrom } from "../evaluation.ts";
import { decisionOf } from "../answer/decision.ts";
import { candidates, lineOf, SHIPPED } from "../shipped-run.fixture.ts";
import { repriced } from "../stored-prices.ts";
import { compare, lockCaseOf } from "./comparison.ts";

interface Team {
  name: string;
  acceptable: string[];
  unsafe: string[];
  reason: string;
  profile: { alreadyRuns?: string[] };
}

const TEAMS = readFileSync(new URL("corpus.jsonl", import.meta.url), "utf8")
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line) as Team);
/** These get more servers than their labels allow, because the price is cautious where the profile is silent. */
const HEDGED: Record<string, string[]> = {
  // A repair that is quicker than usual ends during the job.
  settlement: ["replicated"],
  // A restart may outlast the lease of the long job.
  "nightly-etl": ["redlock-3"],
};

const folder = mkdtempSync(join(tmpdir(), "redlock-lab-corpus-"));
afterAll(() => rmSync(folder, { recursive: true }));

function parametersOf(name: string, changes: object = {}) {
  const profile = join(folder, "profile.json");
  writeFileSync(
    profile,
    JSON.stringify({ ...TEAMS.find((team) => team.name === name)!.profile, ...changes }),
  );
  return repriced(SHIPPED.parameters, { profile }, () => undefined);
}

function choiceFor(name: string, changes?: object) {
  const parameters = parametersOf(name, changes);
  const named = candidates.filter((own) => parameters.candidates.includes(own.name));
  return compare(named, lockCaseOf(parameters), parameters).choice!.name;
}

const decide = (name: string) => decisionOf(candidates, parametersOf(name));

test.each(TEAMS)("$name: $reason", ({ name, acceptable, unsafe }) => {
  const choice = choiceFor(name);

  expect(unsafe).not.toContain(choice);
  expect(HEDGED[name] ?? acceptable).toContain(choice);
});

test("a team that runs two settings of its servers gets the cheaper one", () => {
  expect(choiceFor("long-export", { alreadyRuns: ["replicated", "replicated-guarded"] })).not.toContain(
    "guarded",
  );
  expect(choiceFor("managed-patched", { alreadyRuns: ["replicated", "replicated-guarded"] })).toBe(
    "replicated",
  );
});

test("a majority survives a clock jump at any hold time", () => {
  expect(choiceFor("clock-jumps", { ttlMs: "30s", holdMs: "10s", failoverMs: "60s" })).toBe("redlock-3");
});

test("an advisory lock meets a recovery limit with the team's standby", () => {
  expect(choiceFor("postgres-only", { maxRecoveryMs: "2m" })).toBe("postgres-advisory");
});

describe("a restart without a rate", () => {
  test("is assumed for the setting, and the answer says so", () => {
    const decision = decide("bank-files");

    expect(lineOf(decision, "Lock")).toMatch(/restart guard.*one planned failover a year/);
    expect(lineOf(decision, "Otherwise")).toMatch(/keep managed Redis with a replica/);
  });

  test("is not assumed if the team rates it as never happening", () => {
    expect(choiceFor("bank-files", { faultsPerYear: { "restart-empty": 0 } })).toBe("replicated");
  });
});

describe("the answer", () => {
  test("begins its conditions with the renewal if the work outlasts the TTL", () => {
    expect(lineOf(decide("no-renewal"), "Only if")).toMatch(/^The holder renews/);
    expect(lineOf(decide("no-renewal"), "Otherwise")).toMatch(/^If the holder cannot renew/);
    expect(lineOf(decide("bank-files"), "Only if")).not.toContain("renews");
  });

  test("says which lock is enough once the data is protected", () => {
    expect(lineOf(decide("zone-isolated"), "Lock")).toMatch(
      /until "First" is done\. After that, .* is enough/,
    );
  });

  test("does not contradict the profile or itself", () => {
    expect(decide("clock-jumps").lines.join()).not.toMatch(/never jump|cannot delay/);
    expect(decide("bank-files").caveats.join()).not.toContain("guard would win");
  });

  test("gives a long job the TTL from which a replica is enough", () => {
    const advice = lineOf(decide("probe-failover-ends-lease"), "Try this")!;
    const seconds = Number(/^Raise the TTL to (\d+) s/.exec(advice)![1]);

    expect(choiceFor("probe-failover-ends-lease", { ttlMs: 1000 * seconds })).toBe("replicated");
  });

  test("offers a longer TTL before new servers, with its price", () => {
    const { headline, lines } = decide("flash-sale");

    expect(headline).toContain("No: try a TTL of 20 s.");
    expect(lines.map(([label]) => label).slice(1, 3)).toEqual(["Try this", "Lock"]);
    expect(lineOf({ lines }, "Try this")).toMatch(/1,004 CNY.*dead holder.*20 s instead of 10 s/);
    expect(lineOf(decide("flash-ttl-60"), "Try this")).toBeUndefined();
  });

  test("does not put five servers off if they also win with the longer TTL", () => {
    const team = { faultsPerServerPerYear: 15, costPerMinuteDown: 1e6, costPerIncident: 1e9 };
    const headlineWith = (changes: object) =>
      decisionOf(candidates, parametersOf("flash-sale", { ...team, ...changes })).headline;

    expect(headlineWith({})).toMatch(/Yes, with these numbers\. Try a TTL of /);
    expect(headlineWith({ costPerMinuteDown: 500 })).toMatch(/Not yet: try a TTL of /);
  });

  test.each(["lru-reviews", "workflow-rows"])("says once why the table of %s has a question mark", (name) => {
    const mentions = (changes: object) =>
      decisionOf(candidates, parametersOf(name, changes)).caveats.filter((text) => text.includes('"?"'));

    expect(mentions({})).toEqual([expect.stringContaining("failover time")]);
    expect(mentions({ failoverMs: "30s" })).toEqual([]);
  });

  test("advises the row lock that was measured, because a plain transaction can lose an update", () => {
    expect(lineOf(decide("workflow-rows"), "First")).toContain("SELECT FOR UPDATE");
  });

  test("says in the JSON, too, that a transaction adds no cost", () => {
    const { text } = conclusionsOf(candidates, parametersOf("workflow-rows")).recommendation;

    expect(text).toContain("adds no server and no downtime");
  });

  test("credits no trial to a product that was not measured", () => {
    const { answers } = conclusionsOf(candidates, parametersOf("mysql-only"));
    const details = answers.flatMap((answer) => answer.details).join();

    expect(details).toContain("A PostgreSQL advisory lock broke");
    expect(details).not.toContain("MySQL");
  });

  test("says that work which outlasts the longer TTL must still renew its lock", () => {
    const longJob = decisionOf(candidates, parametersOf("flash-sale", { holdMs: "2h" }));

    expect(lineOf(longJob, "Try this")).toMatch(/^Raise the TTL to 60 s.*must still renew/);
    expect(lineOf(longJob, "Otherwise")).toContain("If the holder cannot renew");
    expect(decide("flash-sale").lines.join()).not.toMatch(/still renew|cannot renew/);
  });

  test("warns if a dead holder would block for longer than the team's limit", () => {
    const adviceWith = (maxRecoveryMs: string) =>
      lineOf(decisionOf(candidates, parametersOf("flash-sale", { holdMs: "3m", maxRecoveryMs })), "Try this");

    expect(adviceWith("45s")).toContain("That wait is longer than your maxRecoveryMs.");
    expect(adviceWith("60s")).toMatch(/instead of 10 s. The work/);
  });

  test("offers no longer TTL that saves no server and hardly any money", () => {
    const parameters = parametersOf("flash-sale", {
      alreadyRuns: ["redlock-5"],
      ttlMs: "10m",
      holdMs: "30m",
      locksPerDay: 10_000,
      failoverMs: "10s",
      faultsPerServerPerYear: 1,
      costPerMinuteDown: 50,
      costPerIncident: 10_000_000,
    });

    expect(lineOf(decisionOf(candidates, parameters), "Try this")).toBeUndefined();
  });

  test("offers a TTL of seconds even if the team's own is far shorter", () => {
    const { headline } = decisionOf(candidates, parametersOf("flash-sale", { ttlMs: "1s" }));

    expect(headline).toContain("try a TTL of 20 s");
  });

  test("offers no TTL of days to a job that renews its lock", () => {
    const parameters = parametersOf("two-day-job", { failoverMs: "30s" });

    expect(lineOf(decisionOf(candidates, parameters), "Try this")).toBeUndefined();
  });

  test("asks in its headline for a number that could save a server", () => {
    expect(decide("two-day-job").headline).toContain("give failoverMs");
    expect(conclusionsOf(candidates, parametersOf("two-day-job")).recommendation.redlock).toBe("undecided");
  });

  test("names no TTL at which the winner stays the same", () => {
    expect(decide("flash-ttl-60").caveats.join()).not.toContain("your TTL");
  });

  test("keeps the team's servers only while new ones save less than the uncertainty", () => {
    expect(lineOf(decide("etcd-10m"), "Lock")).toMatch(/^Keep etcd.*less than the uncertainty/);
    expect(choiceFor("etcd-10m", { faultsPerYear: { partition: 0.001 } })).not.toBe("etcd");
  });

  test("says why fsync does not help a job that outlasts its TTL", () => {
    expect(decide("git-hold-61m").caveats.join()).toContain("Fsync cannot help");
    expect(lineOf(decide("git-hold-61m"), "Try this")).toContain("turn on fsync");
    expect(decide("git-hold-59m").caveats.join()).not.toContain("Fsync cannot help");
  });

  test("has a remedy for each condition of a lock, also beside a fallback", () => {
    const conditions = candidates.flatMap((own) => (own.design === "database" ? [] : own.conditions));

    expect(conditions.filter((own) => !(own in REMEDIES))).toEqual([]);
    expect(lineOf(decide("lru-reviews"), "Otherwise")).toMatch(/keep one Redis.*If eviction must stay on/);
    expect(lineOf(decide("etcd-10m"), "Otherwise")).toContain("upgrade it");
  });

  test.each([
    ["Redis", "one Redis", '"redis" counts as one server'],
    ["VALKEY", "one Valkey", "not measure Valkey: one Redis stands in"],
    ["ElastiCache", "ElastiCache", "not measure ElastiCache"],
    ["cluster", "Redis Cluster", "Sentinel stands in"],
    ["Postgres", "a PostgreSQL advisory lock", ""],
    ["PostgreSQL", "a PostgreSQL advisory lock", ""],
    ["MySQL", "a MySQL named lock", "not measure MySQL"],
    ["Consul", "Consul", "etcd stands in"],
  ])("speaks of the team's %s, and names what stands in for it", (product, title, note) => {
    const parameters = parametersOf("mysql-only", { alreadyRuns: [product] });
    const { lines, caveats } = decisionOf(candidates, parameters);

    expect(lineOf({ lines }, "Lock")).toMatch(new RegExp(`^Keep (your )?${title}`));
    expect(lines.join()).not.toContain("etcd");
    expect(caveats.join()).toContain(note);
    expect(parametersFrom(JSON.parse(JSON.stringify(parameters)))).toEqual(parameters);
  });

  test("prefers the measured product if the team runs both", () => {
    const parameters = parametersOf("mysql-only", { alreadyRuns: ["mysql", "postgres"] });

    expect(JSON.stringify(decisionOf(candidates, parameters).lines)).not.toContain("MySQL");
  });

  test("highlights the transaction if no lock is needed, and counts every retired server", () => {
    expect(decide("five-for-ledger")).toMatchObject({
      highlighted: { title: "a transaction" },
      breakEven: "",
      lines: expect.arrayContaining([["Today", "Retiring your Redlock servers saves 6,000 USD a year."]]),
    });
  });

  test('has "Otherwise" wherever it has "Only if"', { tags: "extended" }, () => {
    const lacking = TEAMS.filter(({ name }) => {
      const decision = decide(name);
      return lineOf(decision, "Only if") !== undefined && lineOf(decision, "Otherwise") === undefined;
    });

    expect(lacking).toEqual([]);
  });
});
