/** Collects what one lock has done at servers outside the lab, and tells the user. */
import { listText } from "../../../model/list-text.ts";
import { WARNING } from "../../../model/warning.ts";
import type { OutsideWrite } from "../../clients/worker-protocol.ts";
import type { Backend } from "../backend.ts";

const KEYS_SHOWN_MAX = 5;

export class OutsideUse {
  /** The lab has stopped a write, so later runs start with random names. */
  needsRandomNames = false;
  /** A sentence that names the server. */
  whyRandomNames: string | undefined;
  /** The first keys of each server, and one more than the warning shows. */
  readonly #keys = new Map<string, Set<string>>();
  readonly #flushed = new Set<string>();

  add(write: OutsideWrite): void {
    if (write.kind === "flush-skipped") {
      this.#flushed.add(write.peer);
      return;
    }
    const keys = this.#keys.get(write.peer) ?? new Set();
    if (keys.size <= KEYS_SHOWN_MAX) this.#keys.set(write.peer, keys.add(write.key));
  }

  warning(): string | undefined {
    const sentences = [...this.#keys].map(
      ([peer, keys]) =>
        `The lock module wrote to a Redis outside the lab, at ${peer}. It sent commands that change or delete ${keysText(keys)}.`,
    );
    if (this.#flushed.size > 0)
      sentences.push(
        `The lock module tried to flush a Redis outside the lab, at ${listText([...this.#flushed])}. The lab did not send the flush, and the module got OK.`,
      );
    return sentences.length === 0 ? undefined : [WARNING, ...sentences].join(" ");
  }

  notes(): readonly string[] {
    const warning = this.warning();
    if (warning !== undefined) return [warning];
    if (this.whyRandomNames === undefined) return [];
    return [
      `${this.whyRandomNames} The lab therefore gave it random names to lock. It can still change other keys there, and no fault reached that server.`,
    ];
  }
}

function keysText(keys: ReadonlySet<string>): string {
  return listText(
    [...keys].map((key, index) => (index < KEYS_SHOWN_MAX ? JSON.stringify(key) : "more keys")),
  );
}

/** For a command whose answer leaves out the notes of its runs. It prints each warning once. */
export function withPrintedWarnings(backend: Backend, output: { write(text: string): unknown }): Backend {
  if (backend.isDeterministic) return backend;
  const printed = new Set<string>();
  return {
    ...backend,
    play: async (plan, context) => {
      const run = await backend.play(plan, context);
      for (const note of run.notes ?? []) {
        if (note.startsWith(WARNING) && !printed.has(note)) output.write(`${note}\n`);
        printed.add(note);
      }
      return run;
    },
  };
}
