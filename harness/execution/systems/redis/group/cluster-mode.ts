/** A group in Redis's cluster mode: one shard that has all slots. */
import { allEnded } from "../../../infra/async.ts";
import { pollUntil } from "../../../infra/poll.ts";
import { askRedis, commandRedis } from "../../../infra/resp/ask-redis.ts";
import { respText } from "../../../infra/resp/resp-reader.ts";
import { awaitReply, type GroupMode, type Member, type Roles } from "./group-mode.ts";

const LAST_SLOT = 16_383;

export function clusterMode(busPortOf: (member: Member) => number): GroupMode {
  return {
    configOf: (member) => [
      "cluster-enabled yes",
      `cluster-port ${busPortOf(member)}`,
      // A server does not know its own address until a peer has told it.
      "cluster-announce-ip 127.0.0.1",
      // CLUSTER SLOTS omits a replica that has received nothing yet, and a ping counts.
      "repl-ping-replica-period 1",
    ],
    form: (roles) => form(roles, busPortOf(roles.primary)),
    awaitWritable: awaitServing,
    // A replica needs the votes of most primaries, and the only primary is dead. TAKEOVER needs no votes.
    promote: async (replica) => {
      await commandRedis(replica.address, ["CLUSTER", "FAILOVER", "TAKEOVER"]);
      await awaitServing(replica);
    },
  };
}

async function form({ primary, replica }: Roles, busPort: number): Promise<void> {
  await commandRedis(primary.address, ["CLUSTER", "ADDSLOTSRANGE", "0", String(LAST_SLOT)]);
  await commandRedis(replica.address, [
    "CLUSTER",
    "MEET",
    "127.0.0.1",
    String(primary.port),
    String(busPort),
  ]);
  const id = respText(await commandRedis(primary.address, ["CLUSTER", "MYID"])) ?? "";
  await awaitReply(replica, ["CLUSTER", "REPLICATE", id], {
    text: "OK",
    failure: "did not join the cluster",
  });
  await allEnded([awaitServing(primary), awaitServing(replica), awaitListed({ primary, replica })]);
}

/** A primary answers CLUSTERDOWN for two seconds after each start. */
function awaitServing(member: Member): Promise<void> {
  return awaitReply(member, ["CLUSTER", "INFO"], { text: "cluster_state:ok", failure: "serves no slots" });
}

/** A client that knows only the primary would have nobody to ask after a crash. */
async function awaitListed({ primary, replica }: Roles): Promise<void> {
  await pollUntil(
    async (limitMs) => {
      const slots = await askRedis(primary.address, ["CLUSTER", "SLOTS"], { limitMs });
      const [range] = slots.kind === "list" ? slots.items : [];
      // The first and last slot, the primary, and then the replica.
      return range?.kind === "list" ? range.items[3] : undefined;
    },
    { failure: `The cluster did not list its replica ${replica.name}`, needs: [primary, replica] },
  );
}
