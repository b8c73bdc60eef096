/**
 * The table of commands: what each does to a key. The simulator runs its rows. The observer of a real node and the
 * audit of a capture replay them on a copy of the keys. See "Add a Redis command" in CONTRIBUTING.md.
 */
import { COLLECTION_COMMANDS } from "./collection-commands.ts";
import type { Act, Args, DataCommands, Meaning } from "./command.ts";
import type { Database } from "./database.ts";
import { HASH_COMMANDS } from "./hash-commands.ts";
import { CommandError, NotSimulated } from "./reply.ts";
import { SORTED_SET_COMMANDS } from "./sorted-set-commands.ts";
import { STRING_COMMANDS } from "./string-commands.ts";

export const DATA_COMMANDS: DataCommands = {
  ...STRING_COMMANDS,
  ...HASH_COMMANDS,
  ...COLLECTION_COMMANDS,
  ...SORTED_SET_COMMANDS,
};

const ROWS = new Map(
  Object.entries(DATA_COMMANDS).map(([name, [act, , run, details]]) => [name, { act, run, details }]),
);

/** Commands whose first argument is no key, although it may look like one. A lock's channel often has its key's name. */
const KEYLESS =
  /^(s?publish|[ps]?(un)?subscribe|ping|echo|time|select|wait(aof)?|auth|hello|info|swapdb|client|config|script|function|pubsub|command|cluster)$/i;

export const isKeyless = (name: string): boolean => KEYLESS.test(name);

export const isScript = (name: string): boolean => /^(eval|evalsha|fcall)(_ro)?$/i.test(name);

/** What a command of this name does if it has no options. */
export const actOf = (name = ""): Act => ROWS.get(name.toLowerCase())?.act ?? "unknown";

export const isReading = (act: Act): boolean => act === "read" || act === "probe";

export const isWrite = (name: string): boolean => actOf(name) !== "unknown" && !isReading(actOf(name));

/** What a command does with these arguments. SET writes, for example, but SET NX creates. */
export function meaningOf(name: string, args: Args): Meaning {
  return { act: actOf(name), ...ROWS.get(name.toLowerCase())?.details?.meaning?.(args) };
}

/** A command as a history stores it: its name and its condition, and none of its values. */
export function commandName([name = "", ...args]: Args): {
  command: string;
  condition?: string;
  isRead?: true;
} {
  const { condition } = meaningOf(name, args);
  return {
    command: name.toUpperCase(),
    ...(condition !== undefined && { condition }),
    ...(isReading(actOf(name)) && { isRead: true }),
  };
}

/** The keys of a command, given with its name. An unknown command is taken to name its key first, as most do. */
export function keysNamedBy([name = "", ...args]: Args): Args {
  const row = ROWS.get(name.toLowerCase());
  if (row !== undefined) return row.details?.keys?.(args) ?? args.slice(0, 1);
  if (isScript(name)) return args.slice(2, 2 + Number(args[1]));
  if (name.toLowerCase() === "watch") return args;
  return isKeyless(name) ? [] : args.slice(0, 1);
}

/** Runs a write that a real server has run, on a copy of its keys. A command that fails here changes nothing. */
export function replayWrite(name: string, args: Args, db: Database): void {
  try {
    if (isWrite(name)) ROWS.get(name)?.run(args, db);
  } catch (error) {
    if (!(error instanceof CommandError || error instanceof NotSimulated)) throw error;
  }
}
