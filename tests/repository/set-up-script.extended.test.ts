/** The output of scripts/set-up.sh on machines that lack a program. Each test builds its PATH from links. */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import { needsLinux } from "../platform.ts";

const script = join(import.meta.dirname, "..", "..", "scripts", "set-up.sh");
const TOOLS = ["bash", "sed", "mkdir", "rm", "mv", "ln", "tail", "head", "cat", "env", "find", "cp", "chmod"];

/** On a Mac, the script would find Homebrew's Redis outside the PATH. */
const LINUX_SOURCES = needsLinux("a machine without Homebrew");

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "redlock-lab-set-up-"));
  mkdirSync(join(folder, "bin"));
  for (const tool of TOOLS) {
    const path = ["/bin", "/usr/bin"].map((place) => join(place, tool)).find(existsSync);
    if (path !== undefined) symlinkSync(path, join(folder, "bin", tool));
  }
});

afterEach(() => {
  rmSync(folder, { recursive: true });
});

function fakeProgram(name: string, body: string): string {
  const path = join(folder, "bin", name);
  writeFileSync(path, `#!/bin/sh\n${body}\n`);
  chmodSync(path, 0o755);
  return path;
}

/** A machine with the system's name and the user's id, and neither servers nor a compiler. */
function machine(system: string, userId: number): void {
  fakeProgram("uname", `echo ${system}`);
  fakeProgram("id", `echo ${userId}`);
}

function setUp(env: Readonly<Record<string, string>> = {}, args: readonly string[] = []) {
  const { status, stdout, stderr } = spawnSync(join(folder, "bin", "bash"), [script, ...args], {
    env: { PATH: join(folder, "bin"), HOME: folder, ...env },
    encoding: "utf8",
  });
  return { status, stdout, stderr };
}

/** The three programs, as stand-ins that answer as the real ones do. */
function fakeServers() {
  return {
    redis: fakeProgram("redis-server", "echo 'Redis server v=7.2.1 sha=0'"),
    toxiproxy: fakeProgram("toxiproxy-server", "echo 'toxiproxy-server version 2.12.0'"),
    compiler: fakeProgram("cc", "cat >/dev/null"),
  };
}

const inCache = (path = ""): string => join(folder, ".cache", "redlock-lab", path);

const REDIS_6 = "echo 'Redis server v=6.0.16 sha=0'";

/** Debian's package tools. Every package holds the same programs, which only print a version. */
function fakeDebian(redis = "echo 'Redis server v=7.0.15'"): string {
  const built = fakeProgram("built", "echo 'version 2.13.0'");
  const server = fakeProgram("packaged-redis", `case "$0" in *redis-server) ${redis} ;; esac`);
  fakeProgram("apt-get", "");
  fakeProgram(
    "dpkg-deb",
    `mkdir -p $3/usr/bin; cp ${server} $3/usr/bin/redis-check-rdb
     for name in dockerd etcd nutcracker spin promtool; do cp ${built} $3/usr/bin/$name; done`,
  );
  return built;
}

/** Root on Debian without Redis and Toxiproxy. */
function fakeInstallers(): void {
  machine("Linux", 0);
  const { redis, toxiproxy } = fakeServers();
  for (const program of [redis, toxiproxy]) rmSync(program);
  fakeProgram(
    "go",
    `if [ $1 = env ]; then echo go1.27.0; else mkdir -p $GOBIN; cp ${fakeDebian()} $GOBIN/server; fi`,
  );
}

describe("scripts/set-up.sh", () => {
  test.each([
    ["accepts the docker compose plugin", '[ "$1" = compose ]', 0],
    ["asks for Compose if Docker lacks the plugin", "exit 1", 70],
  ])("without root, it %s", (_, docker, status) => {
    machine("Linux", 1000);
    fakeServers();
    fakeProgram("docker", docker);
    fakeProgram(
      "micromamba",
      `while [ $1 != --prefix ]; do shift; done; mkdir -p $2/bin; cp ${fakeProgram("built", "")} $2/bin/docker-compose`,
    );

    expect(setUp({}, ["compose"]).status).toBe(status);
  });

  test("says what is there and installs nothing", () => {
    machine("Linux", 1000);
    const { redis, toxiproxy, compiler } = fakeServers();

    const { status, stdout } = setUp();

    expect(status).toBe(0);
    expect(stdout.trim().split("\n")).toEqual([
      `set-up: C compiler: ${compiler}`,
      `set-up: redis-server 7.2.1: ${redis}`,
      `set-up: toxiproxy-server 2.12.0: ${toxiproxy}`,
    ]);
    expect(existsSync(join(folder, ".cache"))).toBe(false);
  });

  test("continues without a compiler that cannot be installed, and says what is lost", () => {
    machine("Linux", 1000);
    rmSync(fakeServers().compiler);
    fakeProgram("apt-get", "exit 99");

    const { status, stdout, stderr } = setUp();

    expect(status).toBe(0);
    expect(stdout).toContain("clock and power-loss faults are unavailable");
    expect(stderr).toContain("gcc libc6-dev");
  });

  test("names Homebrew's packages on macOS, and no compiler", () => {
    machine("Darwin", 501);

    const { status, stderr } = setUp();

    expect(status).toBe(70);
    // A server in one of the usual places is found without a PATH.
    expect(stderr).toMatch(/^set-up: run this, then try again: {2}brew install (redis )?toxiproxy\n$/);
  });

  test.each(["REDIS_SERVER", "TOXIPROXY_SERVER"])(
    "a wrong %s exits 70 with a one-sentence error",
    (variable) => {
      machine("Linux", 0);
      fakeServers();

      const { status, stdout, stderr } = setUp({ [variable]: "/nowhere/server" });

      expect({ status, stdout }).toEqual({ status: 70, stdout: "" });
      expect(stderr).toEqual(mentioning("set-up:", variable, "/nowhere/server", "not a program"));
    },
  );

  test("unpacks Debian's Redis and Spin without root", LINUX_SOURCES, () => {
    machine("Linux", 1000);
    rmSync(fakeServers().redis);
    fakeDebian();

    const { status, stdout } = setUp({}, ["spin"]);

    expect(status).toBe(0);
    expect(stdout).toContain(`redis-server 7.0.15: ${inCache("servers/redis/bin/redis-server")}`);
    expect(existsSync(inCache("servers/spin/bin/spin"))).toBe(true);
  });

  test("uses Valkey if there is no Redis", LINUX_SOURCES, () => {
    machine("Linux", 1000);
    rmSync(fakeServers().redis);
    const valkey = fakeProgram("valkey-server", "echo 'Valkey server v=8.1.1 sha=0'");

    expect(setUp()).toMatchObject({ status: 0, stdout: expect.stringContaining(`8.1.1: ${valkey}`) });
  });

  test("installs Redis although there is no Go", LINUX_SOURCES, () => {
    fakeInstallers();
    fakeProgram("go", "exit 1");

    expect(setUp()).toMatchObject({ status: 70, stderr: expect.stringContaining("needs Go") });
    expect(existsSync(inCache("servers/redis/bin/redis-server"))).toBe(true);
  });

  test("says that Redis 6 is too old, and names a source of a newer one", LINUX_SOURCES, () => {
    machine("Linux", 1000);
    fakeServers();
    const redis = fakeProgram("redis-server", REDIS_6);
    fakeDebian(REDIS_6);

    const { status, stderr } = setUp();

    expect(status).toBe(70);
    expect(stderr).toContain(`${redis} is version 6.0.16, which is too old`);
    expect(stderr).toContain("this distribution's Redis is version 6.0.16, which is too old");
    expect(stderr).toMatch(/redis\.io.*micromamba/);
    expect(stderr).not.toContain("apt-get install");
  });

  test("under sudo, files created in the caller's home belong to the caller", LINUX_SOURCES, () => {
    fakeInstallers();
    fakeProgram("chown", `echo "$@" >>${join(folder, "owners")}`);
    const caller = String(process.getuid?.());
    const cache = join(folder, ".cache");

    expect(setUp({ SUDO_UID: "99999", SUDO_GID: "7" }).status).toBe(0);
    expect(existsSync(join(folder, "owners"))).toBe(false);

    expect(setUp({ SUDO_UID: caller, SUDO_GID: "7" }).status).toBe(0);
    expect(readFileSync(join(folder, "owners"), "utf8")).toBe(
      `${caller}:7 ${cache}\n-R ${caller}:7 ${join(cache, "redlock-lab")}\n`,
    );
  });

  test("recognises Redis with a POSIX sed", () => {
    machine("Darwin", 501);
    const { redis } = fakeServers();
    rmSync(join(folder, "bin", "sed"));
    fakeProgram("sed", `PATH=/bin:/usr/bin exec sed ${process.platform === "linux" ? "--posix" : ""} "$@"`);

    expect(setUp()).toMatchObject({ status: 0, stdout: expect.stringContaining(`7.2.1: ${redis}`) });
  });

  test.each([
    { args: ["redis-8.8", "etcd"], status: 70 },
    { args: ["--other-servers"], status: 0 },
  ])("$args without micromamba names it, installs the rest and exits with $status", ({ args, status }) => {
    machine("Linux", 1000);
    fakeServers();
    fakeProgram("etcd", "");

    expect(setUp({}, args)).toMatchObject({
      status,
      stderr: expect.stringMatching(/redis-8.8 .*micromamba/),
    });
    expect(existsSync(inCache("servers/etcd/bin/etcd"))).toBe(true);
  });

  test("does not keep a server that fails to run", () => {
    machine("Linux", 1000);
    fakeServers();
    fakeProgram("etcd", "exit 1");

    expect(setUp({}, ["etcd"]).status).toBe(70);
    expect(readdirSync(inCache())).toEqual([]);
  });

  test.each([
    { order: "first", calls: [[], ["--other-servers"]] },
    { order: "last", calls: [["--other-servers"], []] },
  ])(
    "works from an empty cache with the lab's set-up $order, and installs nothing twice",
    LINUX_SOURCES,
    ({ calls }) => {
      fakeInstallers();

      for (const args of calls) expect(setUp({}, args)).toMatchObject({ status: 0 });
      expect(readdirSync(inCache()).toSorted()).toEqual(["servers", "toxiproxy-server"]);

      for (const installer of ["apt-get", "go"]) fakeProgram(installer, "exit 1");
      expect(setUp({}, ["docker", "etcd", "twemproxy"])).toMatchObject({ status: 0, stderr: "" });
    },
  );

  test(
    "a failed build of Toxiproxy shows Go's error, and keeps the Redis that came meanwhile",
    LINUX_SOURCES,
    () => {
      fakeInstallers();
      fakeProgram("go", "if [ $1 = env ]; then echo go1.27.0; else echo 'no such host'; exit 1; fi");

      expect(setUp()).toMatchObject({
        status: 70,
        stderr: expect.stringMatching(/no such host\n.*not be built/),
      });
      expect(readdirSync(inCache())).toEqual(["servers"]);
      expect(existsSync(inCache("servers/redis/bin/redis-server"))).toBe(true);
    },
  );

  test("stops the build of Toxiproxy if Redis cannot be installed", LINUX_SOURCES, () => {
    fakeInstallers();
    const pidFile = join(folder, "builder");
    const hang = `echo $$ >${pidFile}; PATH=/bin:/usr/bin exec sleep 600`;
    fakeProgram("go", `if [ $1 = env ]; then echo go1.27.0; else ${hang}; fi`);
    // This apt-get fails only once the build has started.
    fakeProgram(
      "apt-get",
      `PATH=/bin:/usr/bin; for try in $(seq 600); do [ -s ${pidFile} ] && break; sleep 0.1; done; exit 1`,
    );

    expect(setUp()).toMatchObject({ status: 70, stderr: expect.stringContaining("REDIS_SERVER") });
    expect(() => process.kill(Number(readFileSync(pidFile, "utf8")), 0)).toThrow("ESRCH");
  });

  test.each(["--all", "../etcd", "node-", "etcd zookeeper", ""])("rejects %j and lists the names", (name) => {
    expect(setUp({}, [name])).toMatchObject({
      status: 70,
      stdout: "",
      stderr: expect.stringContaining("postgres etcd zookeeper"),
    });
  });

  test("removes what a killed set-up left half-built", () => {
    machine("Linux", 1000);
    fakeServers();
    // No process has this id: it is above the kernel's highest.
    const left = join(folder, ".cache", "redlock-lab", "building.99999999");
    mkdirSync(left, { recursive: true });

    expect(setUp().status).toBe(0);
    expect(existsSync(left)).toBe(false);
  });
});
