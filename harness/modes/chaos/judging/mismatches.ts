/**
 * Explains why a service cannot lock on these servers, for example because it expects Sentinels and there are none.
 * Some clients only probe for a feature, and then go on without it. So a mismatch never ends a run, and is reported only
 * while the service has not locked.
 *
 * One mismatch shows only after a failover: a client that knows a single address stays on the old primary.
 */
import { groupOf, type Setup } from "../../../execution/backends/real/live/setup.ts";
import type { Mismatch } from "../../../execution/infra/proxy/mismatch.ts";
import { listText } from "../../../model/list-text.ts";

interface MismatchParts {
  readonly setup: Setup;
  readonly hasLocked: () => boolean;
  readonly say: (sentence: string) => void;
}

/** A client that only probed has usually locked within this time. */
const PROBE_MS = 2000;
const SENTINEL_NAME =
  "Check that the service asks the Sentinels in CHAOS_SENTINELS for the primary named in CHAOS_SENTINEL_NAME. They know no other name.";
const FINDING_PRIMARY = {
  sentinel:
    "To follow a failover, a client must ask the Sentinels in CHAOS_SENTINELS instead of using a fixed address.",
  cluster: "To follow a failover, a client must run in cluster mode instead of using a fixed address.",
};

export class Mismatches {
  readonly #parts: MismatchParts;
  readonly #sentences = new Map<Mismatch, string>();
  /** The instances that have reached a replica, and no primary since. */
  readonly #stranded = new Set<string>();
  readonly #connected = new Set<string | undefined>();
  readonly #timers: NodeJS.Timeout[] = [];

  constructor(parts: MismatchParts) {
    this.#parts = parts;
  }

  note(mismatch: Mismatch, instance: string): void {
    if (mismatch === "reached-replica") this.#stranded.add(instance);
    if (mismatch === "reached-replica" || this.#sentences.has(mismatch)) return;
    const { setup, hasLocked, say } = this.#parts;
    const sentence = `${instance} ${textOf(mismatch, setup)}`;
    this.#sentences.set(mismatch, sentence);
    const tell = (): void => {
      if (!hasLocked()) say(`No lock yet. ${sentence}`);
    };
    this.#timers.push(setTimeout(tell, PROBE_MS));
  }

  /** A primary has run a command of this instance. */
  noteCommand(instance: string | undefined): void {
    if (instance !== undefined) this.#stranded.delete(instance);
    this.#connected.add(instance);
  }

  /** Whether no instance has reached the lab's servers, not even with a mismatch. */
  areAllSilent(instances: readonly string[]): boolean {
    return this.#sentences.size === 0 && !instances.some((id) => this.#connected.has(id));
  }

  /** Names the instances that have sent no command yet, unless a mismatch explains that. */
  stillStarting(instances: readonly string[]): string | undefined {
    const silent = instances.filter((id) => !this.#connected.has(id));
    if (silent.length === 0 || this.#sentences.size > 0) return undefined;
    return `${listText(silent)} ${silent.length === 1 ? "has" : "have"} sent no command to the lab's Redis yet, and may still be starting.`;
  }

  /** Puts the instances that stayed on a replica before another explanation of why the faults could not go on. */
  beforeGap(explanation: string): string {
    const topology = groupOf(this.#parts.setup);
    if (topology === undefined || this.#stranded.size === 0) return explanation;
    return `${listText([...this.#stranded].sort())} wrote to a replica, and never reached the primary afterwards. ${FINDING_PRIMARY[topology]} ${explanation}`;
  }

  /** Puts the mismatches before another explanation of why no lock appeared. */
  before(explanation: string): string {
    const isUnexplained = this.#sentences.size === 0 && this.#parts.setup.topology === "sentinel";
    return [...this.#sentences.values(), ...(isUnexplained ? [SENTINEL_NAME] : []), explanation].join(" ");
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer);
  }
}

function textOf(mismatch: Exclude<Mismatch, "reached-replica">, { topology, password }: Setup): string {
  switch (mismatch) {
    case "wants-sentinel":
      return topology === "sentinel"
        ? "sent a Sentinel command to a Redis server. Give it the addresses in CHAOS_SENTINELS."
        : "sent a Sentinel command, but this run has no Sentinels. Add --topology sentinel.";
    case "wants-cluster":
      return "sent a cluster command, but the servers are not in cluster mode. Add --topology cluster.";
    case "wants-tls":
      return "began a TLS handshake, but the servers do not use TLS. Add --tls.";
    case "lacks-tls":
      return "connected without TLS, but the servers need it. Turn TLS on in the service, also for any Sentinels, or remove --tls.";
    case "distrusts-certificate":
      return "rejected the servers' certificate. Make it trust the file in CHAOS_REDIS_CA.";
    case "lacks-password":
      return "sent a command without logging in. Give it CHAOS_REDIS_PASSWORD, or remove --password.";
    case "wrong-password":
      return `logged in with a user or password that the servers do not have. ${password === true ? "Use" : "Add --password, and use"} the user "default" with CHAOS_REDIS_PASSWORD.`;
  }
}
