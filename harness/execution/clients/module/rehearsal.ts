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
 *     anything else        GET, and an error     the user's server, but only to read (read-only.ts)
 *
 * Where the commands do not decide it, the workers get the lab's value.
 */
import { actOf, isKeyless } from "../../../evidence/commands/command-table.ts";
import { UsageError } from "../../../model/errors.ts";
import { allEnded, Closers } from "../../infra/async.ts";
import { LAB_KEY_PREFIX, type PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { withReplacedText } from "./connecting.ts";
import { isSingleServerError } from "./key-layout.ts";
import { skipTlsTo } from "./plain-tls.ts";
import { actReader, changesNothing, type Words } from "./sent-commands.ts";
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
  readonly mayWrite: boolean;
  /** It reads a key that is not named after a resource of the warm-up. */
  readonly readsSetting: boolean;
}

/** A warm-up repeats a failed acquire for a minute. The rehearsal waits only this long after a claim or a failure. */
const GRANT_LIMIT_MS = 5000;

/** Runs in the extra worker. Its stand-ins end with its process. */
export async function rehearse(
  init: WorkerInit,
  variables: readonly string[],
  prepare: (init: WorkerInit) => Promise<PreparedLock>,
): Promise<PreparedLock> {
  const sent: Sent[] = [];
  const isClaim = actReader("create");
  let isOfRelease = false;
  let hasGranted = false;
  let acquireCount = 0;
  let onStuck: (result: PreparedLock) => void;
  const stuck = new Promise<PreparedLock>((resolve) => (onStuck = resolve));
  const endIfStuck = (decide: () => PreparedLock | undefined): void => {
    setTimeout(() => {
      const result = hasGranted ? undefined : decide();
      if (result !== undefined) onStuck(result);
    }, GRANT_LIMIT_MS).unref();
  };
  const relayed = await openStandIns(init, variables, (words, variable) => {
    const [name = ""] = words;
    const mayWrite = !changesNothing(words);
    const readsSetting = !mayWrite && words.length > 1 && !words.join().includes(LAB_KEY_PREFIX);
    const command = { variable, name, isOfRelease, isClaim: isClaim(words), mayWrite, readsSetting };
    if (!isKeyless(name)) sent.push(command);
    if (command.isClaim) endIfStuck(() => resultWithoutGrant(variables, sent));
  });
  const finished = prepare({
    ...relayed,
    onWarmUpCall(step) {
      // A second acquire before any grant shows that the lock has failed, and is not only slow.
      if (step === "acquire" && ++acquireCount === 2)
        endIfStuck(() => resultWithoutGrant(variables, sent) ?? resultOfReader(variables, sent));
      if (step === "returned") hasGranted = true;
      else isOfRelease = step === "release";
    },
  }).then(
    (prepared) => ({ ...prepared, keptVariables: variables.filter((name) => isBesideLock(name, sent)) }),
    (cause: unknown) => {
      const mayLackData = cause instanceof UsageError && !isSingleServerError(cause);
      const result =
        (hasGranted ? undefined : resultWithoutGrant(variables, sent)) ??
        (mayLackData ? resultOfReader(variables, sent) : undefined);
      if (result !== undefined) return result;
      throw withReplacedText(cause, usesOnlyUrls(sent) ? [] : variables);
    },
  );
  return await Promise.race([finished, stuck]);
}

/** Puts a stand-in behind each variable and each of `urls`. */
async function openStandIns(
  init: WorkerInit,
  variables: readonly string[],
  onCommand: (words: Words, variable?: string) => void,
): Promise<WorkerInit> {
  const parts = { nodes: init.nodes, closers: new Closers(), onCommand };
  const relayedNodes = [...init.nodes];
  for (const name of variables) {
    const standIn = await standInFor(name, { ...parts, onCommand: (words) => onCommand(words, name) });
    replace(name, standIn, init);
    relayedNodes.push(...standIn.split(",").map((url) => ({ name, url })));
  }
  const nodes = await allEnded(
    init.nodes.map(async (node) => ({ name: node.name, url: await relayTo(node, parts) })),
  );
  return { ...init, nodes, relayedNodes, keptVariables: variables };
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
  return keptVariables.length === 0 ? undefined : { ...NO_LOCK, keptVariables };
}

/** The result for a lock that failed, and had only read from the stand-ins. */
function resultOfReader(variables: readonly string[], sent: readonly Sent[]): PreparedLock | undefined {
  if (sent.some(({ variable, mayWrite }) => variable !== undefined && mayWrite)) return undefined;
  const readOnlyVariables = variables.filter((name) =>
    sent.some(({ variable, readsSetting }) => variable === name && readsSetting),
  );
  return readOnlyVariables.length === 0
    ? undefined
    : { ...NO_LOCK, keptVariables: readOnlyVariables, readOnlyVariables };
}

const NO_LOCK: PreparedLock = {
  startLocking: () => {
    throw new Error("The worker of a rehearsal takes no part in the run.");
  },
  close: () => Promise.resolve(),
};

/** Whether the lock uses this variable, but not for its own key. No lock works with nothing but a counter that rises. */
function isBesideLock(variable: string, sent: readonly Sent[]): boolean {
  const writes = sent.filter(({ mayWrite }) => mayWrite);
  const own = writes.filter((write) => write.variable === variable);
  if (own.length === 0 || own.some(({ isOfRelease }) => isOfRelease)) return false;
  const isCount = ({ name }: Sent): boolean => actOf(name) === "count";
  // A write in the release alone may be a statistic. The lock is elsewhere only if the acquire writes there too.
  const others = writes.filter((write) => write.variable !== variable && !isCount(write));
  const isLockElsewhere =
    others.some(({ isOfRelease }) => isOfRelease) && others.some(({ isOfRelease }) => !isOfRelease);
  return isLockElsewhere || own.every(isCount);
}
