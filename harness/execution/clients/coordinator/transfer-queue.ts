/** Sends and receives transferred locks through a job queue that delivers each message more than once. */
import { type Lock, type Redlock, RedlockError } from "../../../../src/index.ts";
import type { LockContext } from "../worker-lock.ts";
import type { EventOf } from "../../../model/history/event.ts";
import { RETRY } from "../../../model/workload/worker-plan.ts";

/** Every receiver gets each message this often. */
const DELIVERIES = 2;
/** Within the time limit of any acquire. */
const RESUME_LIMIT_MS = RETRY.retryCapMs;

type Message = NonNullable<LockContext["transfers"]>[number];
type Step = Pick<EventOf<"transfer">, "step" | "resumedAs">;

/** One caller's end of the queue. */
export class TransferQueue {
  readonly #context: LockContext;
  /** Outside the simulator no queue joins the processes, so a caller receives only its own messages. */
  readonly #messages: Message[];
  readonly #deliveryCounts = new Map<Message, number>();

  constructor(context: LockContext) {
    this.#context = context;
    this.#messages = context.transfers ?? [];
  }

  /** Transfers the lock, unless it has ended. */
  send(lock: Lock): void {
    if (lock.ending !== undefined) return;
    const message = { text: lock.transfer(), value: lock.value, resources: lock.resources };
    this.#note(message, { step: "sent" });
    this.#messages.push(message);
  }

  /**
   * Resumes the latest lock on these resources in place of an acquire; `undefined` if none is due. A resume may fail on a
   * free resource, and take longer than an acquire. The call then ends as `aborted`, and a late lock is released.
   */
  resume(resources: readonly string[], call: (text: string) => Promise<Lock>): Promise<Lock> | undefined {
    const message = this.#receive(resources);
    return message && this.#awaitResume(message, call(message.text));
  }

  async #awaitResume(message: Message, resuming: Promise<Lock>): Promise<Lock> {
    const noted = resuming.then(
      (lock) => {
        this.#note(message, { step: "resumed", resumedAs: lock.value });
        return lock;
      },
      (error: unknown) => this.#noteFailure(message, error),
    );
    let timer: NodeJS.Timeout | undefined;
    const limit = new Promise<undefined>(
      (resolve) => (timer = setTimeout(() => resolve(undefined), RESUME_LIMIT_MS)),
    );
    const lock = await Promise.race([noted, limit]);
    clearTimeout(timer);
    if (lock !== undefined) return lock;
    void noted.then((late) => late?.release());
    throw new RedlockError(
      "aborted",
      "the caller gave up its acquire for a resume, which failed or was slow",
    );
  }

  /** Releases the latest lock on these resources by its string, in the background. */
  release(resources: readonly string[], redlock: Redlock): void {
    const message = this.#receive(resources);
    if (message === undefined) return;
    redlock.release(message.text).then(
      ({ kind }) => this.#note(message, { step: kind === "released" ? kind : "failed" }),
      (error: unknown) => this.#noteFailure(message, error),
    );
  }

  #receive(resources: readonly string[]): Message | undefined {
    const message = this.#messages.findLast((one) => String(one.resources) === String(resources.toSorted()));
    const count = message === undefined ? DELIVERIES : (this.#deliveryCounts.get(message) ?? 0);
    if (message === undefined || count >= DELIVERIES) return undefined;
    this.#deliveryCounts.set(message, count + 1);
    this.#note(message, { step: "received" });
    return message;
  }

  #noteFailure(message: Message, error: unknown): undefined {
    if (!(error instanceof RedlockError)) throw error;
    this.#note(message, { step: "failed" });
  }

  #note({ value }: Message, step: Step): void {
    this.#context.note({ kind: "transfer", worker: this.#context.worker, value, ...step });
  }
}
