/** A lock module gets the same reception in simulation and on real servers. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { writeDecoratedApp } from "../execution/whole-stack/applications.fixture.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { redlockLab } from "./redlock-lab.fixture.ts";
import { sample } from "../sample.ts";

const { folder, lock, write } = useLockFolder();
mkdirSync(join(folder, "app"));
lock({ top: "enum Kind { Lock } export const kind: Kind = Kind.Lock;" }, "app/index.ts");
write("settings.json", "{}");

function run(strategy: string, backend: string) {
  const options = ["--variant", "plain", "--fail-on", "bug", "--backend", backend, "--strategy", strategy];
  // ioredis applies the timeout to its handshake too. While these tests start together, that takes over 50 ms.
  const patient = ["--node-timeout-ms", "1000", "--ttl-ms", "4000"];
  return redlockLab(["run", "S25", ...options, ...patient], { cwd: folder });
}

const onClient = (imports: string, connect: string): string => `${imports}
  export async function create({ urls }) {
    const { hostname: host, port } = new URL(urls[0]);
    const client = ${connect};
    return { acquire: (key) => client.set(key, "v"), release: () => {} };
  }`;

const CLUSTER = onClient('import { Cluster } from "ioredis";', 'new Cluster(urls).on("error", () => {})');
const POSTGRES = onClient(
  'import pg from "pg";',
  'await new pg.Client({ host, port, user: "lab" }).connect()',
);

describe.concurrent.each(sample(["simulated"], ["simulated", "local"]))("on %s", (backend) => {
  test.each([
    ["late.mjs", 'export const create = async (worker) => (await import("./app/index.ts")).create(worker);'],
    [
      "bundler.mjs",
      'import "./settings.json"; export { create } from "./app"; require("node:os"); __dirname;',
    ],
  ])("the wrapper %s loads a TypeScript lock", async (name, source) => {
    const { exitCode, out, err } = await run(write(`${backend}-${name}`, source), backend);

    expect(exitCode, out + err).toBe(0);
  });

  test("an application gets its decorator metadata", async () => {
    const { exitCode, out, err } = await run(writeDecoratedApp({ folder, lock, write }, backend), backend);

    expect(exitCode, out + err).toBe(0);
  });

  test.each(["process.exit(1)", 'throw new Error("bad settings")'])(
    "the user reads what an application printed before %s",
    async (end) => {
      const top = `console.log("\\x1b[31mSet REGION.\\nCACHE is redis://:secret@cache"); ${end};`;
      const { exitCode, out, err } = await run(lock({ top }, `${backend}-ends-${end.length}.mjs`), backend);

      expect(out + err).toMatch(/ Set REGION\.\s+CACHE is redis:\/\/:\*\*\*@cache/);
      expect(exitCode).toBeGreaterThanOrEqual(64);
    },
  );

  test.each([
    ["needs a Redis Cluster", CLUSTER],
    ["does not speak Redis", POSTGRES],
  ])("a module that %s is told so", async (reason, source) => {
    const { exitCode, err } = await run(write(`${backend}-${source.length}.mjs`, source), backend);

    expect(err).toContain(reason);
    expect(exitCode).toBe(64);
  });
});
