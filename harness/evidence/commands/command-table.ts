/**
 * What commands do to keys. The simulator runs these rows, and the observer of a real node replays them on its copy of
 * the keys. See "Add a Redis command" in CONTRIBUTING.md.
 */
import { COLLECTION_READS, COLLECTION_WRITES } from "./collection-commands.ts";
import type { Args, DataCommands } from "./command.ts";
import { HASH_READS, HASH_WRITES } from "./hash-commands.ts";
import { SORTED_SET_READS, SORTED_SET_WRITES } from "./sorted-set-commands.ts";
import { STRING_READS, STRING_WRITES } from "./string-commands.ts";

export const READS: DataCommands = {
  ...STRING_READS,
  ...HASH_READS,
  ...COLLECTION_READS,
  ...SORTED_SET_READS,
};

export const WRITES: DataCommands = {
  ...STRING_WRITES,
  ...HASH_WRITES,
  ...COLLECTION_WRITES,
  ...SORTED_SET_WRITES,
};

const ROWS = new Map(Object.entries({ ...READS, ...WRITES }));

export const isScript = (name: string): boolean => /^(eval|evalsha|fcall)(_ro)?$/i.test(name);

/** A command as a history stores it: its name and its condition, and none of its values. */
export function commandName([name = "", ...args]: Args): {
  command: string;
  condition?: string;
  isRead?: true;
} {
  const command = name.toUpperCase();
  const options = /^(SET|P?EXPIRE(AT)?)$/.test(command) ? args.slice(2).map((one) => one.toUpperCase()) : [];
  const condition = options.find((option) => /^(NX|XX|GT|LT|IFEQ|IFNE)$/.test(option));
  return {
    command,
    ...(condition !== undefined && { condition }),
    ...(Object.hasOwn(READS, name.toLowerCase()) && { isRead: true }),
  };
}

/** The keys of a command, given with its name. A command that is not in the table has none. */
export function keysNamedBy([name = "", ...args]: Args): Args {
  if (isScript(name)) return args.slice(2, 2 + Number(args[1]));
  const row = ROWS.get(name.toLowerCase());
  return row === undefined ? [] : (row[2]?.(args) ?? args.slice(0, 1));
}
