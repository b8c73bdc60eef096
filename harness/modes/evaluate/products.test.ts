import { expect, test } from "vitest";
import { textOf } from "./answer/answer.fixture.ts";
import { decisionOf } from "./answer/decision.ts";
import { evaluationFromJson, type Parameters, parametersFrom, profileFromJson } from "./evaluation.ts";
import { candidates, EXAMPLE, SHIPPED } from "./shipped-run.fixture.ts";

const teamWith = (alreadyRuns: string[], changes: Partial<Parameters> = {}) =>
  parametersFrom({ ...EXAMPLE, ...changes, ...profileFromJson({ alreadyRuns }, "p.json") });
const decide = (names: string[], changes?: Partial<Parameters>) =>
  decisionOf(candidates, teamWith(names, changes));

test.each([
  ["VALKEY", "single", "one Redis without a replica"],
  ["Amazon ElastiCache for Redis", "replicated", "managed Redis with a replica"],
  ["elasti cache", "replicated", "managed Redis with a replica"],
  ["Azure Cache for Redis", "replicated", "managed Redis with a replica"],
  ["Google Cloud Memorystore", "replicated", "managed Redis with a replica"],
  ["Upstash", "replicated", "managed Redis with a replica, behind a proxy"],
  ["Vercel KV", "replicated", "managed Redis with a replica, behind a proxy"],
  ["Heroku Key-Value Store", "replicated", "managed Redis with a replica"],
  ["Render Key Value", "single", "one Redis without a replica"],
  ["Aiven for Caching", "replicated", "managed Redis with a replica"],
  ["Redis with a replica", "replicated", "a primary and a replica that you host yourself"],
  ["etcd cluster", "etcd", "etcd"],
  ["ZooKeeper ensemble", "zookeeper", "ZooKeeper"],
  ["Redis Cluster", "sentinel", "Redis Cluster"],
  ["aurora-postgresql", "postgres-advisory", "one PostgreSQL server"],
  ["Google Cloud SQL for PostgreSQL", "postgres-advisory", "one PostgreSQL server"],
  ["Apache ZooKeeper", "zookeeper", "ZooKeeper"],
  ["Neon Postgres", "postgres-advisory", "one PostgreSQL server"],
  ["ElastiCache for Redis (cluster mode enabled)", "sentinel", "Redis Cluster"],
  ["ElastiCache for Valkey (cluster mode disabled)", "replicated", "managed Redis with a replica"],
  ["Redlock-5", "redlock-5-unguarded", "unprotected Redlock on five servers"],
])("%s is looked up, and the answer says how it was read", (name, candidate, reading) => {
  const parameters = teamWith([name]);
  const text = textOf(decide([name]));

  expect(parameters.alreadyRuns).toEqual([candidate]);
  expect(text).toContain(`read "${name}" as ${reading}`);
  expect(text.match(/no hosted service/g)).toHaveLength(1);
  expect(parametersFrom(JSON.parse(JSON.stringify(parameters)))).toEqual(parameters);
});

test.each([
  "Redis master-slave",
  "Redis Cluster 7",
  "Postgres 15",
  "elasticcache",
  "ectd",
  "Reddis",
  "AWS cluster",
  "Azure Redis",
  "Google Cloud Redis",
])("%s is refused with the choices, so that it buys no server", (name) => {
  expect(() => teamWith([name])).toThrow(new RegExp(`"${name}".*"Redis with a replica".*"etcd"`));
});

test.each([
  "MySQL",
  "DynamoDB",
  "MongoDB",
  "EKS cluster",
  "MemoryDB for Redis",
  "ECS",
  "ECS cluster",
  "Vercel",
  "key-value store",
  "RDS",
  "constructor",
])("%s gets no column and no price", (name) => {
  const [decision, without] = [decide([name]), decide([])];

  expect([decision.headings, decision.figures]).toEqual([without.headings, without.figures]);
  expect(decision.inputs).toContain(`ignored ${name}`);
  expect(decision.plan).toEqual(without.plan);
});

test("a proxy hides a failover from the guard, unless the team has another managed Redis", () => {
  const choiceOf = (names: string[]) => decide(names, { costPerIncident: 5000 }).highlighted!.name;

  expect(choiceOf(["Upstash"])).not.toBe("replicated-guarded");
  expect(choiceOf(["Upstash", "ElastiCache"])).toBe("replicated-guarded");
});

test.each([
  { name: "postgres-row-sync", failsOver: true },
  { name: "Postgres", failsOver: false },
])("an advisory lock on $name has two holders after a failover: $failsOver", ({ name, failsOver }) => {
  const { highlighted, plan, risks, comparison } = decide([name], { costPerMinuteDown: 1 });
  const { risk } = risks[1]!.cells[comparison.columns.indexOf(highlighted!)]!;

  expect(highlighted!.name).toBe("postgres-advisory");
  expect([plan.steps[1]!.includes("a failover"), risk === "yes"]).toEqual([failsOver, failsOver]);
});

test("a Cluster keeps its name", () => {
  expect(decide(["Redis Cluster"]).headline).toContain("keep Redis Cluster");
  expect(decide(["Redis Sentinel"]).headline).toContain("keep Redis Sentinel");
});

test("a transaction needs one primary, on any database", () => {
  const stepsOf = (name: string) => decide([name], { resource: "transactional" }).plan.steps;

  expect(stepsOf("MariaDB Galera Cluster")[0]).toContain("All writes must go to one primary");
  expect(stepsOf("DynamoDB")).toEqual(stepsOf("Postgres"));
});

test.each([
  { products: ["dynamodb"], running: ["replicated"] },
  { products: ["dynamodb", "etcd"], running: ["etcd", "replicated"] },
  { products: undefined, running: ["etcd", "replicated"] },
])("a stored evaluation with $products runs $running", ({ products, running }) => {
  const parameters = { ...SHIPPED.parameters, alreadyRuns: ["etcd", "replicated"], products };

  expect(evaluationFromJson({ ...SHIPPED, parameters }, "old.json").parameters).toMatchObject({
    alreadyRuns: running,
    products,
  });
});

test.each([
  [{ costPerMinuteDown: -1 }, "costPerMinuteDown is wrong (it must not be negative)"],
  [{ costPerIncident: 1e30 }, "costPerIncident is wrong (it is too large"],
  [{ ttlMs: 3 * 365 * 86_400_000 }, "ttlMs is wrong (it must not be longer than a year)"],
  [
    { ttlMs: 2000, faultsPerYear: { "holder-paused": 99_999_999 } },
    "faultsPerYear.pause is wrong (the leases",
  ],
  [{ usesCoordinator: true, cannotUseNode: true }, "remove one of the two"],
  [{ ttlMs: 0 }, "ttlMs is wrong (it must be more than 0)"],
])("the profile %j is refused", (profile, message) => {
  expect(() => profileFromJson(profile, "p.json")).toThrow(message);
});
