/**
 * Notices a service that gets its jobs from the Redis that has its locks, as Celery does by default. A fault then stops
 * the jobs too, and a worker may never get another one.
 *
 * Such a worker waits for a job with a blocking command, such as BRPOP. Some locks wait for a release in the same way, but
 * only after they were refused. So the command counts only if its instance has never asked for a key that was taken.
 */
import { keysNamedBy, meaningOf } from "../../../evidence/commands/command-table.ts";
import type { ClientCommand } from "../../../execution/systems/system.ts";
import type { ChaosFault } from "../options.ts";
import type { Leases } from "../watching/leases.ts";

const WAITS_FOR_JOB = /^(b[lr]pop|brpoplpush|blmove|b[lz]mpop|bzpop(min|max)|xreadgroup)$/i;
/** These faults reach one instance, and leave Redis and its connections alone. */
const OF_INSTANCES: readonly ChaosFault[] = ["pause", "kill"];

interface RunSoFar {
  readonly faults: readonly ChaosFault[];
  readonly leases: Pick<Leases, "heldAt">;
}

export class JobQueue {
  /** What the lab saw, and the remedy. `undefined` while it has seen no queue. */
  advice: string | undefined;
  readonly #say: (sentence: string) => void;
  readonly #refused = new Set<string>();

  constructor(say: (sentence: string) => void) {
    this.#say = say;
  }

  note(command: ClientCommand, { faults, leases }: RunSoFar): void {
    const { worker, args } = command;
    if (this.advice !== undefined || worker === undefined || this.#refused.has(worker)) return;
    const [name = ""] = args;
    // An instance also names its own key to renew or release it. But if it creates that key again, a second thread asks.
    const isRefused = keysNamedBy(args).some((resource) => {
      const held = leases.heldAt({ ...command, resource });
      return (
        held !== undefined && (held.worker !== worker || meaningOf(name, args.slice(1)).act === "create")
      );
    });
    if (isRefused) this.#refused.add(worker);
    if (!WAITS_FOR_JOB.test(name) || faults.every((fault) => OF_INSTANCES.includes(fault))) return;
    this.advice =
      `${worker} waits for jobs with ${name.toUpperCase()} on the Redis that gets the faults. A fault there also stops the jobs, so the run may be inconclusive. ` +
      "Put the queue's broker on CHAOS_DATA_URL, which no fault touches: add --env 'BROKER_URL=${CHAOS_DATA_URL}', with the variable that your service reads.";
    this.#say(this.advice);
  }
}
