/** The user's own Redis has data under the lab's resource names. The code under test sends it no command, unless the user allows it. */
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { Redis } from "ioredis";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { probeAdapter } from "../../harness/execution/adapter.ts";
import { listen, upstashFor } from "../../harness/execution/clients/module/upstash-server.ts";
import { Closers } from "../../harness/execution/infra/async.ts";
import { reservePorts } from "../../harness/execution/infra/port-reservation.ts";
import { findRedisServer, requireProgram } from "../../harness/execution/infra/programs.ts";
import { crashNode, useCluster, useLab } from "../../harness/testkit/vitest.ts";
import { startExternalCluster } from "../execution/external/external-cluster.fixture.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { sample } from "../sample.ts";
import { type RedisServers, startRedisServers } from "../servers/redis-servers.fixture.ts";
import { makeCertificate } from "../servers/self-signed-certificate.fixture.ts";
import { lockOnce } from "./one-worker.fixture.ts";
import { redlockLab } from "./redlock-lab.fixture.ts";

const { folder: cwd, write, lock: textbookLock } = useLockFolder();
const PASSWORD = "own-secret";
const RUN = "run S25 --variant plain --nodes 1 --fail-on bug";
const LOCAL = `${RUN} --backend local`;

let servers: RedisServers;
let own: Redis;
let url = "";
let address = "";

beforeAll(async () => {
  servers = await startRedisServers(1);
  await servers.ask("A", "ACL", "SETUSER", "app", "on", `>${PASSWORD}`, "~*", "+@all");
  url = `${servers.urls[0]!.replace("//", `//app:${PASSWORD}@`)}/2`;
  address = new URL(url).host;
  own = new Redis(url);
});
afterAll(async () => {
  own.disconnect();
  await servers.close();
});
beforeEach(async () => {
  await own.multi().flushall().set("orders", "live").rpush("jobs", 1, 2, 3).set("tokens", 7000).exec();
  await own.config("RESETSTAT");
});

async function commandsReceived(): Promise<readonly string[]> {
  const names = (await own.info("commandstats")).match(/(?<=cmdstat_)[\w|]+/g) ?? [];
  return names.filter((name) => name !== "config|resetstat");
}

async function lab(command: string, last: readonly string[], env: Record<string, string> = {}) {
  const { exitCode, out, err } = await redlockLab([...command.split(" "), ...last], { cwd, env });
  return { exitCode, text: (out + err).replaceAll(/\s+/g, " ") };
}

const clientOf = (target: string) => `new Redis(${target}).on("error", () => {})`;
const fixed = () => clientOf(JSON.stringify(url));
const BY_URL = clientOf("process.env.REDIS_URL");
const BY_HOST = clientOf(
  "{ host: process.env.REDIS_HOST, port: Number(process.env.REDIS_PORT), username: process.env.REDIS_USERNAME, password: process.env.REDIS_PASSWORD }",
);

let lockCount = 0;
/** A correct lock. Its second client takes a job when it starts, and raises a counter for each grant. */
const lockWith = (lockClient: string, dataClient: string): string =>
  write(
    `two-clients-${++lockCount}.mjs`,
    `import { Redis } from "ioredis";
     export async function create({ dataUrl }) {
       const [node, data] = [${lockClient}, ${dataClient}];
       await data.lpop("jobs");
       return {
         async acquire(name, px) {
           const lease = [name, crypto.randomUUID()];
           return (await node.set(...lease, "NX", "PX", px)) && (await data.incr("tokens")) && lease;
         },
         release: (lease) => node.eval("return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0", 1, ...lease),
       };
     }`,
  );

const ADAPTER = write(
  "adapter.mjs",
  `import { createInterface } from "node:readline";
   const { create } = await import(process.argv[2]);
   const leases = new Map();
   const lock = await create({ dataUrl: process.env.CHAOS_DATA_URL });
   console.log(JSON.stringify({ type: "hello", protocol: 1, topology: "single" }));
   for await (const line of createInterface({ input: process.stdin })) {
     const { id, type, resource, ttlMs, lease } = JSON.parse(line);
     leases.set(id, type === "init" || (await (type === "acquire" ? lock.acquire(resource, ttlMs) : lock.release(leases.get(lease)))));
     console.log(JSON.stringify({ id, type: leases.get(id) ? "ok" : "refused" }));
   }
   process.exit();`,
);
const adapted = (lock: string) => `node ${ADAPTER} ${lock}`;

const exported = () => ({
  REDIS_URL: url,
  REDIS_HOST: "127.0.0.1",
  REDIS_PORT: new URL(url).port,
  REDIS_USERNAME: "app",
  REDIS_PASSWORD: PASSWORD,
  CACHE_URL: url,
});

describe("variables that name the user's Redis lead to the lab's servers", () => {
  const BY_CACHE = clientOf("process.env.CACHE_URL");

  test.each([
    ["host and port", LOCAL, BY_HOST, BY_HOST],
    ["host and port, simulated", RUN, BY_HOST, BY_HOST],
    ["a second client", LOCAL, BY_URL, BY_HOST],
    ["another variable", LOCAL, BY_URL, BY_CACHE],
    ["dataUrl", LOCAL, BY_URL, clientOf("dataUrl")],
    ["dataUrl, simulated", RUN, BY_URL, clientOf("dataUrl")],
  ])("%s", async (_name, command, lockClient, dataClient) => {
    const { exitCode, text } = await lab(
      command,
      ["--strategy", lockWith(lockClient, dataClient)],
      exported(),
    );

    expect([exitCode, await commandsReceived()], text).toEqual([0, []]);
  });

  test("for an adapter", async () => {
    const { exitCode, text } = await lab(LOCAL, ["--exec", adapted(lockWith(BY_HOST, BY_CACHE))], exported());

    expect([exitCode, await commandsReceived()], text).toEqual([0, []]);
  });

  test("for an adapter's first start without redis-server", async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("CACHE_URL", url).stubEnv("REDIS_SERVER", join(cwd, "missing"));

    expect(await probeAdapter({ exec: adapted(lockWith(BY_URL, BY_CACHE)) })).toBeDefined();
    expect(await commandsReceived()).toEqual([]);
  });

  test("and a lock on the Redis for data is refused, with the variable's name", async () => {
    const { outcome, text } = await lockOnce(lockWith(BY_CACHE, BY_URL), exported());

    expect([outcome, await commandsReceived()]).toEqual(["refused", []]);
    expect(text).toMatch(/without storing it.*CACHE_URL/s);
  });

  test("also if it caches an entry with the lock's name on the nodes", async () => {
    const source = `import { Redis } from "ioredis";
      import * as inner from ${JSON.stringify(lockWith(BY_CACHE, BY_CACHE))};
      export async function create(worker) {
        const [cache, lock] = [${BY_URL}, await inner.create(worker)];
        return { ...lock, acquire: (name, px) => cache.set("seen:" + name, 1, "EX", 60).then(() => lock.acquire(name, px)) };
      }`;

    expect(await lockOnce(write("caching.mjs", source), exported())).toEqual({
      outcome: "refused",
      text: expect.stringContaining("Redis for data"),
    });
  });

  test("but a lock in another store may count there", async () => {
    const source = `import { Redis } from "ioredis";
      export const create = ({ dataUrl }, data = ${clientOf("dataUrl")}) => ({ acquire: (name) => data.incr(name), release() {} });`;

    expect((await lockOnce(write("counting.mjs", source))).outcome).not.toBe("refused");
  });
});

describe("a module with a fixed address is stopped before its first command", () => {
  test.each([
    LOCAL,
    RUN,
    "explore --nodes 1 --backend local",
    "evaluate --nodes 1 --backend local --candidates single --faults none",
  ])("by %s", async (command) => {
    const { exitCode, text } = await lab(command, ["--strategy", lockWith(BY_URL, fixed())]);

    expect([exitCode, await commandsReceived()], text).toEqual([64, []]);
    expect(text).toContain(address);
    expect(text).not.toContain(PASSWORD);
  });

  test("by a replay under Sentinel, which also refuses a lock on an allowed server", async () => {
    await lab("run S25 --variant plain --nodes 3 --out", ["stored"]);
    const plan = JSON.parse(readFileSync(join(cwd, "stored/S25-plain-1/schedule.json"), "utf8")) as object;
    const strategy = lockWith(fixed(), clientOf("dataUrl"));
    const schedule = write("sentinel.json", JSON.stringify({ ...plan, system: "sentinel", strategy }));
    const stopped = await lab("replay --backend local", [schedule]);
    expect([stopped.exitCode, await commandsReceived()], stopped.text).toEqual([64, []]);

    const allowed = await lab("replay --backend local --allow-server", [address, schedule]);
    expect(allowed).toEqual({ exitCode: 64, text: expect.stringContaining("without storing it") });
  });

  test("by the kit, even if it connects only after a fault", async () => {
    const strategy = textbookLock({
      top: `const standby = new Redis(${JSON.stringify(url)}, { lazyConnect: true });`,
      send: '(words[1] === "orders" && node.status !== "ready" ? standby : node).call(...words)',
    });
    const kit = await useLab({ backend: "local", nodes: 1, strategy });
    kit.inject(crashNode("A", { downForMs: 1500 }));

    await expect(kit.verdict()).rejects.toThrow(`add "${address}" to the option allowServers`);
    expect(await commandsReceived()).toEqual([]);
  });

  test("if it connects only when it closes", async () => {
    const { outcome } = await lockOnce(textbookLock({ close: `return ${fixed()}.del("orders");` }));

    expect([outcome, await commandsReceived()]).toEqual(["refused", []]);
  });
});

describe("a connection that opens after the warm-up is stopped, and the printed remedy allows it", () => {
  const closers = new Closers();
  const env = { OWN_PORT: "", OWN_TLS_PORT: "", OWN_CA: "", OWN_HTTP: "", OWN_PATH: join(cwd, "late.sock") };
  const passOn = (client: Socket): void => {
    const upstream = connect(servers.server("A").port, "127.0.0.1");
    for (const socket of [client, upstream]) socket.on("error", () => undefined);
    client.pipe(upstream).pipe(client);
  };
  beforeAll(async () => {
    const { key, certificate: cert } = makeCertificate();
    const relay = createServer(passOn);
    await once(relay.listen(env.OWN_PATH), "listening");
    closers.add(() => void relay.close());
    env.OWN_PORT = new URL(url).port;
    env.OWN_TLS_PORT = String(await listen(createTlsServer({ key, cert }, passOn), closers));
    env.OWN_CA = cert;
    env.OWN_HTTP = await upstashFor({ url }, closers);
  });
  afterAll(() => closers.closeAll());

  const top = `import net from "node:net";
    const { env } = process, host = "127.0.0.1", port = Number(env.OWN_PORT);
    const open = (options) => new Redis({ host, port, ...options });`;

  test.each(
    sample(["TLS", "a Unix socket", "Upstash"], [
      ["TLS", "await open({ port: env.OWN_TLS_PORT, tls: { ca: env.OWN_CA } }).set(key, 1)"],
      ["a Unix socket", "await open({ path: env.OWN_PATH }).pipeline().get(key).set(key, 1).exec()"],
      [
        "Upstash",
        'await new (await import("@upstash/redis")).Redis({ url: env.OWN_HTTP, token: "x" }).set(key, 1)',
      ],
      ["a host name", 'await open({ host: "localhost", family: 4 }).set(key, 1)'],
      [
        "node-redis",
        'await (await (await import("redis-5")).createClient({ socket: { host, port } }).connect()).set(key, "1")',
      ],
      ["iovalkey", 'await new (await import("iovalkey")).Redis(port, host).set(key, 1)'],
      [
        "an inline command before the socket connects",
        'net.connect(port, host).end("SET " + key + " 1\\r\\n")',
      ],
    ] as const),
  )("%s", async (_name, send) => {
    const lock = textbookLock({ top, onAcquire: `if (key === "orders") { ${send}; }` });
    const stopped = await lockOnce(lock, env);
    expect([stopped.outcome, await commandsReceived()], stopped.text).toEqual(["refused", []]);

    const allowed = await lockOnce(lock, {}, [/add "(\S+)" to the option/.exec(stopped.text)![1]!]);
    expect(allowed.outcome, allowed.text).toBe("locked");
    expect(await commandsReceived()).toContain("set");
  });

  test("but not one to another store", async () => {
    const received: string[] = [];
    const store = createServer((socket) =>
      socket.once("data", (bytes) => socket.end(String(received.push(String(bytes))))),
    );
    const ask = `net.connect(${await listen(store, closers)}, host).on("data", done).write("\\0\\0\\0\\bselect 1\\n")`;
    const lock = textbookLock({
      top,
      onAcquire: `if (key === "orders") await new Promise((done) => ${ask});`,
    });

    expect(await lockOnce(lock)).toEqual({ outcome: "locked", text: "" });
    expect(received.at(-1)).toBe("\0\0\0\bselect 1\n");
  });
});

const CONSUMER = () =>
  write("consumer.mjs", `import { Redis } from "ioredis"; await ${fixed()}.lpop("jobs"); process.exit();`);
/** Locks whose thread or child process runs this file to its end. */
const SPAWNERS = {
  thread: (file: string) =>
    textbookLock({
      top: `import { Worker } from "node:worker_threads"; await new Promise((done) => new Worker("${file}").on("exit", done));`,
    }),
  process: (file: string) =>
    textbookLock({
      top: `import { spawnSync } from "node:child_process"; spawnSync(process.execPath, ["${file}"]);`,
    }),
};

test.each(["thread", "process"] as const)("a module's %s is stopped before it connects", async (kind) => {
  const { exitCode, text } = await lab(LOCAL, ["--strategy", SPAWNERS[kind](CONSUMER())]);

  expect([exitCode, await commandsReceived()], text).toEqual([64, []]);
  expect(text).toContain(`--allow-server ${address}`);
});

describe("where the guard cannot run", () => {
  /** This PATH has no C compiler. */
  const env = { PATH: join(cwd, "few-programs"), CC: "", REDIS_SERVER: "" };
  const FLAG = "--allow-server '*'";
  beforeAll(async () => {
    mkdirSync(env.PATH);
    symlinkSync(process.execPath, join(env.PATH, "node"));
    env.REDIS_SERVER = requireProgram(await findRedisServer()).path;
  });

  test.each<[string, () => readonly string[]]>([
    ["an adapter", () => [LOCAL, "--exec", adapted(lockWith(BY_URL, fixed()))]],
    ["a service", () => ["chaos --nodes 1 --", "node", CONSUMER()]],
    ["a module's thread", () => [LOCAL, "--strategy", SPAWNERS.thread(CONSUMER())]],
    [
      "a module's promisified process",
      () => [
        LOCAL,
        "--strategy",
        textbookLock({
          top: `await (await import("node:util")).promisify((await import("node:child_process")).execFile)(process.execPath, ["${CONSUMER()}"]);`,
        }),
      ],
    ],
    ["a module's process", () => [LOCAL, "--strategy", SPAWNERS.process(CONSUMER())]],
  ])("%s is not started", async (_name, words) => {
    const [command = "", ...last] = words();
    const { exitCode, text } = await lab(command, last, env);

    expect([exitCode, await commandsReceived()], text).toEqual([64, []]);
    expect(text).toContain("C compiler");
    expect(text).toContain(FLAG);
  });

  test("a module is still stopped before its first command", async () => {
    const { exitCode, text } = await lab(LOCAL, ["--strategy", lockWith(BY_URL, fixed())], env);

    expect([exitCode, await commandsReceived()], text).toEqual([64, []]);
    expect(text).toContain(`--allow-server ${address}`);
  });

  test.each<[string, () => readonly string[]]>([
    [
      "a module in TypeScript",
      () => [
        "--strategy",
        write("typed.ts", `${readFileSync(textbookLock({}), "utf8")}\nenum Kind { Lock }`),
      ],
    ],
    ["an adapter with the flag", () => ["--allow-server", "*", "--exec", adapted(lockWith(BY_URL, BY_URL))]],
    [
      "a thread with the flag",
      () => ["--allow-server", "*", "--strategy", SPAWNERS.thread(write("idle.mjs", ""))],
    ],
  ])("%s runs", async (_name, words) => {
    const { exitCode, text } = await lab(LOCAL, words(), env);

    expect(exitCode, text).toBe(0);
  });
});

describe("an allowed server", () => {
  const lock = lockWith(BY_URL, clientOf("process.env.CACHE_URL"));

  test.each([
    ["--strategy", lock],
    ["--exec", adapted(lock)],
  ])("keeps its variable, and is in the command that repeats the run: %s", async (...how) => {
    const { exitCode, text } = await lab(`${LOCAL} --json --allow-server`, [address, ...how], exported());

    expect(exitCode, text).toBe(0);
    expect(text).toMatch(new RegExp(`"replay": ?"[^"]*--allow-server ${address}`));
    expect(Number(await own.get("tokens"))).toBeGreaterThan(7000);
    expect(await own.get("orders")).toBe("live");
  });

  test("is allowServers in the kit", async () => {
    const strategy = lockWith(BY_URL, fixed());
    const kit = await useLab({ backend: "local", nodes: 1, strategy, allowServers: [address] });

    expect(await kit.verdict()).toHoldMutualExclusion();
    expect(Number(await own.get("tokens"))).toBeGreaterThan(7000);
  });

  test.each([
    [`${RUN} --allow-server localhost:6379`, "reaches no real server"],
    [`${LOCAL} --allow-server redis://app:${PASSWORD}@cache:6379`, "must be host:port"],
  ])("%s is refused", async (command, reason) => {
    const { exitCode, text } = await lab(command, ["--strategy", lock]);

    expect({ exitCode, text }).toEqual({ exitCode: 64, text: expect.stringContaining(reason) });
    expect(text).not.toContain(PASSWORD);
  });
});

test("an external node gets no flush, and is not the Redis for data", async () => {
  const external = await startExternalCluster(1, "19401-19445");
  onTestFinished(() => external.close());
  await external.ask("A", "SET", "page", "kept");
  const top = `await ${BY_URL}.flushall(); await ${clientOf("process.env.CACHE_URL")}.del("page");`;
  const { exitCode, text } = await lab(
    "run S25 --variant plain --fail-on bug --strategy",
    [textbookLock({ top }), ...external.where, "--allow-other-keys"],
    exported(),
  );

  expect([exitCode, await commandsReceived()], text).toEqual([0, []]);
  expect(await external.ask("A", "GET", "page")).toBe("kept");
});

describe("an adapter with a fixed address is stopped", () => {
  test.each([`${LOCAL} --exec`, "conform -- sh -c"])("by %s", async (command) => {
    const { exitCode, text } = await lab(command, [adapted(lockWith(BY_URL, fixed()))]);

    expect({ exitCode, text }).toEqual({
      exitCode: 64,
      text: expect.stringContaining(`--allow-server ${address}`),
    });
    expect(text).toContain(`DATABASE_URL=postgres://${address}`);
    expect(await commandsReceived()).toEqual([]);
  });

  test("if it connects in the middle of a run", async () => {
    const late = textbookLock({
      top: "const urls = [process.env.REDIS_URL];",
      onAcquire: `if (key === "orders") await ${fixed()}.blpop("never", 20);`,
    });
    const lock = write(
      "late.mjs",
      `import * as late from ${JSON.stringify(late)};
       export const create = () => late.create({ urls: [process.env.REDIS_URL], nodeTimeoutMs: 5000 });`,
    );
    const { exitCode, text } = await lab(LOCAL, ["--exec", adapted(lock)]);

    expect({ exitCode, text }).toEqual({
      exitCode: 64,
      text: expect.stringContaining(`--allow-server ${address}`),
    });
    expect(await commandsReceived()).toEqual([]);
  });
});

test.each([
  ["a module", `${LOCAL} --strategy`, String],
  ["an adapter", `${LOCAL} --exec`, adapted],
])(
  "%s gets one command for the servers that it opens together, and that command works",
  async (_name, command, wrap) => {
    const second = await startRedisServers(1);
    onTestFinished(() => second.close());
    const both = `(${clientOf(JSON.stringify(second.urls[0]))}, ${fixed()})`;
    const stopped = await redlockLab([...command.split(" "), wrap(lockWith(BY_URL, both))], { cwd });
    expect([stopped.exitCode, await commandsReceived()], stopped.err).toEqual([64, []]);

    const printed = /^ {2}npx --no-install redlock-lab (.*)/m.exec(stopped.err)![1]!;
    const words = printed.match(/'[^']*'|\S+/g)!.map((word) => word.replaceAll("'", ""));
    const allowed = await redlockLab(words, { cwd });
    expect(allowed.exitCode, allowed.out + allowed.err).toBe(0);
  },
);

/** A client for data whose code also tries a port without a listener, and the note about that port. */
async function withClosedPort() {
  const { ports, release } = await reservePorts(1);
  onTestFinished(() => release());
  const closed = `127.0.0.1:${ports[0]}`;
  const note = `refused your code's connections to ${closed},`;
  return { client: `(${clientOf(`"${closed}"`)}, ${BY_URL})`, note };
}

test("a module's result names a closed port that it has tried", async () => {
  const { client, note } = await withClosedPort();
  const { exitCode, text } = await lab(LOCAL, ["--strategy", lockWith(BY_URL, client)]);

  expect({ exitCode, text }).toEqual({ exitCode: 0, text: expect.stringContaining(note) });
});

describe("a service", () => {
  const SERVICE = write(
    "service.mjs",
    `import { setTimeout as nap } from "node:timers/promises";
     const lock = await (await import(process.argv[2])).create({});
     const say = (lock) => console.log(JSON.stringify({ lock, resource: "job", time: Date.now() }));
     for (let round = 0; round < 5000; round++, await nap(20 * Math.random())) {
       const lease = await lock.acquire("job", 1000);
       if (!lease) continue;
       say("enter"); await nap(50); say("leave");
       await lock.release(lease);
     }`,
  );
  const CHAOS = "chaos --nodes 1 --instances 2 --fail-on bug --faults pause --lock-key job --duration";
  const BY_CACHE = clientOf("process.env.CACHE_URL");

  test("is stopped if it connects to the user's Redis, although its lock is on the lab's", async () => {
    const { exitCode, text } = await lab(`${CHAOS} 10m -- node`, [SERVICE, lockWith(BY_URL, fixed())]);

    expect({ exitCode, text }).toEqual({
      exitCode: 64,
      text: expect.stringContaining(`--allow-server ${address}`),
    });
    expect(await commandsReceived()).toEqual([]);
  });

  test("gets the flags for all its servers at once, and they work", async () => {
    const second = await startRedisServers(1);
    onTestFinished(() => second.close());
    const both = `(${clientOf(JSON.stringify(second.urls[0]))}, ${fixed()})`;
    const words = [
      ...`${CHAOS} 3s --env PAGE=20 --env QUEUE=invoices -- node`.split(" "),
      SERVICE,
      lockWith(BY_URL, both),
    ];
    const stopped = await redlockLab(words, { cwd });
    expect([stopped.exitCode, await commandsReceived()], stopped.err).toEqual([64, []]);

    const flags = /^ {2}(--allow-server .*)/m.exec(stopped.err)![1]!;
    const allowed = await lab(`chaos ${flags}`, words.slice(1));
    expect(allowed.exitCode, allowed.text).toBe(0);
  });

  test.each<[string, string, (lock: string) => readonly string[]]>([
    ["a service", `${CHAOS} 3s -- node`, (lock) => [SERVICE, lock]],
    ["a module", `${LOCAL} --strategy`, (lock) => [lock]],
    ["an adapter", "conform --", (lock) => [adapted(lock)]],
  ])("the user of %s is told once of a server in an exported URL", async (_name, command, wordsFor) => {
    const env = { DATABASE_URL: `postgres://shop:${PASSWORD}@${address}/shop` };
    const { text } = await lab(command, wordsFor(lockWith(BY_URL, BY_URL)), env);

    expect(text.split(`DATABASE_URL (${address})`), text).toHaveLength(2);
  });

  test("has a result that names a closed port that it has tried", async () => {
    const { client, note } = await withClosedPort();
    const { exitCode, text } = await lab(`${CHAOS} 3s -- node`, [SERVICE, lockWith(BY_URL, client)]);

    expect({ exitCode, text }).toEqual({ exitCode: 0, text: expect.stringContaining(note) });
  });

  test("has no verdict if only its --verify is refused", async () => {
    const verify = `node -e 'net.connect(${new URL(url).port}, "127.0.0.1")'`;
    const { exitCode, text } = await lab(`${CHAOS} 3s --verify`, [
      verify,
      "--",
      "node",
      SERVICE,
      lockWith(BY_URL, BY_URL),
    ]);

    expect({ exitCode, text }).toEqual({
      exitCode: 64,
      text: expect.stringContaining(`--allow-server ${address}`),
    });
  });

  test("gets the lab's servers in exported variables", async () => {
    const { exitCode, text } = await lab(
      `${CHAOS} 3s -- node`,
      [SERVICE, lockWith(BY_HOST, BY_CACHE)],
      exported(),
    );

    expect([exitCode, await commandsReceived()], text).toEqual([0, []]);
  });

  test("reaches an address that --env passes", async () => {
    const service = [SERVICE, lockWith(BY_URL, BY_CACHE)];
    const { exitCode, text } = await lab(`${CHAOS} 3s --env CACHE_URL -- node`, service, exported());

    expect(exitCode, text).toBe(0);
    expect(await commandsReceived()).not.toContain("ping");
    expect(Number(await own.get("tokens"))).toBeGreaterThan(7000);
  });

  test("of useCluster ends, and fails its test", async () => {
    let finish = (): Promise<void> => Promise.resolve();
    const context = {
      onTestFinished: (close: (test: never) => Promise<void>) => (finish = () => close(undefined as never)),
    };
    const cluster = await useCluster({ nodes: 1, instances: 1 }, context);
    const status = await cluster.spawn("W1", ["node", SERVICE, lockWith(BY_URL, fixed())]).exited;

    await expect(finish()).rejects.toThrow(address);
    expect([status === 0, await commandsReceived()]).toEqual([false, []]);
  });
});
