/** A lock finds the lab's servers through the environment. One that does not use them never passes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import type { ExploreReport } from "../../harness/modes/explore/output/explore-report.ts";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { reservePorts } from "../../harness/execution/infra/port-reservation.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { makeCertificate, type SelfSignedCertificate } from "../servers/self-signed-certificate.fixture.ts";
import { lockOnce } from "./one-worker.fixture.ts";
import { CLI_SCRIPT, eventually, redlockLab, spawnNode } from "./redlock-lab.fixture.ts";
import { releaseTest, sample } from "../sample.ts";

const { folder: cwd, write } = useLockFolder();

const PLAIN_DEL = write(
  "plain-del.mjs",
  `import { Redis } from "ioredis";
   const redis = new Redis(process.env.REDIS_URL).on("error", () => undefined);
   export const create = () => ({
     acquire: async (key, px) => (await redis.set(key, crypto.randomUUID(), "NX", "PX", px)) && key,
     release: (key) => redis.del(key),
   });`,
);

function run(backend: string, lock: readonly string[], url = "", variable = "REDIS_URL") {
  const options = ["--variant", "plain", "--fail-on", "bug", "--nodes", "1", "--backend", backend];
  return redlockLab(["run", "S25", ...options, ...lock], { cwd, env: { [variable]: url } });
}

/** The URL of a server that stands for the application's own Redis. It says yes to every command. */
async function ownServer(received: string[] = [], tls?: SelfSignedCertificate): Promise<string> {
  const {
    ports: [port],
    release,
  } = await reservePorts(1);
  const answer = (socket: Socket): void => {
    socket
      .on("error", () => undefined)
      .on("data", (bytes) => {
        received.push(String(bytes));
        for (const [, name] of String(bytes).matchAll(/\*\d+\r\n\$\d+\r\n(\w+)/g))
          socket.write(/eval|incr|del/i.test(name!) ? ":1\r\n" : "+OK\r\n");
      });
  };
  const server = tls
    ? createTlsServer({ key: tls.key, cert: tls.certificate }, answer)
    : createServer(answer);
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(async () => {
    server.close();
    await release();
  });
  return `${tls ? "rediss" : "redis"}://127.0.0.1:${port}`;
}

/** Starts another program, which keeps connecting to the server. @returns the server's port. */
function withNeighbour(url: string): string {
  const { port } = new URL(url);
  const dial = `net.connect(${port}, "127.0.0.1").on("error", () => {}).end().resume()`;
  const neighbour = spawn(process.execPath, ["-e", `setInterval(() => ${dial}, 2)`]);
  onTestFinished(() => void neighbour.kill());
  return port;
}

describe("a client that is created when its module loads", () => {
  test.each(sample(["simulated"], ["simulated", "local"]))("is tested on %s", async (backend) => {
    const result = await run(
      backend,
      ["--strategy", PLAIN_DEL],
      backend === "local" ? "" : await ownServer(),
    );

    expect(result).toMatchObject({ exitCode: 1, out: expect.stringContaining("unchecked-delete") });
  });
});

const ADAPTER = readFileSync(packageFile("tests/execution/adapters/adapter.fixture.mjs"), "utf8");
const adapterOn = (name: string, url: string) => `node ${write(name, ADAPTER.replace("urls[0]", url))}`;

describe("a server that the user has exported", () => {
  test("gets no command from a lock on REDIS_URL, which is tested on the lab's server", async () => {
    const received: string[] = [];
    const result = await run("local", ["--strategy", PLAIN_DEL], await ownServer(received));

    expect(result).toMatchObject({ exitCode: 1, out: expect.stringContaining("unchecked-delete") });
    expect(received).toEqual([]);
  });

  test.each(
    sample(
      ["conform"],
      [
        ["conform", "--", "sh", "-c"],
        ["run", "S25", "--variant", "plain", "--fail-on", "bug", "--backend", "local", "--exec"],
      ],
    ),
  )("gets no command from an adapter in %s", async (...command) => {
    const received: string[] = [];
    const { exitCode, out, err } = await redlockLab(
      [...command, adapterOn("exported.mjs", "process.env.REDIS_URL")],
      { cwd, env: { REDIS_URL: await ownServer(received) } },
    );

    expect({ exitCode, received }, out + err).toEqual({ exitCode: 0, received: [] });
  });

  test("gets no request from a lock on Upstash", async () => {
    const received: string[] = [];
    const source = `const { UPSTASH_REDIS_REST_URL: url } = process.env;
      const send = async (...words) => (await (await fetch(url, { method: "POST", body: JSON.stringify(words) })).json()).result;
      export const create = () => ({
        acquire: async (key, px) => (await send("SET", key, crypto.randomUUID(), "NX", "PX", px)) && key,
        release: (key) => send("DEL", key),
      });`;
    const url = (await ownServer(received)).replace("redis", "http");
    const result = await lockOnce(write("upstash.mjs", source), { UPSTASH_REDIS_REST_URL: url });

    expect(result).toMatchObject({ outcome: "locked" });
    expect(received).toEqual([]);
  });

  test("gets no command from a lock that leaves its key to expire, and counts its releases on urls", async () => {
    const received: string[] = [];
    const source = `import { Redis } from "ioredis";
      import * as plain from ${JSON.stringify(PLAIN_DEL)};
      export function create({ urls }) {
        const node = new Redis(urls[0]).on("error", () => {});
        return { ...plain.create(), release: () => node.incr("releases") };
      }`;
    const { outcome, text } = await lockOnce(write("counting.mjs", source), {
      REDIS_URL: await ownServer(received),
    });

    expect(outcome, text).toBe("locked");
    expect(received).toEqual([]);
  });

  test("gets no command from a lock on REDIS_URL if that is a rediss URL", async () => {
    const received: string[] = [];
    const tls = makeCertificate();
    const options = `process.env.REDIS_URL.startsWith("rediss") ? { tls: { ca: ${JSON.stringify(tls.certificate)} } } : {}`;
    const source = readFileSync(PLAIN_DEL, "utf8").replace("REDIS_URL", `REDIS_URL, ${options}`);
    const result = await lockOnce(write("tls.mjs", source), { REDIS_URL: await ownServer(received, tls) });

    expect(result).toMatchObject({ outcome: "locked" });
    expect(received).toEqual([]);
  });
});

describe("the lab refuses", () => {
  /** PLAIN_DEL on a server whose address is in its source. */
  const lockOn = (name: string, url: string) =>
    write(name, readFileSync(PLAIN_DEL, "utf8").replace("process.env.REDIS_URL", JSON.stringify(url)));

  test.each([
    ["--strategy", (url: string) => lockOn("elsewhere.mjs", url)],
    ["--exec", (url: string) => adapterOn("adapter.mjs", JSON.stringify(url))],
  ])("%s with a lock on a Redis that the user has allowed", async (option, lockFor) => {
    const url = await ownServer();
    const result = await run("local", [option, lockFor(url), "--allow-server", new URL(url).host]);

    expect(result).toMatchObject({ exitCode: 64, err: expect.stringMatching(/without\s+storing\s+it/) });
  });

  test.each(
    sample(
      ["its token counter"],
      [
        ["an unrelated key", 'set("app:started", "1")'],
        ["its token counter", 'incr(key + ":token")'],
      ],
    ),
  )("a lock on the Redis for data, with %s on the nodes", async (_name, command) => {
    const source = `import { Redis } from "ioredis";
      import * as plain from ${JSON.stringify(write("inner.mjs", readFileSync(PLAIN_DEL, "utf8").replace("REDIS_URL", "CHAOS_DATA_URL")))};
      export function create({ urls }) {
        const [node, lock] = [new Redis(urls[0]), plain.create()];
        return { ...lock, acquire: (key, ms) => node.${command}.then(() => lock.acquire(key, ms)) };
      }`;
    const result = await run("local", ["--strategy", write("side.mjs", source)]);

    expect(result).toMatchObject({ exitCode: 64, err: expect.stringMatching(/Redis\s+for\s+data/) });
  });

  test("an adapter that connects to another Redis server for each command, beside a neighbour", async () => {
    const url = await ownServer();
    const source = `import { once } from "node:events";
      import { connect } from "node:net";
      import { createInterface } from "node:readline";
      console.log(JSON.stringify({ type: "hello", protocol: 1, topology: "single" }));
      for await (const line of createInterface({ input: process.stdin })) {
        const socket = connect(${withNeighbour(url)}, "127.0.0.1");
        await once(socket.end(${JSON.stringify("*1\r\n$4\r\nPING\r\n")}).resume(), "close");
        console.log(JSON.stringify({ id: JSON.parse(line).id, type: "ok" }));
      }`;
    const adapter = `node ${write("dialling.mjs", source)}`;
    const result = await run("local", ["--exec", adapter, "--allow-server", new URL(url).host]);

    expect(result).toMatchObject({ exitCode: 64, err: expect.stringContaining("another server") });
  });

  test.each([
    ["memory", "true", "process.env.REDIS_URL"],
    ["http", 'fetch(process.env.REDIS_URL.replace("redis", "http"))', "UPSTASH_REDIS_REST_URL"],
  ])("a simulated lock on %s, and does not advise real servers", async (name, answer, advice) => {
    const source = `export const create = () => ({ acquire: async () => ${answer}, release() {} });`;
    const { exitCode, err } = await run("simulated", ["--strategy", write(`${name}.mjs`, source)]);

    expect({ exitCode, err }).toEqual({ exitCode: 64, err: expect.stringContaining(advice) });
    expect(err).not.toContain("--backend");
  });
});

test("Ctrl-C ends a warm-up that keeps failing, and does not wait for its error", async () => {
  const source = `import { writeFileSync } from "node:fs";
    setTimeout(() => writeFileSync("waited", ""), 50_000);
    export const create = () => ({ acquire() { writeFileSync("asked", ""); throw new Error("bad name"); }, release() {} });`;
  const command = "run S25 --nodes 1 --backend local --strategy".split(" ");
  const lab = spawnNode([CLI_SCRIPT, ...command, write("failing.mjs", source)], { cwd });
  expect(await eventually(() => existsSync(`${cwd}/asked`))).toBe(true);
  lab.child.kill("SIGINT");

  expect(await lab.ended, lab.text()).toBe(130);
  expect(existsSync(`${cwd}/waited`)).toBe(false);
});

releaseTest(
  "an adapter that keeps its lock in files still runs, although a neighbour keeps connecting to a Redis server",
  async () => {
    withNeighbour(await ownServer());
    const source = `import fs from "node:fs";
      import { createInterface } from "node:readline";
      const send = (message) => console.log(JSON.stringify(message));
      const files = new Map();
      send({ type: "hello", protocol: 1, topology: "single" });
      for await (const line of createInterface({ input: process.stdin })) {
        const { id, type, resource, ttlMs, lease } = JSON.parse(line);
        try {
          if (type === "acquire") {
            const validUntilMs = Date.now() + ttlMs;
            const file = ${JSON.stringify(cwd)} + "/" + encodeURIComponent(resource);
            if (fs.existsSync(file) && Number(fs.readFileSync(file + "/until")) + 50 < Date.now()) fs.rmSync(file, { recursive: true });
            fs.mkdirSync(file);
            fs.writeFileSync(file + "/until", String(validUntilMs));
            files.set(id, { file, validUntilMs });
          }
          if (type === "release" && Date.now() < files.get(lease).validUntilMs) fs.rmSync(files.get(lease).file, { recursive: true });
          send({ id, type: "ok", validUntilMs: files.get(id)?.validUntilMs });
        } catch {
          send({ id, type: "refused" });
        }
      }`;
    const command = `node ${write("files.mjs", source)}`;

    const { exitCode, out, err } = await run("local", ["--exec", command]);
    expect(exitCode, out + err).toBe(0);
    expect(out + err).toMatch(/no\s+fault\s+of\s+a\s+node/);
  },
);

releaseTest(
  "a failed search stops early unless --schedules is given, and counts the same on any number of threads",
  async () => {
    const search = async (...options: string[]): Promise<ExploreReport> =>
      JSON.parse(
        (await redlockLab(["explore", "--json", "--strategy", PLAIN_DEL, ...options], { cwd })).out,
      ) as ExploreReport;
    const alone = await search();

    expect(alone).toMatchObject({ exitCode: 1, stoppedEarly: true, tally: { scheduleCount: 100 } });
    const { tally } = await search("--schedules", "250", "--threads", "2");
    expect(tally.scheduleCount).toBe(250);
    expect((await search("--schedules", "250", "--threads", "1")).tally).toEqual(tally);
  },
);
