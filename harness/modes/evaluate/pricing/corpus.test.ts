/**
 * Checks the choice on both sides: it must be safe, and buy no needless server. Change no price without this corpus.
 *
 * Each line of corpus.jsonl has a team's profile, the acceptable and the unsafe locks for it, and the reason. All are
 * model-labelled.
 */
import { candidates, lockStepOf, remedyOf, SHIPPED } from "../shipped-run.fixture.ts";
import { NEEDS } from "../conditions.ts";
import { evaluationText } from "../output/render.ts";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { conclusionsOf } from "../answer/answers.ts";
import { decisionOf } from "../answer/decision.ts";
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
  // Maintenance ends the session, and nobody said how long it takes.
  "probe-advisory-short-hold": ["single-guarded"],
  // A restart may outlast the lease of the long job.
  "nightly-etl": ["redlock-3"],
  // The saving is a tiny share of the damage, but more than the servers and the change cost.
  "etcd-10m": ["redlock-5"],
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
  test("is priced into every column, and the answer says so", () => {
    const decision = decide("bank-files");

    expect(lockStepOf(decision)).toContain("restart guard");
    expect(decision.caveats.join()).toContain("one planned failover or empty restart a year");
  });

  test("is not assumed if the team rates it as never happening", () => {
    expect(choiceFor("bank-files", { faultsPerYear: { "restart-empty": 0 } })).toBe("replicated");
  });
});

describe("the answer", () => {
  test("needs a renewal if the work outlasts the TTL", () => {
    expect(decide("no-renewal").plan.needs).toContainEqual({
      need: "Renewal, and a stop on loss",
      ifNot: "Make the TTL twice as long as the work",
    });
    expect(remedyOf(decide("bank-files"), /Renewal/)).toBeUndefined();
  });

  test.each([
    { holdMs: "30s", needsRenewal: true },
    { holdMs: "25s", needsRenewal: true },
    { holdMs: "20s", needsRenewal: false },
  ])("counts work of $holdMs in a TTL of 30 s as a long job: $needsRenewal", ({ holdMs, needsRenewal }) => {
    const decision = decisionOf(candidates, parametersOf("work-equals-ttl", { holdMs }));

    expect(remedyOf(decision, /Renewal/) !== undefined).toBe(needsRenewal);
    expect(decision.highlighted!.name).toBe(needsRenewal ? "redlock-3" : "replicated");
  });

  test("offers a renewed TTL of 10 s before new servers", () => {
    const decision = decide("bank-buys-three");

    expect(decision.headline).toContain("No: keep managed Redis, with a TTL of 10 s.");
  });

  test.each([
    ["holders already pause past the TTL", { faultsPerYear: { "restart-empty": 3, pause: 1 } }],
    ["the time of the work is unknown", { holdMs: undefined }],
  ])("tries no other TTL if %s", (_why, changes) => {
    expect(lockStepOf(decisionOf(candidates, parametersOf("bank-buys-three", changes)))).not.toContain(
      "set the TTL",
    );
  });

  test("asks for a number that could save a server", () => {
    expect(decide("two-day-job").plan.steps.join()).toContain("give failoverMs");
    expect(conclusionsOf(candidates, parametersOf("two-day-job")).recommendation.redlock).toBe("undecided");
  });

  test("does not contradict the profile or itself", () => {
    expect(JSON.stringify(decide("clock-jumps").plan)).not.toMatch(/never jump|cannot delay/);
    expect(decide("bank-files").caveats.join()).not.toContain("guard would win");
  });

  test.each(["lru-reviews", "workflow-rows"])("says once why the table of %s has a question mark", (name) => {
    const mentions = (changes: object) =>
      decisionOf(candidates, parametersOf(name, changes)).caveats.filter((text) => text.includes('"?"'));

    expect(mentions({})).toEqual([expect.stringContaining("failover time")]);
    expect(mentions({ failoverMs: "30s" })).toEqual([]);
  });

  test("advises the row lock that was measured, because a plain transaction can lose an update", () => {
    expect(decide("workflow-rows").plan.steps[0]).toContain("SELECT FOR UPDATE");
  });

  test("has a remedy for each condition of a lock", () => {
    const conditions = candidates.flatMap((own) => (own.design === "database" ? [] : own.conditions));
    const withFsync = decisionOf(
      candidates,
      parametersOf("fsync-for-five", { alreadyRuns: ["Redis"], costPerIncident: 700 }),
    );

    expect(conditions.filter((own) => !(own in NEEDS))).toEqual([]);
    expect(remedyOf(withFsync, /appendfsync/)).toMatch(/^Keep a restarted server down/);
    expect(remedyOf(withFsync, /eviction/)).toBe("Give the lock its own Redis");
    expect(remedyOf(decide("poller"), /etcd/)).toContain("Upgrade it");
  });

  test("highlights the transaction if no lock is needed, and counts every retired server", () => {
    expect(decide("five-for-ledger")).toMatchObject({
      highlighted: { title: "a transaction" },
      breakEven: "",
      plan: { steps: expect.arrayContaining(["Retiring your Redlock servers saves 6,000 USD a year."]) },
    });
  });

  test.each(TEAMS)(
    "for $name fits 80 columns, and has a remedy in each row",
    { tags: "extended" },
    (team) => {
      const decision = decide(team.name);
      const lines = evaluationText({ ...SHIPPED, parameters: parametersOf(team.name) }).split("\n");

      expect(lines.filter(({ length }) => length > 80)).toEqual([]);
      expect(decision.plan.needs.filter(({ ifNot }) => /^$|faultsPerYear|Ms\b/.test(ifNot))).toEqual([]);
      // The labels are for the team's own TTL.
      if (!decision.headline.includes("TTL")) expect(team.unsafe).not.toContain(decision.highlighted?.name);
    },
  );
});
