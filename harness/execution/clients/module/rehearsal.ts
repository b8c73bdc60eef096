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
 * A stand-in is empty, so a lock that needs its seeded counter cannot finish the warm-up. It may have shown enough:
 *
 *     SET NX               GET, and an error     the user's value
 *
 * Where the commands do not decide it, the workers get the lab's value.
 */
import { createHash } from "node:crypto";
import {
  actOf,
  isKeyless,
  isReading,
  isScript,
  meaningOf,
} from "../../../evidence/commands/command-table.ts";
import { allEnded, Closers } from "../../infra/async.ts";
import { LAB_KEY_PREFIX, type PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { withReplacedText } from "./connecting.ts";
import { skipTlsTo } from "./plain-tls.ts";
import { relayTo, standInFor } from "./stand-ins.ts";

/** A command that names a key. */
interface Sent {
  /** `undefined` if it came through `urls`, or through a variable that the user has not exported. */
  readonly variable: string | undefined;
  readonly name: string;
  /** It came after a release had begun, and before the next acquire. */
  readonly isOfRelease: boolean;
  /** It sets a key for a resource of the warm-up, in the way that a lock does. */
  readonly isClaim: boolean;
}

/** A warm-up repeats a failed acquire for a minute. The rehearsal waits only this long after the lock's first claim. */
const GRANT_LIMIT_MS = 5000;

/** Runs in the extra worker. Its stand-ins end with its process. */
export async function rehearse(
  init: WorkerInit,
  variables: readonly string[],
  prepare: (init: WorkerInit) => Promise<PreparedLock>,
): Promise<PreparedLock> {
  const closers = new Closers();
  const sent: Sent[] = [];
  const isClaim = claimReader();
  let isOfRelease = false;
  let hasGranted = false;
  let onStuck: (result: PreparedLock) => void;
  const stuck = new Promise<PreparedLock>((resolve) => (onStuck = resolve));
  const endIfStuck = (): void => {
    const result = hasGranted ? undefined : resultWithoutGrant(variables, sent);
    if (result !== undefined) onStuck(result);
  };
  const partsFor = (variable?: string): Parameters<typeof standInFor>[1] => ({
    nodes: init.nodes,
    closers,
    onCommand(words) {
      const command = { variable, name: words[0] ?? "", isOfRelease, isClaim: isClaim(words) };
      if (!isKeyless(command.name)) sent.push(command);
      if (command.isClaim) setTimeout(endIfStuck, GRANT_LIMIT_MS).unref();
    },
  });
  for (const variable of variables) replace(variable, await standInFor(variable, partsFor(variable)), init);
  const nodes = await allEnded(
    init.nodes.map(async (node) => ({ name: node.name, url: await relayTo(node, partsFor()) })),
  );
  const finished = prepare({
    ...init,
    nodes,
    keptVariables: variables,
    onWarmUpCall(step) {
      if (step === "returned") hasGranted = true;
      else isOfRelease = step === "release";
    },
  }).then(
    (prepared) => ({ ...prepared, keptVariables: variables.filter((name) => isBesideLock(name, sent)) }),
    (cause: unknown) => {
      const result = hasGranted ? undefined : resultWithoutGrant(variables, sent);
      if (result !== undefined) return result;
      throw withReplacedText(cause, usesOnlyUrls(sent) ? [] : variables);
    },
  );
  return await Promise.race([finished, stuck]);
}

const usesOnlyUrls = (sent: readonly Sent[]): boolean =>
  sent.length > 0 && sent.every(({ variable }) => variable === undefined);

/** A module keeps its TLS options and its `rediss` scheme, because a client may refuse the one without the other. */
function replace(variable: string, standIn: string, { adapterCommand }: WorkerInit): void {
  const isInProcess = adapterCommand === undefined && variable.startsWith("REDIS_");
  const hasTls = isInProcess && process.env[variable]?.startsWith("rediss:") === true;
  if (isInProcess) skipTlsTo(standIn.split(","));
  process.env[variable] = hasTls ? standIn.replaceAll("redis://", "rediss://") : standIn;
}

/** A script counts if it sets a key with NX or PX. The reader remembers scripts, because EVALSHA has only a digest. */
function claimReader(): (words: readonly string[]) => boolean {
  const digests = new Set<string>();
  return ([name = "", ...args]) => {
    const script = /^script$/i.test(name) ? args[1] : isScript(name) ? args[0] : undefined;
    const sets = script !== undefined && /["'](nx|px|setnx)["']/i.test(script);
    if (sets) digests.add(createHash("sha1").update(script).digest("hex"));
    if (!args.some((word) => word.includes(LAB_KEY_PREFIX))) return false;
    return script === undefined ? meaningOf(name, args).act === "create" : sets || digests.has(script);
  };
}

/**
 * The result for a lock that could not acquire with the stand-ins, but claimed its key on the lab's servers. A variable
 * stays if the lock used it, and stored nothing there but a count.
 * @returns `undefined` if no variable stays.
 */
function resultWithoutGrant(variables: readonly string[], sent: readonly Sent[]): PreparedLock | undefined {
  if (!sent.some(({ variable, isClaim }) => variable === undefined && isClaim)) return undefined;
  const stores = ({ name, isClaim }: Sent): boolean => isClaim || ["create", "write"].includes(actOf(name));
  const keptVariables = variables.filter((variable) => {
    const own = sent.filter((command) => command.variable === variable);
    return own.length > 0 && !own.some(stores);
  });
  if (keptVariables.length === 0) return undefined;
  return {
    keptVariables,
    startLocking: () => {
      throw new Error("The worker of a rehearsal takes no part in the run.");
    },
    close: () => Promise.resolve(),
  };
}

/** Whether the lock uses this variable, but not for its own key. No lock works with nothing but a counter that rises. */
function isBesideLock(variable: string, sent: readonly Sent[]): boolean {
  const writes = sent.filter(({ name }) => !isReading(actOf(name)));
  const own = writes.filter((write) => write.variable === variable);
  if (own.length === 0 || own.some(({ isOfRelease }) => isOfRelease)) return false;
  const isCount = ({ name }: Sent): boolean => actOf(name) === "count";
  // A write in the release alone may be a statistic. The lock is elsewhere only if the acquire writes there too.
  const others = writes.filter((write) => write.variable !== variable && !isCount(write));
  const isLockElsewhere =
    others.some(({ isOfRelease }) => isOfRelease) && others.some(({ isOfRelease }) => !isOfRelease);
  return isLockElsewhere || own.every(isCount);
}
