/** The part in which the two kinds of group differ: who promotes the replica, and how clients learn of it. */
import { pollUntil } from "../../../infra/poll.ts";
import { askRedis } from "../../../infra/resp/ask-redis.ts";
import { respText } from "../../../infra/resp/resp-reader.ts";
import type { OwnedRedisServer } from "../server/redis-server.ts";

/** One of the two Redis servers of a group. */
export interface Member extends OwnedRedisServer {
  readonly channel: string;
}

export interface Roles {
  readonly primary: Member;
  readonly replica: Member;
}

export interface GroupMode {
  /** Lines for the configuration file with which `member` starts. */
  readonly configOf: (member: Member, roles: Roles) => readonly string[];
  /** Called once, when both servers run. Resolves when a failover can begin. */
  readonly form: (roles: Roles) => Promise<void>;
  /** Resolves when a restarted primary accepts writes. */
  readonly awaitWritable?: (primary: Member) => Promise<void>;
  /** Resolves when the replica has become a primary. */
  readonly promote: (replica: Member) => Promise<void>;
  /** Resolves when a client that asks for the primary is sent to this one. */
  readonly awaitAnnounced?: (primary: Member) => Promise<void>;
  /** While this is on, nothing but the lab makes an old primary a replica. */
  readonly allowTwoPrimaries?: (isAllowed: boolean) => Promise<void>;
}

/** Waits until the server's reply to a command contains `text`. */
export async function awaitReply(
  server: OwnedRedisServer,
  command: readonly string[],
  { text, failure }: { readonly text: string; readonly failure: string },
): Promise<void> {
  await pollUntil(
    async (limitMs) =>
      respText(await askRedis(server.address, command, { limitMs }))?.includes(text) === true || undefined,
    { failure: `Server ${server.name} ${failure}`, needs: [server] },
  );
}
