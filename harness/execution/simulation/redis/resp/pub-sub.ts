/** Channels, patterns, shard channels and keyspace notifications. */
import type { Args, Command } from "../../../../evidence/commands/command.ts";
import { placeOf } from "../../../../evidence/commands/key-space.ts";
import { globPattern, type Reply, utf8Of } from "../../../../evidence/commands/reply.ts";
import type { CommandContext, Server, RespSession } from "./session.ts";

/** The prefix of the commands and messages: none for channels, `p` for patterns, and `s` for shard channels. */
type Kind = "" | "p" | "s";

/** A RESP2 connection with a subscription accepts few commands. */
export function isSubscriberOnly({ protocol, subscriptions: all }: RespSession): boolean {
  return protocol === 2 && all[""].size + all.p.size + all.s.size > 0;
}

function change(kind: Kind, verb: "subscribe" | "unsubscribe"): Command<CommandContext> {
  const run = (names: Args, { server, session: { subscriptions: all } }: CommandContext): Reply => {
    const confirm = (name: string | null): Reply => {
      if (name !== null) all[kind][verb === "subscribe" ? "add" : "delete"](name);
      server.hasKeyListener ||= verb === "subscribe" && name !== null && /^(__key|[*?[])/.test(name);
      return {
        kind: "push",
        items: [kind + verb, name, kind === "s" ? all.s.size : all[""].size + all.p.size],
      };
    };
    const changed = names.length > 0 ? names : [...all[kind]];
    return changed.length === 0 ? confirm(null) : { kind: "sequence", items: changed.map(confirm) };
  };
  return [verb === "subscribe" ? -2 : -1, run];
}

function publish(kind: "" | "s", [channel = "", message = ""]: Args, { sessions }: Server): number {
  let count = 0;
  for (const { subscriptions, send } of sessions.values()) {
    const heads = subscriptions[kind].has(channel) ? [[`${kind}message`]] : [];
    for (const pattern of kind === "" ? subscriptions.p : [])
      if (globPattern(pattern).test(channel)) heads.push(["pmessage", pattern]);
    for (const head of heads) send({ kind: "push", items: [...head, channel, message] });
    count += heads.length;
  }
  return count;
}

/** The flags of `notify-keyspace-events` that enable each event. */
const EVENT_CLASSES: readonly (readonly [RegExp, string])[] = [
  [/^expired$/, "x"],
  [/^(del|expire|persist)$/, "g"],
  [/^(set|incrby)$/, "$"],
  [/^[lr]/, "l"],
  [/^s/, "s"],
  [/^h/, "h"],
  [/^z/, "z"],
];

export function notify(server: Server, event: string, name: string): void {
  if (!server.hasKeyListener) return;
  const { resource, database = 0 } = placeOf(name);
  const key = utf8Of(resource);
  const flags = server.keyspaceEvents;
  const [, flag = "A"] = EVENT_CLASSES.find(([pattern]) => pattern.test(event)) ?? [];
  if (!flags.includes("A") && !flags.includes(flag)) return;
  if (flags.includes("K")) publish("", [`__keyspace@${database}__:${key}`, event], server);
  if (flags.includes("E")) publish("", [`__keyevent@${database}__:${event}`, key], server);
}

function countSubscribers(channels: Args, { server }: CommandContext): Reply {
  const sessions = [...server.sessions.values()];
  return channels.flatMap((name) => [name, sessions.filter((one) => one.subscriptions[""].has(name)).length]);
}

/** Allowed in scripts too. */
export const PUBLISH_COMMANDS: Readonly<Record<string, Command<CommandContext>>> = {
  publish: [3, (args, { server }) => publish("", args, server)],
  spublish: [3, (args, { server }) => publish("s", args, server)],
  "pubsub|numsub": [-2, countSubscribers],
};

export const SUBSCRIBE_COMMANDS: Readonly<Record<string, Command<CommandContext>>> = Object.fromEntries(
  (["", "p", "s"] as const).flatMap((kind) =>
    (["subscribe", "unsubscribe"] as const).map((verb) => [kind + verb, change(kind, verb)]),
  ),
);
