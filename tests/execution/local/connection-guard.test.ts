/** Small programs under the guard. The servers are stand-ins, which record what they receive. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { startGuarded } from "../../../harness/execution/infra/guard/connection-guard.ts";
import { guardSupport, requireGuard } from "../../../harness/execution/infra/guard/guard-support.ts";
import { compiledFile } from "../../../harness/execution/infra/paths.ts";
import { reservePorts } from "../../../harness/execution/infra/port-reservation.ts";
import { ServerSet } from "../../../harness/execution/infra/server-set.ts";
import { UnnamedServerError } from "../../../harness/model/unnamed-server-error.ts";
import { needsLinux } from "../../platform.ts";
import { optionalProgram } from "../../servers/other-servers.ts";

const folder = mkdtempSync(join(tmpdir(), "guard-"));
afterAll(() => rmSync(folder, { recursive: true }));

async function freePort(): Promise<number> {
  const { ports, release } = await reservePorts(1);
  onTestFinished(() => release());
  return ports[0]!;
}

/** A server of the user's, in a process of its own. `end` stops it, and gives a line for each connection that it got. */
async function standIn({ path = "", host = "127.0.0.1", port = 0 } = {}) {
  const place = path === "" ? { host, port: port === 0 ? await freePort() : port } : { path };
  const source = `const server = net.createServer(async (socket) => {
      console.log("got " + await require("stream/consumers").text(socket.end()).catch(() => ""));
    }).listen(${JSON.stringify(place)}, () => console.log("listening"));
    process.stdin.resume().on("end", () => setImmediate(() => server.close()));`;
  const server = spawn(process.execPath, ["-e", source]);
  onTestFinished(() => void server.kill());
  const lines = createInterface(server.stdout)[Symbol.asyncIterator]();
  await lines.next();
  const end = (): Promise<string[]> => (server.stdin.end(), Array.fromAsync(lines));
  return { port: place.port ?? 0, end, address: path === "" ? `${host}:${place.port}` : path };
}

interface Setting {
  readonly permitted?: readonly string[];
  readonly env?: Record<string, string>;
}

async function start(command: readonly string[], { permitted = [], env = {} }: Setting = {}) {
  const support = await guardSupport();
  requireGuard(support, "the program");
  const refused: string[] = [];
  const { pid, exited, stdio } = startGuarded(
    command,
    { env: { PATH: process.env["PATH"], ...env }, stdio: ["ignore", "pipe", "ignore"] },
    {
      support,
      subject: "It",
      permitted: () => new ServerSet(permitted),
      dataName: "",
      onStop: (error) =>
        void refused.push(...(error instanceof UnnamedServerError ? error.addresses : [error.message])),
    },
  );
  return { pid, exited, refused, output: text(stdio[1]!) };
}

/** Resolves when the command and its descendants have ended. */
async function run(command: readonly string[], setting?: Setting) {
  const { exited, refused, output } = await start(command, setting);
  return { status: await exited, output: (await output).trim(), refused };
}

const node = (source: string): readonly string[] => [process.execPath, "-e", source];
const flush = (target: string): string =>
  `net.connect(${target}).on("error", (error) => console.log(error.code)).resume().end("FLUSHDB")`;
const flushPort = (port: number): string => flush(`${port}, "127.0.0.1"`);
const listening = (target: string, then: string): string =>
  `net.createServer((socket) => socket.on("data", (bytes) => (console.log(String(bytes)), process.exit())))
    .listen(${target}, () => ${then})`;
const WENT_ON = { status: 0, output: "", refused: [] };

describe("a server that nobody has named gets no connection", needsLinux("seccomp"), () => {
  test.each<[string, (port: number) => readonly string[]]>([
    ["from a process", (port) => node(flushPort(port))],
    [
      "from a thread",
      (port) =>
        node(`new worker_threads.Worker('const net = require("net"); ${flushPort(port)}', { eval: true })`),
    ],
    ["by an IPv4 address inside an IPv6 address", (port) => node(flush(`${port}, "::ffff:127.0.0.1"`))],
    [
      "from an orphan in a session of its own",
      (port) => ["sh", "-c", 'setsid "$@" &', "sh", ...node(flushPort(port))],
    ],
  ])("%s", async (_name, commandFor) => {
    const server = await standIn();
    const { refused, output } = await run(commandFor(server.port));

    expect([refused, output, await server.end()]).toEqual([[server.address], "ECONNREFUSED", []]);
  });

  test("by the address 0.0.0.0", async () => {
    const { port, end } = await standIn();
    const { refused } = await run(node(flush(`${port}, "0.0.0.0"`)));

    expect([refused, await end()]).toEqual([[`0.0.0.0:${port}`], []]);
  });

  test("by the relative path of a Unix socket", async () => {
    const server = await standIn({ path: join(folder, "redis.sock") });
    const { refused } = await run(node(`process.chdir("${folder}"); ${flush('"redis.sock"')}`));

    expect([refused, await server.end()]).toEqual([[server.address], []]);
  });

  test("by an abstract socket, until the printed address is allowed", async () => {
    const server = await standIn({ path: `\0guard-${process.pid}` });
    const command = node(flush(JSON.stringify(server.address)));
    const { refused } = await run(command);

    expect(refused).toEqual([`@guard-${process.pid}`]);
    expect([await run(command, { permitted: refused }), await server.end()]).toEqual([
      WENT_ON,
      ["got FLUSHDB"],
    ]);
  });

  test("from a static Go program", { tags: "extended" }, async () => {
    const server = await standIn();
    const source = `package main
      import "net"
      func main() { if c, err := net.Dial("tcp", "${server.address}"); err == nil { c.Write([]byte("FLUSHDB")) } }`;
    writeFileSync(join(folder, "main.go"), source);
    const env = { ...process.env, CGO_ENABLED: "0" };
    execFileSync(optionalProgram("go"), ["build", "-o", "flush", "main.go"], { cwd: folder, env });
    const { refused } = await run([join(folder, "flush")]);

    expect([refused, await server.end()]).toEqual([[server.address], []]);
  });

  test("if it starts on a port that was closed", async () => {
    const port = await freePort();
    const retry = `const again = () => ${flushPort(port).replace("console.log(error.code)", `{ fs.writeFileSync("${folder}/refused", ""); setTimeout(again, 10); }`)}; again()`;
    const { refused, pid = 0 } = await start(node(retry));
    onTestFinished(() => void process.kill(pid));
    await expect.poll(() => existsSync(join(folder, "refused"))).toBe(true);
    expect(refused).toEqual([]);
    const server = await standIn({ port });

    await expect.poll(() => refused).toContain(server.address);
    expect(await server.end()).toEqual([]);
  });

  test("if it takes over a port of the program's own", async () => {
    const port = await freePort();
    const [closed, taken] = [join(folder, "closed"), join(folder, "taken")];
    const source = `const own = net.createServer((socket) => (socket.resume().end(), own.close(() => fs.writeFileSync("${closed}", ""))));
      own.listen(${port}, "127.0.0.1", () => ${flushPort(port)});
      const wait = setInterval(() => fs.existsSync("${taken}") && (clearInterval(wait), ${flushPort(port)}), 10);`;
    const { refused, exited } = await start(node(source));
    await expect.poll(() => existsSync(closed)).toBe(true);
    const server = await standIn({ port });
    writeFileSync(taken, "");
    await exited;

    expect([refused, await server.end()]).toEqual([[server.address], []]);
  });

  test("through a forwarder that the program has started", async () => {
    const [server, port] = [await standIn(), await freePort()];
    const source = `net.createServer((socket) => net.connect(${server.port}, "127.0.0.1").on("error", () => process.exit()))
      .listen(${port}, "127.0.0.1", () => ${flushPort(port)})`;

    expect([(await run(node(source))).refused, await server.end()]).toEqual([[server.address], []]);
  });

  test.each(["REDIS_MASTER_PORT=tcp", "HTTPS_PROXY=http", "UPSTASH_URL=https", "BROKER=sentinel"])(
    "although the inherited variable %s://… names it",
    async (variable) => {
      const server = await standIn();
      const [name = "", scheme] = variable.split("=");
      const { refused } = await run(node(flushPort(server.port)), {
        env: { [name]: `${scheme}://${server.address}` },
      });

      expect([refused, await server.end()]).toEqual([[server.address], []]);
    },
  );

  test("also if the lab dies while a call is held", async () => {
    const [server, support] = [await standIn(), await guardSupport()];
    requireGuard(support, "the program");
    const lab = `const { startHeld } = await import("${compiledFile("harness/execution/infra/guard/held-process.ts")}");
      const decide = () => process.kill(process.pid, "SIGKILL");
      startHeld(${JSON.stringify(node(`${flushPort(server.port)}; ${flushPort(server.port)}`))},
        { env: {}, stdio: ["ignore", 1, 2] }, { ...${JSON.stringify(support)}, list: [], decide });`;
    const { stdout } = spawn(process.execPath, ["--input-type=module", "-e", lab]);

    expect([await text(stdout), await server.end()]).toEqual(["ENOSYS\nENOSYS\n", []]);
  });
});

describe("a connection goes on, and its server gets nothing from the lab", needsLinux("seccomp"), () => {
  test.each<[string, (port: number) => Setting]>([
    ["that is allowed", (port) => ({ permitted: [`localhost:${port}`] })],
    [
      "in an inherited URL",
      (port) => ({ env: { DATABASE_URL: `postgres://shop:pw@localhost:${port}/shop` } }),
    ],
  ])("to a server %s", async (_name, settingFor) => {
    const { port, end } = await standIn();

    expect([await run(node(flushPort(port)), settingFor(port)), await end()]).toEqual([
      WENT_ON,
      ["got FLUSHDB"],
    ]);
  });

  test("from a child to its parent's port", async () => {
    const port = await freePort();
    const client = `child_process.spawn(process.execPath, ["-e", ${JSON.stringify(flushPort(port))}])`;

    expect(await run(node(listening(`${port}, "127.0.0.1"`, client)))).toEqual({
      ...WENT_ON,
      output: "FLUSHDB",
    });
  });

  test("to the port of another guarded program", async () => {
    const port = await freePort();
    const ready = join(folder, "ready");
    const other = await start(node(listening(`${port}, "127.0.0.1"`, `fs.writeFileSync("${ready}", "")`)));
    await expect.poll(() => existsSync(ready)).toBe(true);

    expect([(await run(node(flushPort(port)))).refused, await other.output]).toEqual([[], "FLUSHDB\n"]);
  });

  test("to a port of the test's process", async () => {
    const port = await freePort();
    const mock = createServer((socket) => socket.resume()).listen(port, "127.0.0.1");
    onTestFinished(() => void mock.close());
    await once(mock, "listening");

    expect(await run(node(flushPort(port)))).toEqual(WENT_ON);
  });

  test.each([
    ["port", (port: number) => `${port}, "127.0.0.1"`],
    ["Unix socket", () => JSON.stringify(join(folder, "own.sock"))],
    ["relative Unix socket", () => '"relative.sock"'],
    ["abstract socket", () => JSON.stringify(`\0own-${process.pid}`)],
  ])("to the program's own %s", async (_name, targetFor) => {
    const target = targetFor(await freePort());
    const source = `process.chdir("${folder}"); ${listening(target, flush(target))}`;

    expect(await run(node(source))).toEqual({ ...WENT_ON, output: "FLUSHDB" });
  });

  test("by UDP, although a server has that port for TCP", async () => {
    const { port, end } = await standIn();
    const source = `dgram.createSocket("udp4").connect(${port}, "127.0.0.1", (error) => process.exit(error ? 1 : 0))`;

    expect([await run(node(source)), await end()]).toEqual([WENT_ON, []]);
  });
});

describe("where nothing listens", needsLinux("seccomp"), () => {
  test("a call fails as it would without the guard, and the run goes on", async () => {
    const port = await freePort();
    const targets = [`${port}, "127.0.0.1"`, `${port}, "::1"`, `"${folder}/missing.sock"`, '"\\0missing"'];
    const { output, refused } = await run(node(targets.map(flush).join(";")));

    expect([output.split("\n").toSorted(), refused]).toEqual([
      ["ECONNREFUSED", "ECONNREFUSED", "ECONNREFUSED", "ENOENT"],
      [],
    ]);
  });

  test("the socket file of a killed server is refused, and the run goes on", async () => {
    const path = join(folder, "stale.sock");
    await run(node(`net.createServer().listen("${path}", () => process.kill(process.pid, "SIGKILL"))`));
    const source = `process.chdir("${folder}"); ${flush(`"${path}"`)}; ${flush('"stale.sock"')}`;

    expect(await run(node(source))).toEqual({ ...WENT_ON, output: "ECONNREFUSED\nECONNREFUSED" });
  });

  test("a closed port and a listed server need no answer from a lab that is busy", async () => {
    const [server, closed, done] = [await standIn(), await freePort(), join(folder, "done")];
    const source = `${flushPort(closed)}; ${flushPort(server.port)}; process.on("exit", () => fs.writeFileSync("${done}", ""))`;
    const { exited } = await start(node(source), { permitted: [server.address] });
    // This blocks the test's event loop, and with it the lab.
    execFileSync("timeout", ["60", "sh", "-c", `until [ -e ${done} ]; do sleep 0.02; done`]);

    expect([await exited, await server.end()]).toEqual([0, ["got FLUSHDB"]]);
  });
});

describe("a guarded command", needsLinux("seccomp"), () => {
  test("has its own id, group and exit status", async () => {
    const { pid, exited, output } = await start(["sh", "-c", 'cut -d " " -f 1,5 /proc/$$/stat; exit 7']);

    expect([await output, await exited]).toEqual([`${pid} ${pid}\n`, 7]);
    expect(await run(["sh", "-c", "kill -TERM $$"])).toMatchObject({ status: "SIGTERM" });
  });

  test("can be paused", async () => {
    const { pid = 0, exited } = await start(["sleep", "60"]);
    process.kill(pid, "SIGSTOP");
    await expect.poll(() => readFileSync(`/proc/${pid}/stat`, "utf8")).toContain(") T ");
    process.kill(pid, "SIGKILL");

    expect(await exited).toBe("SIGKILL");
  });

  test("has no id if its program is missing", async () => {
    expect((await start([join(folder, "missing")])).pid).toBeUndefined();
  });
});
