/**
 * Keeps a lock module's writes under the run's names off every Redis that is not the lab's.
 *
 * A client may connect only after a refusal or a fault, so the warm-up cannot show it. Suppose that such a client sends
 * `DEL orders` to the user's server. The guard kills its worker before the command leaves, and the lab repeats the run
 * under random names. An error would not do: the client would send the command again, or the lock would be blamed for it.
 *
 *     a command for another Redis                 with random names    once the lock has had plain names
 *     GET ttl:orders                              is sent              is sent
 *     INCR token:orders, as in the warm-up        is sent              is sent
 *     SET waiting:orders                          refuses the lock     repeats the run
 *     any other write                             is sent              repeats the run
 *
 * The last row does not look for the name, because a lock may hash it, or build the key in a script. A worker without a
 * warm-up is guarded too. It has shown no counter, so its first count repeats the run.
 */
import { keysNamedBy } from "../../../evidence/commands/command-table.ts";
import { resourcesOf } from "../../../model/workload/callers.ts";
import { LAB_KEY_PREFIX, type PreparedLock } from "../worker-lock.ts";
import { sendToLab, type WorkerInit, type WorkerMessage } from "../worker-protocol.ts";
import { CONNECT_ADVICE } from "./connecting.ts";
import { labAddresses } from "./other-store.ts";
import { interceptCommands } from "./outgoing-commands.ts";
import { changesNothing, counterReader, withDigest, type Words } from "./sent-commands.ts";
import { canNameUserData } from "./warm-up.ts";

/** Runs `prepare` in a real worker. The guard stays until that process ends. */
export async function guardWrites(
  init: WorkerInit,
  prepare: (init: WorkerInit) => Promise<PreparedLock>,
): Promise<PreparedLock> {
  const guard = new WriteGuard(init.runResources ?? resourcesOf([init.plan]));
  // These variables name relays, which block every write themselves.
  const relays = (init.readOnlyVariables ?? []).flatMap((name) => process.env[name]?.split(",") ?? []);
  const ignored = [...(await labAddresses(init)), ...relays.map((url) => new URL(url).host)];
  interceptCommands(ignored, (words, peer) => {
    const decision = guard.decide(words);
    if (decision.kind === "repeat") stop({ kind: "write-stopped", peer });
    if (decision.kind !== "refuse") return;
    const sentence =
      `${init.strategy} tried to write the key ${JSON.stringify(decision.key)} on another Redis server, at ${peer}. ` +
      `The lab stopped that command, because the key may be yours, and the lock uses it whatever name it gets. ${CONNECT_ADVICE}`;
    stop({ kind: "fault", because: "misuse", sentence });
  });
  const onPlainNames = (): void => {
    if (canNameUserData(init)) guard.notePlainNames();
  };
  const prepared = await prepare({ ...init, onPlainNames });
  return {
    ...prepared,
    startLocking(context) {
      if (context.names?.kind !== "random") onPlainNames();
      return prepared.startLocking(context);
    },
  };
}

/** `process.exit` would run the module's own exit listeners, which may write too. */
function stop(message: WorkerMessage): void {
  sendToLab(message);
  process.kill(process.pid, "SIGKILL");
}

type Decision = { readonly kind: "send" | "repeat" } | { readonly kind: "refuse"; readonly key: string };

/** A lock that only reads or counts may also send these. Relays block them, because a reply may name the server behind the relay. */
const TOUCHES_NO_KEY =
  /^(command|role|readonly|wait(aof)?|pubsub|config get|script (load|exists)|cluster (info|slots|shards|nodes)|sentinel (get-master-addr-by-name|masters?|sentinels|replicas|slaves))( |$)/i;
const THROW_AWAY_NAME = new RegExp(String.raw`${LAB_KEY_PREFIX}[\da-f]{8}(:\d\b)?`, "g");
/** A warm-up sends far fewer. A count that is not remembered only repeats the run. */
const COUNTS_MAX = 100;

/** Decides on each command for another Redis, by the table above. */
export class WriteGuard {
  readonly #resources: readonly string[];
  /** The counts that the lock sent under random names. */
  readonly #counts: Words[] = [];
  #names: "random" | "plain" = "random";

  constructor(resources: readonly string[]) {
    this.#resources = resources;
  }

  notePlainNames(): void {
    this.#names = "plain";
  }

  decide(words: Words): Decision {
    if (changesNothing(words) || TOUCHES_NO_KEY.test(words.slice(0, 2).join(" "))) return { kind: "send" };
    if (this.#names === "plain") return { kind: this.#isKnownCount(words) ? "send" : "repeat" };
    const keys = keysNamedBy(words);
    const isBare = keys.some((key) => this.#resources.includes(key));
    if (!isBare && counterReader([...this.#counts, words])(words)) {
      if (this.#counts.length < COUNTS_MAX) this.#counts.push(words);
      return { kind: "send" };
    }
    const key = keys.find((one) => this.#hasPlainName(one));
    return key === undefined ? { kind: "send" } : { kind: "refuse", key };
  }

  #isKnownCount(words: Words): boolean {
    const sent = withDigest(words).join("\n");
    return this.#counts
      .map((count) => withDigest(count).join("\n"))
      .some((count) => this.#resources.some((name) => count.replace(THROW_AWAY_NAME, () => name) === sent));
  }

  /** On shared servers, a random name is the lab's key prefix followed by the plain name. */
  #hasPlainName(key: string): boolean {
    return !key.includes(LAB_KEY_PREFIX) && this.#resources.some((name) => `:${key}`.endsWith(`:${name}`));
  }
}
