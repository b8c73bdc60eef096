/** docker-compose.redlock.yml, used directly and by `--backend external`, with Compose 5 and with the machine's own. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { packageRoot } from "../../../harness/execution/infra/paths.ts";
import { askRedis } from "../../../harness/execution/infra/resp/ask-redis.ts";
import { redlockLab } from "../../cli/redlock-lab.fixture.ts";
import { startEngine, type TestEngine } from "../docker/docker-engine.fixture.ts";
import { optionalProgram } from "../../servers/other-servers.ts";
import { PATIENCE_MS } from "../../../harness/model/patience.ts";
import { sample } from "../../sample.ts";

const FILE = join(packageRoot(), "docker-compose.redlock.yml");
const MASTERS = [6381, 6382, 6383, 6384, 6385];
const LIMIT_MS = 180_000;
const HAS_PROGRAM = spawnSync("docker-compose", ["version"]).status === 0;
/** `scripts/set-up.sh compose` makes sure of both. */
const COMPOSE = [
  ["5", [optionalProgram("compose")]],
  ["of this machine", HAS_PROGRAM ? ["docker-compose"] : ["docker", "compose"]],
] as const;

let engine: TestEngine;
let cwd = "";

beforeAll(async () => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-compose-"));
  engine = await startEngine();
}, LIMIT_MS);
afterAll(async () => {
  await engine.stop();
  rmSync(cwd, { recursive: true, force: true });
});

const setting = async (port: number, name: string): Promise<unknown> => {
  const answer = await askRedis(port, ["CONFIG", "GET", name], { limitMs: PATIENCE_MS });
  return answer.kind === "list" ? answer.items[1] : answer;
};

describe.each(sample(["5"], COMPOSE))("Compose %s", (_version, [program, ...words]) => {
  const compose = (...args: readonly string[]): string =>
    execFileSync(program, [...words, "-p", "redlock-lab-test", "-f", FILE, ...args], {
      encoding: "utf8",
      env: { ...process.env, ...engine.environment, APPENDFSYNC: "always" },
      stdio: ["ignore", "pipe", "pipe"],
    });

  test(
    "starts five masters and a Toxiproxy, runs scenarios on them, and removes them",
    async () => {
      try {
        compose("up", "-d");
        for (const port of MASTERS) {
          expect(await setting(port, "maxmemory-policy")).toEqual({ kind: "text", text: "noeviction" });
          expect(await setting(port, "appendfsync")).toEqual({ kind: "text", text: "always" });
          // On a disk that other tests keep busy, one fsync can outlast a lock's TTL.
          await askRedis(port, ["CONFIG", "SET", "appendonly", "no"], { limitMs: PATIENCE_MS });
        }
        const published = engine
          .docker("ps", "--format", "{{.Ports}}")
          .split(/, |\n/)
          .filter((port) => port.includes("->"));
        expect(published.length).toBeGreaterThan(0);
        expect(published.filter((address) => !address.startsWith("127.0.0.1:"))).toEqual([]);

        const nodes = MASTERS.map((port) => `redis://127.0.0.1:${String(port)}`).join(",");
        const where = ["--backend", "external", "--nodes", nodes, "--toxiproxy", "http://127.0.0.1:8474"];
        const { exitCode, out, err } = await redlockLab(["run", "S20", ...where, "--out", "results"], {
          cwd,
        });
        expect(exitCode, out + err).toBe(0);
        for (const port of MASTERS) {
          expect(await askRedis(port, ["DBSIZE"], { limitMs: PATIENCE_MS })).toEqual({
            kind: "number",
            value: 0,
          });
        }
      } finally {
        compose("down", "-v");
      }
      expect(engine.docker("ps", "--all", "--quiet").trim()).toBe("");
    },
    LIMIT_MS,
  );
});
