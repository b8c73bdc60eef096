/**
 * A script may create its key and then give it an expiry that is not in the future, which deletes it. No read of the node ever
 * shows that key, so the commands must.
 */
import { actOf } from "../../../evidence/commands/command-table.ts";
import { type FoundKey, placeOf } from "../../../evidence/commands/key-space.ts";
import type { NodeEvent } from "../../../model/history/event.ts";

export class StillbornKey {
  #previous: NodeEvent | undefined;
  #key: FoundKey | undefined;

  note(event: NodeEvent): void {
    const previous = this.#previous;
    this.#previous = event;
    if (event.kind !== "key-deleted" || previous?.kind !== "key-set") return;
    const isSameStep = previous.resource === event.resource && previous.by?.step === event.by?.step;
    if (isSameStep && actOf(event.by?.command) === "expire")
      this.#key = { ...placeOf(event.resource), value: event.value, expiresInMs: 0 };
  }

  /** The latest such key since the last call, if there was one. */
  take(): readonly FoundKey[] {
    const key = this.#key;
    this.#key = undefined;
    return key === undefined ? [] : [key];
  }
}
