/** Unusable servers are refused in one sentence, and the attempt leaves nothing behind. */
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { withSession } from "../../../harness/execution/backends/external/redis-session.ts";
import { onThisMachine } from "../../../harness/execution/infra/resp/server-address.ts";
import { InfrastructureError } from "../../../harness/model/errors.ts";
import { PATIENCE_MS } from "../../../harness/model/patience.ts";
import { type Ended, redlockLab } from "../../cli/redlock-lab.fixture.ts";
import { openServerRoom, type ServerRoom } from "../../servers/configured-servers.fixture.ts";
import { makeCertificate } from "../../servers/self-signed-certificate.fixture.ts";
import { type ExternalCluster, startExternalCluster } from "./external-cluster.fixture.ts";
import { releaseTest } from "../../sample.ts";

let external: ExternalCluster;
let room: ServerRoom;
let cwd = "";

beforeAll(async () => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-external-"));
  [external, room] = await Promise.all([startExternalCluster(3, "19201-19245"), openServerRoom()]);
});
afterAll(async () => {
  await Promise.all([external.close(), room.close()]);
  rmSync(cwd, { recursive: true, force: true });
});

interface Where {
  readonly nodes?: readonly string[];
  readonly toxiproxy?: string;
  readonly more?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

function runOn({
  nodes = external.urls,
  toxiproxy = external.toxiproxyUrl,
  more = [],
  env = {},
}: Where): Promise<Ended> {
  const where = ["--backend", "external", "--nodes", nodes.join(","), "--toxiproxy", toxiproxy];
  const listen = ["--toxiproxy-listen", external.listen];
  return redlockLab(["run", "S19", "--variant", "refused", ...where, ...listen, ...more], { cwd, env });
}

async function expectRefusal(where: Where, code: number, sentence: RegExp): Promise<void> {
  const { exitCode, out, err } = await runOn(where);
  expect({ exitCode, out }, err).toEqual({ exitCode: code, out: "" });
  expect(err.trimEnd()).toMatch(sentence);
  expect(err.trimEnd().split("\n")).toHaveLength(1);
  expect(readdirSync(cwd)).not.toContain("redlock-lab-results");
  expect(await external.leftovers()).toEqual([]);
}

describe("refuses", () => {
  test("a server with keys of another application", async () => {
    onTestFinished(async () => {
      await external.ask("B", "DEL", "user:42");
    });
    await external.ask("B", "SET", "user:42", "somebody");
    await expectRefusal({}, 64, /holds keys of another application \("user:42"\).*--allow-other-keys\.$/);
  });

  test("a replica, one server under two addresses, and one that is named twice", async () => {
    const [first = "", second = ""] = external.urls;
    const replica = await room.start(["--replicaof", ...new URL(first).host.split(":")]);
    await expectRefusal({ nodes: [first, second, replica.url] }, 64, /is a replica: .*master\.$/m);
    const again = first.replace("127.0.0.1", "localhost");
    await expectRefusal({ nodes: [first, second, again] }, 64, /are one server .*would count 2 times\.$/m);
    await expectRefusal({ nodes: [first, second, first] }, 64, /are one server|listed twice/);
  });

  releaseTest("an address that refuses connections, and a missing Toxiproxy", async () => {
    const nodes = [...external.urls.slice(1), "redis://127.0.0.1:1"];
    await expectRefusal(
      { nodes },
      70,
      /^redlock-lab: Could not run \(exit code 70\): 127\.0\.0\.1:1 does not answer: .*ECONNREFUSED/,
    );
    await expectRefusal({ toxiproxy: "http://127.0.0.1:2" }, 70, /Toxiproxy did not answer .*ECONNREFUSED/);
    await expectRefusal({ toxiproxy: external.urls[0]?.replace("redis", "http") ?? "" }, 70, /Toxiproxy/);
  });

  test("an address that is silent or does not speak Redis", async () => {
    const servers = [undefined, "HTTP/1.1 400 Bad Request\r\n\r\n"].map((answer) =>
      createServer((socket) => {
        socket.on("error", () => undefined);
        socket.on("data", () => answer !== undefined && socket.end(answer));
      }).listen(0, "127.0.0.1"),
    );
    onTestFinished(() => {
      for (const server of servers) server.close();
    });
    await Promise.all(servers.map((server) => once(server, "listening")));
    const [silent = "", foreign = ""] = servers.map(
      (server) => `redis://127.0.0.1:${String((server.address() as AddressInfo).port)}`,
    );
    // The lab waits a minute for a silent server, so this case runs here, on a fake clock.
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const address = onThisMachine(Number(new URL(silent).port));
    const failure = withSession(address, (ask) => {
      const answer = ask("INFO");
      vi.advanceTimersByTime(PATIENCE_MS);
      return answer;
    }).finally(() => vi.useRealTimers());
    await expect(failure).rejects.toBeInstanceOf(InfrastructureError);
    await expect(failure).rejects.toThrow(/^127\.0\.0\.1:\d+ does not answer INFO: Command timed out\.$/);
    await expectRefusal({ nodes: [foreign] }, 70, /127\.0\.0\.1:\d+ is not a Redis server\.$/);
  });

  releaseTest("a Toxiproxy whose upstream is another server, or unreachable", async () => {
    const [first = "", second = "", third = ""] = external.urls.map((url) => new URL(url).host);
    const upstreams = (...list: readonly string[]) => ["--toxiproxy-upstreams", list.join(",")];
    await expectRefusal({ more: upstreams(second, first, third) }, 64, /reaches a different server at/);
    await expectRefusal(
      { more: upstreams(first, second, "127.0.0.1:1") },
      70,
      /through Toxiproxy to 127\.0\.0\.1:1 .*--toxiproxy-upstreams/,
    );
    await expectRefusal({ more: ["--toxiproxy-listen", "19046-19047"] }, 70, /2 free ports .*needs 3/);
  });

  test("a login that is wrong or lacks a permission, without revealing the password", async () => {
    const server = await room.start(["--user", "lab", "on", ">s3cret", "~*", "&*", "+@all", "-config|set"]);
    const at = (login: string) => [...external.urls.slice(1), server.url.replace("//", `//${login}@`)];
    await expectRefusal({ nodes: at("lab:wr0ng") }, 64, /^(?!.*wr0ng).*WRONGPASS/);
    await expectRefusal({ nodes: at("lab:s3cret") }, 64, /^(?!.*s3cret).* refuses CONFIG .*NOPERM/);
  });

  test("a login that may not run MONITOR", async () => {
    const server = await room.start(["--user", "lab", "on", ">s3cret", "~*", "&*", "+@all", "-monitor"]);
    const nodes = [...external.urls.slice(1), server.url.replace("//", "//lab:s3cret@")];
    await expectRefusal({ nodes }, 64, /^redlock-lab: Node C .* refused the observer: NOPERM .*'monitor'/);
  });

  test("a server that requires a login, if none is given", async () => {
    const server = await room.start(["--requirepass", "s3cret"]);
    const nodes = [...external.urls.slice(1), server.url];
    await expectRefusal({ nodes }, 64, /^redlock-lab: 127\.0\.0\.1:\d+ .*NOAUTH .*--nodes\.$/);
  });
});

describe("doctor", () => {
  test("probes the servers and lists the possible faults, or what prevents them", async () => {
    const where = [
      "--backend",
      "external",
      "--toxiproxy",
      external.toxiproxyUrl,
      "--toxiproxy-listen",
      external.listen,
      "--nodes",
    ];
    const { exitCode, out, err } = await redlockLab(["doctor", ...where, external.urls.join(",")], { cwd });
    expect(exitCode, err).toBe(0);
    expect(out).toMatch(/^Supported faults: [^.]*partition/m);
    expect(await external.leftovers()).toEqual([]);

    const unreachable = await redlockLab(["doctor", ...where, "redis://127.0.0.1:1"], { cwd });
    expect(unreachable).toMatchObject({ exitCode: 70, out: "" });
    expect(unreachable.err).toContain("127.0.0.1:1 does not answer");
    expect((await redlockLab(["doctor", "--backend", "external"], { cwd })).exitCode).toBe(64);
  });
});

describe("accepts", () => {
  test("servers with a login and TLS, through a proxy of another name", async () => {
    const folder = mkdtempSync(join(cwd, "tls-"));
    const { key, certificate } = makeCertificate();
    const file = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const authority = file("certificate.pem", certificate);
    const tls = [
      "--tls-key-file",
      file("key.pem", key),
      "--tls-cert-file",
      authority,
      "--tls-auth-clients",
      "no",
    ];
    const nodes = await Promise.all(
      [1, 2, 3].map(async () => {
        const server = await room.start(["--requirepass", "s3cret"]);
        await server.kill();
        await server.start([
          ...["--port", "0", "--tls-port", String(server.port), "--requirepass", "s3cret", ...tls],
        ]);
        return `rediss://:s3cret@127.0.0.1:${String(server.port)}`;
      }),
    );
    const toxiproxy = external.toxiproxyUrl.replace("127.0.0.1", "localhost");
    const where = { nodes, toxiproxy, env: { NODE_EXTRA_CA_CERTS: authority }, more: ["--out", "tls"] };
    const { exitCode, out, err } = await runOn(where);

    expect(exitCode, out + err).toBe(0);
    expect(out).toMatch(/^S19 +refused +1 of 1 .* passed$/m);
    expect(out + err).not.toContain("s3cret");
    const written = readdirSync(join(cwd, "tls"), { recursive: true, encoding: "utf8", withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8"));
    expect(written.length).toBeGreaterThan(3);
    expect(written.join("")).not.toContain("s3cret");
  });
});
