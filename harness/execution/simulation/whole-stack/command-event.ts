/** Turns a command that a simulated node ran into its event: `command-run` if it concerns the lock's key. */
import { isScript } from "../../../evidence/commands/command-table.ts";
import type { Answered, EventBody } from "../../../model/history/event.ts";
import type { ServedCommand } from "../redis/resp/resp-server.ts";

interface LockKeys {
  /** The resource of each key of the lock. */
  readonly resources: ReadonlyMap<string, string> | undefined;
  /** No single key is the lock, so any key may be part of it. */
  readonly hasNoKey: boolean;
}

/** Takes ownership of `served`, because copying every command is slow. */
export function commandEvent(
  served: ServedCommand,
  keys: readonly string[],
  { resources, hasNoKey }: LockKeys,
): EventBody {
  const isLockKey = ({ key }: Answered): boolean => key !== undefined && resources?.has(key) === true;
  const ran = served.ran?.map((one) => (isLockKey(one) ? withoutKey(one) : one));
  const command = ran === undefined ? served : Object.assign(served, { ran });
  const resource = keys.map((key) => resources?.get(key)).find((found) => found !== undefined);
  const isBlocked = served.reply === undefined;
  if (resource !== undefined && !isBlocked) return Object.assign(withoutKey(command), { resource });
  // A script may build the lock's key itself.
  const mayBeOfLock = keys.length === 0 ? isScript(served.command) : hasNoKey;
  return mayBeOfLock && !isBlocked ? command : { ...command, kind: "side-command-run" };
}

function withoutKey<Command extends Answered>({ key: _key, ...command }: Command): Omit<Command, "key"> {
  return command;
}
