/**
 * The names that a profile may give in `alreadyRuns`. The HTML report bundles this file.
 *
 * For example, "Amazon ElastiCache" is a primary with a replica, which we measured. So it competes as `replicated`.
 * "DynamoDB" is no design that we measured, so it gets no column and no price. "Redis master-slave" is not in the list,
 * but speaks of Redis. To leave it out would buy needless servers, so it is an error.
 */
import { listText } from "../../model/list-text.ts";
import { editDistance } from "../../model/nearest-name.ts";
import { type Candidate, CANDIDATE_NAMES, CANDIDATES } from "./candidates.ts";
import { settingsOf } from "./settings.ts";

interface Product {
  /** The first is the one that an error offers. */
  readonly names: readonly [string, ...string[]];
  /** The candidate whose servers it has. Absent if it resembles a measured product, but is another. */
  readonly runs?: string;
  /** How the answer says that it read the name. */
  readonly readAs?: string;
  /**
   * `proxied`: its clients never see which server leads, so no guard can notice a failover.
   * `self-hosted`: no provider promotes its replica. `database`: the team may run it without taking locks on it.
   */
  readonly trait?: "proxied" | "cluster" | "self-hosted" | "database";
}

interface Team {
  readonly alreadyRuns?: readonly string[] | undefined;
  readonly products?: readonly string[] | undefined;
  readonly usesCoordinator?: boolean | undefined;
  readonly cannotUseNode?: boolean | undefined;
}

const forEngines = (...services: readonly string[]): readonly string[] =>
  services.flatMap((name) =>
    ["", "Redis", "for Redis", "Valkey", "for Valkey"].map((end) => `${name} ${end}`),
  );
const inClusterMode = (state: string): readonly string[] =>
  forEngines("ElastiCache").map((name) => `${name} cluster mode ${state}`);

const PRODUCTS: readonly Product[] = [
  {
    names: [
      "Redis",
      "Valkey",
      "Render Key Value",
      "Render Key Value Store",
      "Render KV",
      "Heroku Key-Value Store Mini",
    ],
    runs: "single",
    readAs: "one Redis without a replica",
  },
  {
    names: ["Redis with a replica", "Valkey with a replica"],
    runs: "replicated",
    readAs: "a primary and a replica that you host yourself",
    trait: "self-hosted",
  },
  {
    names: [
      "managed Redis with a replica",
      "Cache for Redis",
      "Heroku Key-Value Store",
      "Heroku Key-Value",
      "Aiven for Caching",
      "Aiven Caching",
      "Aiven for Valkey",
      "DigitalOcean Managed Valkey",
      "DigitalOcean Managed Caching",
      "OCI Cache",
      "Oracle OCI Cache",
      ...forEngines("ElastiCache", "Memorystore"),
      ...inClusterMode("disabled"),
    ],
    runs: "replicated",
    readAs: "managed Redis with a replica",
  },
  {
    names: [
      "Upstash",
      "Upstash Redis",
      "Vercel KV",
      "Vercel KV Store",
      "Redis Cloud",
      "Redis Enterprise",
      "Managed Redis",
    ],
    runs: "replicated",
    readAs: "managed Redis with a replica, behind a proxy",
    trait: "proxied",
  },
  { names: ["Redis Sentinel", "Valkey Sentinel"], runs: "sentinel", readAs: "Redis Sentinel" },
  {
    names: ["Redis Cluster", "Valkey Cluster", ...inClusterMode("enabled")],
    runs: "sentinel",
    readAs: "Redis Cluster, priced with the trials of Sentinel",
    trait: "cluster",
  },
  {
    names: ["PostgreSQL", "Postgres"],
    runs: "postgres-advisory",
    readAs: 'one PostgreSQL server (if it has a standby, write "postgres-row-sync")',
    trait: "database",
  },
  { names: ["MemoryDB", ...forEngines("MemoryDB"), "Vercel", "Vercel AI"] },
  ...CANDIDATE_NAMES.map((name): Product => ({ names: [name], runs: name })),
];

/** A vendor's "Redis" may or may not have a replica, so that name keeps its prefix, and is refused. A "key-value store" may be anything. */
const VENDOR =
  /^(amazon|aws|apache|(microsoft )?azure|gcp|google( cloud(?! sql))?|heroku) (?!(cloud )?(redis|valkey)$|key value)/;
/** Whoever hosts PostgreSQL, it has the same locks. */
const POSTGRES_HOST = /^.+ (?=postgres(ql)?$)/;
/** These systems have only one design, so the word adds nothing. */
const CLUSTER_WORD = /(?<=^(etcd|zookeeper)) (cluster|ensemble)$/;
const MEASURED_WORD =
  /redis|valkey|redlock|sentinel|elasticache|memorystore|upstash|postgres|etcd|zookeeper|^cluster$/;

/** A name without its letter case, its spaces and a vendor's prefix. */
function keyOf(name: string): string {
  const words = name.toLowerCase().split(/[\s_()-]+/);
  return words
    .join(" ")
    .trim()
    .replace(VENDOR, "")
    .replace(POSTGRES_HOST, "")
    .replace(CLUSTER_WORD, "")
    .replaceAll(" ", "");
}

const BY_KEY: ReadonlyMap<string, Product> = new Map(
  PRODUCTS.flatMap((product) => product.names.map((name) => [keyOf(name), product] as const)),
);

const productNamed = (name: string): Product | undefined => BY_KEY.get(keyOf(name));

/** Undefined if the name is in the list, or is clearly that of another product. */
export function whyUnclear(name: string): string | undefined {
  const key = keyOf(name);
  if (BY_KEY.has(key)) return undefined;
  // Two changes turn most short names into another.
  const changesMax = key.length < 4 ? 1 : 2;
  const isNearMiss = [...BY_KEY].some(
    ([known, { runs }]) => runs !== undefined && editDistance(key, known) <= changesMax,
  );
  if (!isNearMiss && !MEASURED_WORD.test(key)) return undefined;
  const usual = PRODUCTS.filter(({ readAs }) => readAs !== undefined).map(({ names }) => names[0]);
  const choices = [...usual, "ElastiCache", "Memorystore", "etcd", "ZooKeeper"].map((own) => `"${own}"`);
  return `the lab does not know which set-up ${JSON.stringify(name)} is. Write one of ${choices.join(", ")}, or a candidate such as "redlock-5". Name servers, and not a client library`;
}

/** Servers and client are two facts. A team that names only its Redlock servers has an ordinary client. */
function candidateNamed(name: string, { usesCoordinator = false }: Team): string {
  const runs = productNamed(name)?.runs ?? "";
  return /^redlock-\d$/.test(runs) && !usesCoordinator ? `${runs}-unguarded` : runs;
}

/** Replaces each name by its candidate, and keeps the names as `products`. Both are sorted, so no order can matter. */
export function resolveProducts(team: Team): {
  alreadyRuns?: string[];
  products?: string[];
} {
  const { alreadyRuns: names, products = names } = team;
  if (names === undefined) return {};
  const running = names.map((name) => candidateNamed(name, team));
  return {
    alreadyRuns: CANDIDATE_NAMES.filter((name) => running.includes(name)),
    products: [...new Set(products)].toSorted(),
  };
}

/** Up to 0.15.0, a stored evaluation lists these candidates as running if the team named one of the products. */
const FORMER_STAND_INS: Readonly<Record<string, readonly string[]>> = {
  "postgres-advisory": ["mysql", "mariadb", "aurora"],
  sentinel: ["cluster"],
  etcd: ["consul", "kubernetes", "dynamodb", "mongodb", "memorydb"],
};

export function withoutStandIns<Stored extends Team>(team: Stored): Stored {
  const { alreadyRuns, products = [] } = team;
  const standsIn = (candidate: string): boolean =>
    products.some((name) => FORMER_STAND_INS[candidate]?.includes(name) === true) &&
    !products.some((name) => productNamed(name)?.runs === candidate);
  return alreadyRuns === undefined
    ? team
    : { ...team, alreadyRuns: alreadyRuns.filter((own) => !standsIn(own)) };
}

/** The reader of the page can untick a product's servers. */
export function readingText(team: Team): readonly string[] {
  const { alreadyRuns = [], products = [] } = team;
  const readings = products.flatMap((name) => {
    const runs = candidateNamed(name, team);
    const title = CANDIDATES.find((candidate) => candidate.name === runs)?.title;
    const reading = `"${name}" as ${productNamed(name)?.readAs ?? title ?? runs}`;
    if (!alreadyRuns.includes(runs)) return [];
    const mayUseOurs = runs !== productNamed(name)?.runs && team.cannotUseNode !== true;
    return mayUseOurs ? `${reading} (if you use our coordinator, set usesCoordinator)` : reading;
  });
  return readings.length === 0 ? [] : [`The lab read ${readings.join("; ")}.`];
}

export function notComparedText({ products = [] }: Team): readonly string[] {
  const others = products.filter((name) => productNamed(name)?.runs === undefined);
  return others.length === 0 ? [] : [`The lab ignored ${listText(others)}, which we did not measure.`];
}

/** Whether all of the team's products on these servers have the trait. */
function hasTrait(
  { name }: Candidate,
  trait: Product["trait"],
  { alreadyRuns = [], products = [] }: Team,
): boolean {
  const running = settingsOf(name).filter((own) => alreadyRuns.includes(own));
  const named = products.map(productNamed).filter((product) => running.includes(product?.runs ?? ""));
  return named.length > 0 && named.every((product) => product?.trait === trait);
}

export function isOffered(candidate: Candidate, team: Team): boolean {
  if (candidate.settings.restartGuard !== true) return true;
  return team.cannotUseNode !== true && !hasTrait(candidate, "proxied", team);
}

export function isOnlyDatabase(candidate: Candidate, team: Team): boolean {
  return hasTrait(candidate, "database", team);
}

/** Such a team can add Sentinel, so that is compared too. */
export function hostsOwnReplica(team: Team): boolean {
  return CANDIDATES.some((own) => own.name === "replicated" && hasTrait(own, "self-hosted", team));
}

export function teamTitle(lock: Candidate, team: Team): string {
  if (hasTrait(lock, "self-hosted", team)) return lock.title.replace("managed", "your");
  return hasTrait(lock, "cluster", team) ? lock.title.replace("Sentinel", "Cluster") : lock.title;
}
