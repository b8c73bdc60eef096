/** Locates the optional servers that `scripts/set-up.sh NAME` installs. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder } from "../../harness/execution/infra/paths.ts";
import {
  findRedisServer,
  type FoundProgram,
  ownSearch,
  requireProgram,
} from "../../harness/execution/infra/programs.ts";
import { selectedSuite } from "../suites.ts";

const PROGRAMS = {
  "redis-8.8": "redis-server",
  "valkey-9.1": "valkey-server",
  twemproxy: "nutcracker",
  postgres: "postgres",
  etcd: "etcd",
  compose: "docker-compose",
  chromium: "chromium",
  go: "go",
  spin: "spin",
  promtool: "promtool",
} as const;

type ServerName = keyof typeof PROGRAMS;

const pathOf = (name: ServerName): string => join(cacheFolder(), "servers", name, "bin", PROGRAMS[name]);

/** The Redis-compatible servers on which the coordinator is also tested. */
export const OTHER_SERVERS = (["redis-8.8", "valkey-9.1"] as const).map((name) => ({
  name,
  path: pathOf(name),
}));

/** Returns the program's path. Throws in the core suite even if it is installed, so that a full cache hides no mistake. */
export function optionalProgram(name: ServerName): string {
  if (selectedSuite() === "core")
    throw new Error(`npm test cannot use ${name}: move this test to a *.extended.test.ts file.`);
  const path = pathOf(name);
  if (!existsSync(path)) throw new Error(`${path} is missing: run scripts/set-up.sh ${name}`);
  return path;
}

/**
 * The program of a server.
 *
 * @param path of a server other than the lab's own.
 * @throws InfrastructureError if it is missing.
 */
export async function requireServer(path?: string): Promise<FoundProgram> {
  const search = ownSearch();
  const env = path === undefined ? search.env : { ...search.env, REDIS_SERVER: path };
  return requireProgram(await findRedisServer({ ...search, env }));
}
