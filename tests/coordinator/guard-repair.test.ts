/** Typos, old snapshots and reconfiguration must not stop the clients that are configured correctly. */
import { describe, expect, onTestFinished, test } from "vitest";
import { caught } from "../../src/caught.fixture.ts";
import DropIn from "../../src/drop-in.ts";
import { createNodes, Redlock, type RedlockEvent, type RestartGuardOptions } from "../../src/index.ts";
import type { ConfiguredServer } from "../servers/configured-servers.fixture.ts";
import { TcpProxy } from "../servers/tcp-proxy.fixture.ts";
import { paceClock } from "../paced-clock.fixture.ts";
import {
  askAll,
  endQuarantines,
  expectAllVotes,
  expectKeyOn,
  LONG_MS,
  openClient,
  restart,
  startServers,
  urlsOf,
  WAIT,
  warningsOf,
} from "./deployment.fixture.ts";
import { expectSharedNames } from "./shared-names.fixture.ts";

const TRUST = { firstUse: "trust" } as const;
const SHORT_MS = 800;
const SHORT = { maxTtlMs: SHORT_MS };
const TYPO_MS = 1000 * LONG_MS;
const NAMES = ["east", "north", "west"];

/** Three guarded servers, and their first client. */
async function deploy(guard: RestartGuardOptions = {}, count = 3) {
  const servers = await startServers(count);
  const client = openClient(urlsOf(servers), { ...TRUST, ...guard });
  await client.ready();
  return { servers, urls: urlsOf(servers), last: servers.slice(-1), client };
}

function guardKeysOf(servers: readonly ConfiguredServer[]): Promise<unknown[]> {
  return askAll(servers, "MGET", "redlock:guard", "redlock:quarantine");
}

describe("a node that loads a snapshot with an old guard", () => {
  test("votes again after a change of the node list, and vetoes nothing meanwhile", async () => {
    const { servers, urls, last, client: old } = await deploy(SHORT);
    await askAll(last, "SAVE");
    await old.close();
    const open = () => openClient(createNodes(urls, { names: NAMES }), SHORT);
    await open().reconfigure();
    await endQuarantines(servers);
    await restart(last);

    const before = await guardKeysOf(servers);
    expect((await caught(openClient(urls, SHORT).ready())).code).toBe("misuse");
    expect(await guardKeysOf(servers)).toEqual(before);

    const client = open();
    await client.ready({ waitMs: 0 });
    await expectAllVotes(client, SHORT_MS);
  });

  test("is quarantined for the raised maximum TTL, and then votes", async () => {
    const { urls, last } = await deploy(SHORT);
    await askAll(last, "SAVE");
    await openClient(urls, { ...SHORT, raisingToMs: LONG_MS }).ready();
    await openClient(urls, { raisedFromMs: SHORT_MS }).ready();
    await restart(last);
    const client = openClient(urls);
    // The earlier clients may change the old guard while this one replaces it. It then tries again at its next call.
    const quarantineMs = async () => {
      await client.ready();
      return (await askAll(last, "PTTL", "redlock:quarantine"))[0];
    };
    await expect.poll(quarantineMs).toBeGreaterThan(SHORT_MS);
    await endQuarantines(last);
    await expectAllVotes(client, LONG_MS);
  });
});

describe("raising the maximum TTL", () => {
  test("to a target that deployment 1 has not recorded changes nothing", async () => {
    const { servers, urls, client } = await deploy({ raisingToMs: 2 * LONG_MS });
    const held = await client.acquire("orders", LONG_MS);
    const before = await guardKeysOf(servers);
    const canary = openClient(urls, { maxTtlMs: TYPO_MS, raisedFromMs: LONG_MS });
    expect((await caught(canary.ready())).code).toBe("misuse");
    expect((await canary.probe())[0]?.message).toContain(`raisingToMs: ${TYPO_MS}`);
    expect(await guardKeysOf(servers)).toEqual(before);
    await held.extend(LONG_MS);
  });

  test("reports a typo in deployment 1, which does not block deployment 2", async () => {
    const { urls } = await deploy({ raisingToMs: 2 * LONG_MS }, 1);
    const canary = openClient(urls, { raisingToMs: TYPO_MS });
    const warnings = warningsOf(canary);
    await canary.ready();
    expect(warnings).toEqual([expect.stringContaining(`${2 * LONG_MS} and ${TYPO_MS}`)]);
    await openClient(urls, { maxTtlMs: 2 * LONG_MS, raisedFromMs: LONG_MS }).ready({ waitMs: 0 });
  });

  test("reaches a node that missed deployment 1", async () => {
    const { urls, last } = await deploy({ raisingToMs: 2 * LONG_MS });
    await askAll(last, "DEL", "redlock:raise");
    const client = openClient(urls, { maxTtlMs: 2 * LONG_MS, raisedFromMs: LONG_MS });
    await client.ready({ waitMs: 0 });
    await endQuarantines(last);
    await expectAllVotes(client, LONG_MS);
  });
});

describe("a misconfigured client", () => {
  test.each([
    ["maximum TTL", {}, { maxTtlMs: TYPO_MS }],
    ["node list", { names: NAMES }, {}],
  ])("with another %s does not claim a restarted node", async (_what, nodeOptions, guard) => {
    const { servers, urls, last, client } = await deploy();
    await client.close();
    await restart(last);
    const before = await guardKeysOf(servers);
    expect((await caught(openClient(createNodes(urls, nodeOptions), guard).ready())).code).toBe("misuse");
    expect(await guardKeysOf(servers)).toEqual(before);
    await openClient(urls).ready({ waitMs: 0 });
  });

  test("waits for the only guarded node, although it is the slowest", async () => {
    const { servers, urls } = await deploy();
    await restart(servers.slice(1));
    const slow = await TcpProxy.start(servers[0]?.port ?? 0);
    onTestFinished(slow.close);
    slow.delayMs = 40;
    const canary = openClient(urls.with(0, slow.url), { maxTtlMs: TYPO_MS });
    expect((await caught(canary.ready())).code).toBe("misuse");
    expect(await askAll(servers.slice(1), "DBSIZE")).toEqual([0, 0]);
  });

  test("that saw no other node is reported, and repaired without touching the majority", async () => {
    const { servers, urls, last, client } = await deploy();
    // Unlike a restart, this leaves the idle client unaware.
    await askAll(last, "FLUSHALL");
    const elsewhere = await Promise.all(servers.slice(0, 2).map(() => startServers(1)));
    const stranger = openClient([...urlsOf(elsewhere.flat()), ...urlsOf(last)], {
      maxTtlMs: TYPO_MS,
    });
    await caught(stranger.ready({ waitMs: 0 }));
    await stranger.close();

    const warnings = warningsOf(client);
    await expect.poll(() => client.ready().then(() => warnings.length)).toBe(1);
    await client.ready();
    expect(warnings).toEqual([expect.stringMatching(/node C .*reconfigure\(\)/)]);
    expect(await client.probe()).toMatchObject([{ code: "mismatched", nodes: ["C"] }]);

    expect(await openClient(urls).reconfigure()).toEqual({ quarantineMs: LONG_MS });
    const [first, second, repaired] = await askAll(servers, "PTTL", "redlock:quarantine");
    expect([first, second]).toEqual([-2, -2]);
    expect(repaired).toBeGreaterThan(LONG_MS / 2);
    expect(repaired).toBeLessThanOrEqual(LONG_MS);
    await client.ready({ waitMs: 0 });
  });
});

test("a new node says in time why it casts no vote, while the survey waits for a silent node", async () => {
  const servers = await startServers(3);
  servers[2]?.stall();
  paceClock(servers.slice(0, 2));
  await using client = new Redlock(urlsOf(servers), { nodeTimeoutMs: 600, startUpProbe: "off" });
  const pending = { kind: "unknown", cause: expect.stringContaining("guard is still being checked") };
  expect((await caught(client.acquire("orders", 5000))).votes).toMatchObject([pending, pending, {}]);
  await expectKeyOn(servers.slice(0, 2), "redlock:quarantine");
  servers[2]?.resume();
});

test("a quarantined node is reported once, even if its vote comes after the quorum", async () => {
  const { last, client } = await deploy();
  const events: RedlockEvent[] = [];
  client.observe((event) => event.kind === "node-quarantined" && events.push(event));
  await askAll(last, "FLUSHALL");
  await client.acquire("orders", LONG_MS);
  await expect.poll(() => events).toHaveLength(1);
  await client.ready();
  expect(events).toMatchObject([{ node: "C" }]);
  expect(await client.probe()).toMatchObject([{ code: "quarantined", nodes: ["C"] }]);
});

test("/drop-in shares named nodes, and without the names it claims none", () => expectSharedNames(DropIn));

describe("reconfigure", () => {
  test("lets a running client recover although a node dies during the quarantine", async () => {
    const { urls, last, client: old } = await deploy(SHORT);
    await old.close();
    const open = () => openClient(createNodes(urls, { names: NAMES }), SHORT);
    const running = open();
    expect((await caught(running.ready())).code).toBe("misuse");
    await open().reconfigure();
    await last[0]?.kill();
    await running.ready(WAIT);
  });

  /** Writes the guard as a client of 0.1.0 does that is started too early, and waits out its quarantine. */
  async function claimEarly(
    servers: readonly ConfiguredServer[],
    names: readonly string[],
    maxTtlMs = SHORT_MS,
  ): Promise<void> {
    for (const server of servers) {
      const [, runId] = /run_id:(\w+)/.exec(String(await server.ask("INFO", "server"))) ?? [];
      await server.ask("SET", "redlock:guard", `${runId} 1 ${JSON.stringify(names)} ${maxTtlMs} volatile`);
    }
  }

  test("quarantines a correct majority too, if the other nodes are a quorum of their own list", async () => {
    const { urls, client: old } = await deploy({}, 1);
    await old.acquire("orders", LONG_MS);
    const added = await startServers(2);
    await claimEarly(added, ["A", "B", "C"]);
    const open = () => openClient([...urls, ...urlsOf(added)], SHORT);
    await open().reconfigure();
    expect((await caught(open().acquire("orders", SHORT_MS))).code).toBe("unavailable");
  });

  test("waits out the locks of another list whose only shared node has restarted", async () => {
    const { servers, urls, client: old } = await deploy();
    await old.acquire("orders", LONG_MS);
    await old.close();
    const [shared, added, names] = [servers.slice(2), await startServers(2), ["C", "D", "E"]];
    await claimEarly(added, names, LONG_MS);
    await askAll(shared, "SAVE");
    await restart(shared);
    const client = openClient(createNodes([...urls.slice(2), ...urlsOf(added)], { names }), {});
    await client.reconfigure();
    expect((await caught(client.acquire("orders", SHORT_MS))).code).toBe("unavailable");
  });

  test("waits out the longer maximum TTL of another list that shares only a minority", async () => {
    const { urls, client: old } = await deploy();
    await old.acquire("orders", LONG_MS);
    const added = await startServers(2);
    const names = ["C", "D", "E"];
    await claimEarly(added, names);
    const client = openClient(createNodes([...urls.slice(2), ...urlsOf(added)], { names }), SHORT);
    await client.reconfigure();
    const error = await caught(client.acquire("orders", SHORT_MS, { waitMs: 2 * SHORT_MS }));
    expect(error.code).toBe("unavailable");
    expect(await askAll(added, "EXISTS", "redlock:quarantine")).toEqual([0, 0]);
  });

  test("guards new servers, and reports how long that takes", async () => {
    const client = openClient(urlsOf(await startServers(3)), SHORT);
    expect(await client.reconfigure()).toEqual({ quarantineMs: SHORT_MS });
    await client.ready();
  });

  test.each(["once", "twice"])(
    "called %s waits out a lowered maximum TTL, although the nodes restart",
    { tags: "extended" },
    async (calls) => {
      const { servers, urls, client: old } = await deploy({ maxTtlMs: 3000 });
      const held = await old.acquire("orders", 3000);
      await old.close();
      const lower = { maxTtlMs: 200 };
      if (calls === "twice") await openClient(urls, lower).reconfigure();
      const client = openClient(urls, lower);
      await client.reconfigure();
      await restart(servers);
      await client.acquire("orders", 200, WAIT);
      expect(held.remainingMs()).toBe(0);
    },
  );
});
