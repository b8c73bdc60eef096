/**
 * The product names that a profile may give in `alreadyRuns`. The HTML report bundles this file.
 *
 * For example, "mysql" counts as the server of a PostgreSQL advisory lock, because that is the nearest design that we
 * measured. The answer then speaks of MySQL, and says that the figures are those of PostgreSQL.
 */
import type { Candidate } from "./candidates.ts";
import { MEMBER_REPLACED } from "./conditions.ts";
import { settingsOf } from "./settings.ts";

interface Product {
  /** The candidate whose servers it has. Every other lock on those servers competes too. */
  readonly runs: string;
  /** What the answer says about that choice. */
  readonly note?: string;
  /** Each pair is a part of a candidate's title, and the product's own words for it. */
  readonly words?: readonly (readonly [measured: string, own: string])[];
  /** Replace those of the candidate. */
  readonly conditions?: readonly string[];
}

const PRODUCTS: Readonly<Record<string, Product>> = {
  redis: { runs: "single", note: '"redis" counts as one server. If it has a replica, write "replicated".' },
  valkey: {
    runs: "single",
    note: 'We did not measure Valkey: one Redis stands in for it. If it has a replica, write "replicated".',
    words: [["one Redis", "one Valkey"]],
  },
  elasticache: {
    runs: "replicated",
    note: 'We did not measure ElastiCache: Redis with a replica stands in for it. If it has no replica, write "single".',
    words: [["managed Redis", "ElastiCache"]],
  },
  cluster: {
    runs: "sentinel",
    note: "We did not measure Redis Cluster: Sentinel stands in for it, because each key has one primary with replicas.",
    words: [["Redis Sentinel", "Redis Cluster"]],
  },
  postgres: { runs: "postgres-advisory" },
  postgresql: { runs: "postgres-advisory" },
  mysql: {
    runs: "postgres-advisory",
    note: "We did not measure MySQL: PostgreSQL stands in for it, and an advisory lock for GET_LOCK.",
    words: [
      ["PostgreSQL advisory lock", "MySQL named lock"],
      ["PostgreSQL", "MySQL"],
    ],
  },
  consul: {
    runs: "etcd",
    note: "We did not measure Consul: etcd stands in for it, because both keep a lock on a Raft majority.",
    words: [["etcd", "Consul"]],
    conditions: [MEMBER_REPLACED],
  },
};

export const PRODUCT_NAMES: readonly string[] = Object.keys(PRODUCTS);

interface Running {
  readonly alreadyRuns?: readonly string[] | undefined;
  readonly products?: readonly string[] | undefined;
}

/** Replaces each product by its candidate. A product is remembered, unless the team runs the measured design too. */
export function resolveProducts({ alreadyRuns, products = [] }: Running): {
  alreadyRuns?: string[];
  products?: string[];
} {
  if (alreadyRuns === undefined) return {};
  const idOf = (name: string): string => PRODUCTS[name]?.runs ?? name;
  const measured = alreadyRuns.filter((name) => PRODUCTS[name]?.words === undefined).map(idOf);
  const named = alreadyRuns
    .filter((name) => PRODUCT_NAMES.includes(name))
    .filter((name) => PRODUCTS[name]?.words === undefined || !measured.includes(idOf(name)));
  const remembered = [...new Set([...products, ...named])];
  return {
    alreadyRuns: [...new Set(alreadyRuns.map(idOf))],
    ...(remembered.length > 0 && { products: remembered }),
  };
}

/** The reader of the page can untick a product's servers. */
function productsOf({ alreadyRuns = [], products = [] }: Running): readonly Product[] {
  return products.flatMap((name) => PRODUCTS[name] ?? []).filter(({ runs }) => alreadyRuns.includes(runs));
}

export function productNotes(team: Running): readonly string[] {
  return productsOf(team).flatMap(({ note }) => note ?? []);
}

function productRunning({ name, system }: Candidate, team: Running): Product | undefined {
  return productsOf(team).find(({ runs }) =>
    system === "postgres" ? runs === "postgres-advisory" : settingsOf(runs).includes(name),
  );
}

/** Rewords a text about this candidate for the product on which the team would run it. */
export function inTeamWords(text: string, candidate: Candidate, team: Running): string {
  const words = productRunning(candidate, team)?.words ?? [];
  return words.reduce((reworded, [measured, own]) => reworded.replace(measured, own), text);
}

export function asTeamProduct<Lock extends Candidate>(lock: Lock, team: Running): Lock {
  const conditions = productRunning(lock, team)?.conditions ?? lock.conditions;
  return { ...lock, title: inTeamWords(lock.title, lock, team), conditions };
}
