/**
 * Lets the Redis clients report each command that they create. The stack at a socket's write would not do: clients queue
 * their commands, and may write them in a later tick, or during another call.
 */
import type { ClientApi } from "../../../model/call-site.ts";
import { noteCreated, type Origin, originNow } from "./command-origins.ts";

type Words = readonly unknown[];

interface Hook {
  /** The file that defines the class, and how to get that class from its exports. */
  readonly file: RegExp;
  readonly name: string;
  readonly install: (prototype: object) => void;
}

/** Each command object of ioredis or node-redis 3. */
const origins = new WeakMap<object, Origin | undefined>();

const HOOKS: readonly Hook[] = [
  {
    file: /built.command\.js$/i,
    name: "default",
    // The constructor runs in the user's call. A command gets its final words each time that it is written.
    install(prototype) {
      before(prototype, "initPromise", (command) => {
        const origin = originNow("ioredis");
        if (origin !== undefined && !origins.has(command)) origins.set(command, origin);
      });
      before(prototype, "toWritable", (command) => {
        if (origins.has(command)) noteCreated(wordsOf(command, "name"), origins.get(command));
      });
    },
  },
  {
    file: /client.commands-queue\.js$/,
    name: "default",
    install: (prototype) => before(prototype, "addCommand", (_queue, words) => noteNow(words, "node-redis")),
  },
  {
    file: /redis[^/\\]*.index\.js$/,
    name: "RedisClient",
    // It is called again when a command leaves the offline queue.
    install: (prototype) =>
      before(prototype, "internal_send_command", (_client, command) => {
        const origin = originNow(undefined);
        if (origin === undefined || !(command instanceof Object) || origins.has(command)) return;
        origins.set(command, origin);
        noteCreated(wordsOf(command, "command"), origin);
      }),
  },
];

/** Call when a file of a Redis client has been evaluated. */
export function hookClient(file: string, exported: unknown): void {
  for (const { name, install } of HOOKS.filter((hook) => hook.file.test(file))) {
    const prototype = memberOf(memberOf(exported, name), "prototype");
    if (prototype instanceof Object) install(prototype);
  }
}

/** Upstash's client does not export its class of commands, so its constructor is changed instead. */
const UPSTASH_WORDS = /this\.command\s*=\s*\w+\.map\(\(?\w+\)?\s*=>\s*this\.serialize\(\w+\)\)/;
const UPSTASH_HOOK = "__labUpstashCommand";

export function withUpstashHook(file: string, source: string): string {
  if (!/@upstash.redis/.test(file)) return source;
  Reflect.set(globalThis, UPSTASH_HOOK, (words: unknown) => noteNow(words, "upstash"));
  return source.replace(UPSTASH_WORDS, `$&, ${UPSTASH_HOOK}(this.command)`);
}

function noteNow(words: unknown, client: ClientApi): void {
  const origin = originNow(client);
  if (origin !== undefined && Array.isArray(words)) noteCreated(words, origin);
}

function wordsOf(command: object, nameField: string): Words {
  return [memberOf(command, nameField), memberOf(command, "args")].flat();
}

const memberOf = (owner: unknown, name: string): unknown =>
  owner instanceof Object ? Reflect.get(owner, name) : undefined;

/** Does nothing if this version of the client lacks the method. */
function before(prototype: object, name: string, listener: (self: object, first: unknown) => void): void {
  const method = memberOf(prototype, name);
  if (typeof method !== "function") return;
  Reflect.set(prototype, name, function (this: object, ...given: unknown[]): unknown {
    listener(this, given[0]);
    const result: unknown = Reflect.apply(method, this, given);
    return result;
  });
}
