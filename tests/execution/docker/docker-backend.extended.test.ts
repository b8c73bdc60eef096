/** Scenarios on containers, and their cleanup however the lab ends. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { createDockerBackend } from "../../../harness/execution/backends/docker/docker-backend.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { redlockLab } from "../../cli/redlock-lab.fixture.ts";
import { eventually, type LabProcess, startLab } from "../../cli/redlock-lab.fixture.ts";
import { planWithFault } from "../local/consensus.fixture.ts";
import { faultBetweenSales } from "../local/postgres.fixture.ts";
import { ISOLATE_LEADER, ONLY_W2, runFailover, tokensOf } from "../local/sentinel.fixture.ts";
import { startEngine, type TestEngine } from "./docker-engine.fixture.ts";
import { releaseTest, sample } from "../../sample.ts";

const ENGINE_LIMIT_MS = 120_000;
const SCENARIOS_LIMIT_MS = 180_000;

let engine: TestEngine;
let lab: LabProcess | undefined;

beforeAll(async () => {
  engine = await startEngine();
}, ENGINE_LIMIT_MS);

afterAll(() => engine.stop());

afterEach(async () => {
  lab?.child.kill("SIGKILL");
  await lab?.ended;
  lab?.remove();
});

function start(...args: readonly string[]): LabProcess {
  lab = startLab(["run", ...args, "--backend", "docker"], engine.environment);
  return lab;
}

async function expectNothingLeft(running: LabProcess): Promise<void> {
  const left = () => [...engine.leftovers(), ...running.processes(), ...running.temporaryFiles()];
  await eventually(() => left().length === 0);
  expect(left()).toEqual([]);
}

/** Toxiproxy, the counter and five nodes, with the ports that they publish. */
async function untilAllRun(running: LabProcess): Promise<readonly string[]> {
  const lines = () => engine.docker("ps", "--format", "{{.Names}} {{.Ports}}").trim().split("\n");
  expect(await eventually(() => lines().length === 7), running.text()).toBe(true);
  return lines();
}

async function dockerBackend(): ReturnType<typeof createDockerBackend> {
  for (const [name, value] of Object.entries(engine.environment)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const images = {
    redis: engine.environment["REDIS_IMAGE"]!,
    toxiproxy: engine.environment["TOXIPROXY_IMAGE"]!,
  };
  return await createDockerBackend({ images });
}

describe("the docker backend", () => {
  releaseTest(
    "catches the stock service overselling",
    async () => {
      const service = [process.execPath, packageFile("examples/stock-service/service.mjs")];
      const options = "--backend docker --duration 1s --fault-duration 2s".split(" ");
      lab = startLab(["chaos", ...options, ...service], engine.environment);

      expect(await lab.ended, lab.text()).toBe(1);
      await expectNothingLeft(lab);
    },
    SCENARIOS_LIMIT_MS,
  );

  test.each(sample(["etcd"], ["etcd", "zookeeper"]))(
    "replaces the leader of %s with an empty container",
    async (system) => {
      const backend = await dockerBackend();
      const plan = planWithFault(system, { kind: "exchange-node", node: "leader" });

      const { events } = await backend.play(plan, { signal: new AbortController().signal });

      const tokens = events.flatMap((event) =>
        event.kind === "acquire-granted" ? [BigInt(event.fencingToken!)] : [],
      );
      expect(events.map(({ kind }) => kind)).toContain("node-up");
      expect(tokens[1]).toBeGreaterThan(tokens[0]!);
      expect(engine.leftovers()).toEqual([]);
    },
    SCENARIOS_LIMIT_MS,
  );

  releaseTest(
    "replication: Sentinels replace an isolated primary",
    async () => {
      const events = await runFailover(await dockerBackend(), "sentinel-wait", ISOLATE_LEADER);
      expect(tokensOf(events)).toEqual(ONLY_W2);
      expect(engine.leftovers()).toEqual([]);
    },
    SCENARIOS_LIMIT_MS,
  );

  releaseTest(
    "replication: a promoted replica takes over its master's address",
    async () => {
      const running = start("S35", "--variant", "replicated", "--ttl-ms", "3000");
      expect(await running.ended, running.text()).toBe(0);
    },
    SCENARIOS_LIMIT_MS,
  );

  releaseTest(
    "runs PostgreSQL as a lock server and as the workload's database",
    async () => {
      const backend = await dockerBackend();
      const plan = faultBetweenSales("postgres-advisory", { kind: "crash-node", node: "A", downForMs: 0 });
      const jump = {
        id: "jump",
        when: { kind: "at", atMs: 0 },
        fault: { kind: "jump-clock", node: "A", byMs: 100 },
      } as const;

      const { events } = await backend.play(
        { ...plan, faults: [jump, ...plan.faults] },
        { signal: new AbortController().signal },
      );

      expect(events.find(({ kind }) => kind === "rows-counted")).toMatchObject({
        fenced: { stock: { sales: 4, lostUpdates: 0 } },
      });
      expect(engine.leftovers()).toEqual([]);
    },
    SCENARIOS_LIMIT_MS,
  );

  test(
    "shows a clock jump, a crash, a power loss and stalled nodes as expected",
    async () => {
      const running = start("S07", "S14", "S15", "S43", "--variant", "plain");
      expect(await running.ended, running.text()).toBe(0);
      const results = readdirSync(running.out)
        .filter((name) => /^S\d+-/.test(name))
        .map((name): unknown => JSON.parse(readFileSync(join(running.out, name, "result.json"), "utf8")));
      expect(results).toHaveLength(4);
      for (const result of results) expect(result).toMatchObject({ outcome: "matched", backend: "docker" });
      const changes =
        readFileSync(join(running.out, "S14-plain-1", "history.jsonl"), "utf8").match(
          /.*"cause":"command".*/g,
        ) ?? [];
      expect(new Set(changes.map((line) => /"sender":"(\w+)"/.exec(line)?.[1]))).toEqual(new Set(["worker"]));
      await expectNothingLeft(running);
    },
    SCENARIOS_LIMIT_MS,
  );

  test("publishes ports of Toxiproxy alone, on 127.0.0.1 alone", async () => {
    const running = start("S01", "--variant", "plain");
    for (const line of await untilAllRun(running)) {
      const [name = "", ...ports] = line.split(/,? /);
      if (name.endsWith("-toxiproxy"))
        expect(ports.join()).toMatch(/^(127\.0\.0\.1:\d+(-\d+)?->\d+(-\d+)?\/tcp,?)+$/);
      else expect(ports.join(), name).toBe("");
    }
    running.child.kill("SIGINT");
    await running.ended;
    await expectNothingLeft(running);
  });
});

describe("an image in which the clock shim cannot be compiled", () => {
  test("skips only the scenarios that need it, with the reason", async () => {
    const image = "redlock-lab/redis:without-shim";
    const container = engine.docker("create", engine.environment["REDIS_IMAGE"] ?? "").trim();
    engine.docker("commit", "--change", "LABEL redlock-lab.clock-shim=none", container, image);
    engine.docker("rm", container);
    // S19 needs a reply from every remaining node, and a busy machine stalls for longer than its usual timeout.
    const patient = ["--node-timeout-ms", "300", "--ttl-ms", "5s"];
    const running = start("S07", "S19", "--variant", "plain,refused", ...patient, "--redis-image", image);
    const code = await running.ended;
    engine.docker("image", "rm", image);
    expect(code, running.text()).toBe(2);
    expect(running.text()).toMatch(/^S19 +refused +1 of 1 .* passed$/m);
    expect(running.text().replaceAll(/\s+/g, " ")).toMatch(
      /S07 plain.*clock shim, which could not be compiled in redlock-lab\/redis:without-shim/,
    );
    await expectNothingLeft(running);
  });
});

releaseTest("PostgreSQL never gets the clock shim of the Redis image", async () => {
  const image = "redlock-lab/postgres:without-shim";
  const container = engine.docker("create", engine.environment["POSTGRES_IMAGE"]!, "sh").trim();
  engine.docker("commit", "--change", "LABEL redlock-lab.clock-shim=none", container, image);
  engine.docker("rm", container);
  onTestFinished(() => void engine.docker("image", "rm", image));
  const backend = await dockerBackend();
  vi.stubEnv("POSTGRES_IMAGE", image);
  const plan = faultBetweenSales("postgres-advisory", { kind: "jump-clock", node: "A", byMs: 100 });

  await expect(backend.play(plan, { signal: new AbortController().signal })).rejects.toMatchObject({
    name: "UnsupportedError",
    message: expect.stringContaining(`could not be compiled in ${image}`),
  });
});

describe("an unavailable image", () => {
  /** No server listens there. */
  const IMAGE = "127.0.0.1:1/nobody/redis:8";
  const SENTENCE =
    /The image 127\.0\.0\.1:1\/nobody\/redis:8 is missing and cannot be pulled \(.+\)\. To get a stand-in: bash \S*scripts\/build-images\.sh$/m;

  test("exits 70 with a one-sentence error, and nothing is started or written", async () => {
    const running = start("S01", "--redis-image", IMAGE);
    expect(await running.ended, running.text()).toBe(70);
    expect(running.text()).toMatch(SENTENCE);
    expect(existsSync(running.out)).toBe(false);
    await expectNothingLeft(running);
  });

  test("is one line in doctor's output", async () => {
    const env = { ...engine.environment, REDIS_IMAGE: IMAGE };
    const { exitCode, out } = await redlockLab(["doctor", "--backend", "docker"], { cwd: tmpdir(), env });
    expect(exitCode, out).toBe(70);
    expect(out).toMatch(/^missing +Docker engine +only --backend docker needs it: The image\s/m);
    expect(out.replaceAll(/\n +/g, " ")).toMatch(SENTENCE);
  });
});

describe("nothing is left", () => {
  releaseTest("after SIGKILL while the clock shim is being compiled", async () => {
    const image = "redlock-lab/redis:to-compile-in";
    const container = engine.docker("create", engine.environment["REDIS_IMAGE"] ?? "").trim();
    engine.docker("commit", "--change", "LABEL redlock-lab.clock-shim=none", container, image);
    engine.docker("rm", container);
    const cache = mkdtempSync(join(tmpdir(), "redlock-lab-cache-"));
    lab = startLab(["run", "S07", "--backend", "docker", "--redis-image", image], {
      ...engine.environment,
      XDG_CACHE_HOME: cache,
    });
    const unfinished = () => readdirSync(cache, { recursive: true, encoding: "utf8" }).slice(1);
    const isCompiling = () =>
      unfinished().length > 0 && engine.leftovers().some((name) => name.endsWith("-shim"));
    expect(await eventually(isCompiling), lab.text()).toBe(true);
    lab.child.kill("SIGKILL");
    await lab.ended;
    await expectNothingLeft(lab);
    expect(await eventually(() => unfinished().length === 0), unfinished().join()).toBe(true);
    engine.docker("image", "rm", image);
    rmSync(cache, { recursive: true });
  });

  releaseTest("after Ctrl-C during a scenario, and finished results are written", async () => {
    const running = start("S01", "--variant", "plain");
    await untilAllRun(running);
    running.child.kill("SIGINT");
    expect(await running.ended, running.text()).toBe(130);
    expect(existsSync(join(running.out, "result.json"))).toBe(true);
    await expectNothingLeft(running);
  });

  test("after SIGKILL of the lab during a scenario", async () => {
    const running = start("S01", "--variant", "plain");
    await untilAllRun(running);
    running.child.kill("SIGKILL");
    await running.ended;
    await expectNothingLeft(running);
  });

  releaseTest("after SIGKILL while containers are being started", async () => {
    const running = start("S14", "S19", "--concurrency", "2");
    expect(await eventually(() => engine.leftovers().length >= 2), running.text()).toBe(true);
    running.child.kill("SIGKILL");
    await running.ended;
    await expectNothingLeft(running);
  });

  releaseTest("when Redis exits at once: exit 70, and its last lines are printed once", async () => {
    // In this image, `cat` stands in for Redis, and refuses its arguments.
    const id = engine.docker("create", engine.environment["REDIS_IMAGE"]!).trim();
    engine.docker("cp", "--follow-link", "/bin/cat", `${id}:/usr/bin/redis-server`);
    const image = engine.docker("commit", id).trim();
    engine.docker("rm", id);
    onTestFinished(() => void engine.docker("rmi", image));
    const running = start("S01", "--repeat", "3", "--redis-image", image);

    expect(await running.ended, running.text()).toBe(70);
    expect(running.text().match(/unrecognized\s+option/g), running.text()).toHaveLength(1);
    expect(running.text()).not.toContain("cannot join");
    await expectNothingLeft(running);
  });

  releaseTest("when the program of an image does not start: exit 70, and it says why", async () => {
    const image = engine.environment["TOXIPROXY_IMAGE"] ?? "";
    const running = start("S01", "--variant", "plain", "--redis-image", image);
    expect(await running.ended, running.text()).toBe(70);
    expect(running.text().replaceAll(/\s+/g, " ")).toMatch(
      /Docker did not start node \w+: .*redis-server.*not found/,
    );
    await expectNothingLeft(running);
  });
});

test.for(sample([], ["sentinel", "cluster"]))(
  "chaos fails a %s topology over, with TLS and a password",
  { timeout: SCENARIOS_LIMIT_MS },
  async (topology) => {
    const options = `--topology ${topology} --tls --password --faults failover --instances 2 --duration 1s`;
    const service = [
      process.execPath,
      packageFile("tests/modes/chaos/topology-service.fixture.mjs"),
      topology,
      "tls",
    ];
    lab = startLab(
      ["chaos", "--backend", "docker", "--fail-on", "bug", ...options.split(" "), "--", ...service],
      engine.environment,
    );

    expect(await lab.ended, lab.text()).toBe(0);
    expect(lab.text()).toContain("The failover of A lost");
    await expectNothingLeft(lab);
  },
);
