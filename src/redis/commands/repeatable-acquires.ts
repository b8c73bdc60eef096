import type { Exchange } from "./write.ts";

/**
 * The scripted acquires in flight that may be sent again if the server rejects scripts. One whose value has ended since
 * may not: it would run after the delete or the hand-off, and its key would stay for a whole TTL.
 */
export class RepeatableAcquires {
  readonly #values = new Set<string>();

  /** Call it for every command that is written. */
  noteWrite({ command, encoded }: Exchange): void {
    // Even an empty set would hash the value.
    if (command.kind === "delete" && this.#values.size > 0) this.#values.delete(command.value);
    if (command.kind !== "acquire") return;
    if (command.replaces !== undefined) this.#values.delete(command.replaces);
    if (encoded?.name === "EVAL") this.#values.add(command.value);
  }

  /** Call it for every reply or failure. @returns false for an acquire that may not be sent again. */
  noteEnd({ command, encoded }: Exchange): boolean {
    return command.kind !== "acquire" || (encoded?.name === "EVAL" && this.#values.delete(command.value));
  }
}
