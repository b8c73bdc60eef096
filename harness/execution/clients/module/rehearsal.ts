/**
 * Keeps a lock off the user's own Redis.
 *
 * A developer's shell often exports REDIS_URL, and it may name a production server. A lock that connects through that
 * variable must get the lab's value. But a lock may also take `urls`, and keep only its fencing tokens on the exported
 * server. It needs the user's value, because a fault on the lab's nodes would lose its counter.
 *
 * To tell the two apart, one extra worker warms the lock up before the run. For that worker, each exported variable names
 * a stand-in, so nothing reaches the user's server. The commands then show what each variable is for:
 *
 *     through urls         through REDIS_URL     the run's workers get
 *     nothing              SET, then DEL         the lab's value
 *     SET, then DEL        INCR                  the user's value
 *
 * Where the commands do not decide it, the workers get the lab's value.
 */
import { actOf, isKeyless, isReading } from "../../../evidence/commands/command-table.ts";
import { UsageError } from "../../../model/errors.ts";
import { listText } from "../../../model/list-text.ts";
import { allEnded, Closers } from "../../infra/async.ts";
import type { PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { relayTo, standInFor } from "./stand-ins.ts";

/** A command that may have changed a key. */
interface Write {
  /** `undefined` if it came through `urls`, or through a variable that the user has not exported. */
  readonly variable: string | undefined;
  readonly name: string;
  /** It came after a release had begun, and before the next acquire. */
  readonly isOfRelease: boolean;
}

/** Runs in the extra worker. Its stand-ins end with its process. */
export async function rehearse(
  init: WorkerInit,
  variables: readonly string[],
  prepare: (init: WorkerInit) => Promise<PreparedLock>,
): Promise<PreparedLock> {
  const closers = new Closers();
  const writes: Write[] = [];
  let isOfRelease = false;
  const partsFor = (variable?: string): Parameters<typeof standInFor>[1] => ({
    nodes: init.nodes,
    closers,
    onCommand(name) {
      if (!isKeyless(name) && !isReading(actOf(name))) writes.push({ variable, name, isOfRelease });
    },
  });
  for (const variable of variables) process.env[variable] = await standInFor(variable, partsFor(variable));
  const nodes = await allEnded(
    init.nodes.map(async (node) => ({ name: node.name, url: await relayTo(node, partsFor()) })),
  );
  const prepared = await prepare({
    ...init,
    nodes,
    keptVariables: variables,
    onWarmUpCall(step) {
      if (step !== "returned") isOfRelease = step === "release";
    },
  }).catch((cause: unknown) => {
    if (!(cause instanceof UsageError) || writes.some(({ variable }) => variable === undefined)) throw cause;
    throw new UsageError(`${cause.message}\n${replacedText(variables)}`, { cause });
  });
  return { ...prepared, keptVariables: variables.filter((variable) => isBesideLock(variable, writes)) };
}

const replacedText = (variables: readonly string[]): string =>
  `The lab had replaced your ${listText(variables)} with a plain server of its own, so that it takes no lock on yours. If the lock needs your server for other data, read that address from another variable.`;

/** Whether the lock uses this variable, but not for its own key. No lock works with nothing but a counter that rises. */
function isBesideLock(variable: string, writes: readonly Write[]): boolean {
  const own = writes.filter((write) => write.variable === variable);
  if (own.length === 0 || own.some(({ isOfRelease }) => isOfRelease)) return false;
  const isCount = ({ name }: Write): boolean => actOf(name) === "count";
  // A write in the release alone may be a statistic. The lock is elsewhere only if the acquire writes there too.
  const others = writes.filter((write) => write.variable !== variable && !isCount(write));
  const isLockElsewhere =
    others.some(({ isOfRelease }) => isOfRelease) && others.some(({ isOfRelease }) => !isOfRelease);
  return isLockElsewhere || own.every(isCount);
}
