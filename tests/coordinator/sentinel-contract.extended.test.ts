/**
 * A simulated node behind Sentinel shows a client the same facts as real servers do, at each stage of a failover.
 *
 * It runs one Sentinel and two servers through two failovers and a failback. It does not cover peers,
 * `strandsReplicas`, `isChained`, `revertsAfterMs`, `forgetsEpoch`, `areReplaced` or `overlaps`.
 */
import { expect, test } from "vitest";
import { RespReader, type RespValue, respCommand } from "../../harness/execution/infra/resp/resp-reader.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { RandomStream } from "../../harness/model/random-stream.ts";
import { EventQueue } from "../../harness/execution/simulation/engine/event-queue.ts";
import { loadLua } from "../../harness/execution/simulation/redis/resp/lua.ts";
import { ServerGroup } from "../../harness/execution/simulation/whole-stack/groups/server-group.ts";
import type { Listener } from "../../harness/execution/simulation/whole-stack/sockets.ts";
import { replicationFrom } from "../../src/redis/server-info.ts";
import { follow, PATIENT, startSentinelGroup } from "./sentinel-group.fixture.ts";

interface Process {
  readonly port: number;
  readonly ask: (...command: readonly string[]) => Promise<unknown>;
}

interface Group {
  readonly servers: readonly Process[];
  readonly sentinel: Process;
}

/** Everything that the coordinator reads, with each port and ID replaced by the index of its server. */
async function observe({ servers, sentinel }: Group) {
  const indexOf = (text: unknown): number =>
    servers.findIndex(({ port }) => String(text).endsWith(String(port)));
  const fields = (await sentinel.ask("SENTINEL", "master", "locks")) as string[];
  const states = await Promise.all(
    servers.map((server) => server.ask("INFO", "replication").then(replicationFrom)),
  );
  const writes = await Promise.all(
    servers.map((server) => server.ask("SET", "key", "1").then(String, String)),
  );
  return {
    master: indexOf(await sentinel.ask("SENTINEL", "get-master-addr-by-name", "locks")),
    unknown: await sentinel.ask("SENTINEL", "get-master-addr-by-name", "other"),
    numbers: ["config-epoch", "num-slaves", "num-other-sentinels"].map(
      (name) => fields[fields.indexOf(name) + 1],
    ),
    servers: states.map(({ id, isReplica, isReadOnly, hasReplicas, promotedFrom, replicas = [] }, index) => ({
      isReplica,
      isReadOnly,
      hasReplicas,
      stream: states.findIndex((state) => state.id === id),
      // A replica may keep the ID of its former stream, but clients count no vote of a replica.
      isPromoted: !isReplica && promotedFrom !== undefined,
      replicas: replicas.map(({ address, isOnline, lagS }) => [indexOf(address), isOnline, lagS <= 1]),
      takesWrites: !writes[index]?.includes("READONLY"),
    })),
  };
}

/** A reply as ioredis gives it, except that an error is its text. */
function plain(reply: RespValue | undefined): unknown {
  if (reply === undefined || reply.kind === "null") return null;
  if ("items" in reply) return reply.items.map(plain);
  return "text" in reply ? reply.text : "value" in reply ? reply.value : reply.message;
}

function processOf(port: number, { server }: Listener): Process {
  const ask = (...command: readonly string[]): Promise<unknown> =>
    new Promise((resolve) => {
      const write = (bytes: string) => resolve(plain(new RespReader().read(Buffer.from(bytes, "latin1"))[0]));
      const connection = server.connect({ write, after: () => undefined, close: () => undefined });
      connection.receive(Buffer.from(respCommand(command)).toString("latin1"));
    });
  return { port, ask };
}

async function simulateGroup() {
  const generated = generateSchedule(0, { seed: "1", allow: [], faultsMax: 0, strategy: "coordinator" });
  const settings = { ...generated.settings, replicaCount: 1 };
  const queue = new EventQueue();
  const nothing = (): undefined => undefined;
  const group = new ServerGroup({
    ...{
      name: "locks",
      index: 0,
      wallStartMs: 0,
      guard: undefined,
      script: undefined,
      beforeEffect: undefined,
    },
    plan: { ...generated, settings, deployment: { behind: "sentinel", sentinelCount: 1 } },
    queue,
    random: RandomStream.fromSeed("1"),
    record: nothing,
    runDueActions: nothing,
    respOptions: { lua: await loadLua(), onEscape: (message) => expect.fail(message) },
  });
  const switchMaster = () => {
    const fault = { kind: "fail-over", node: "locks", forMs: 1, skipsDemotion: true } as const;
    group.apply(fault);
    while (queue.stepBefore(queue.nowMs + 1000));
    return () => group.heal(fault);
  };
  const servers = group.ports.map((port) => processOf(port, group.listenerAt(port)));
  return { servers, sentinel: processOf(0, group.sentinels!.members[0]!), switchMaster };
}

test("through a failover, a failback without a demotion, a demotion and another failover", async () => {
  const { master, replica, sentinel, failOverTo } = await startSentinelGroup();
  const model = await simulateGroup();
  const expectAlike = async (): Promise<void> => {
    const expected = await observe(model);
    await expect.poll(() => observe({ servers: [master, replica], sentinel }), PATIENT).toEqual(expected);
  };
  await expectAlike();

  await failOverTo(replica);
  model.switchMaster();
  await expectAlike();

  await failOverTo(master);
  const demote = model.switchMaster();
  await expectAlike();

  await replica.ask("ACL", "SETUSER", "default", "+slaveof", "+replicaof");
  await follow(replica, master);
  demote();
  await expectAlike();

  await failOverTo(replica);
  model.switchMaster();
  await expectAlike();
});
