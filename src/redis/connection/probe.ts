/** Asks on a second connection whether a node's server would answer an extension now. Its answers are never votes. */
import type { Redis } from "ioredis";
import { endClient } from "./client.ts";

/**
 * When a stall ends, the server answers its connections in any order, so the probe's first answer can overtake the reply
 * on the node's own connection. The probe asks again only after that answer, so its second answer cannot.
 */
const ANSWERS_NEEDED = 2;
/** No lock has this owner value. */
const NOBODY = "redlock:probe";

/** What the probe asks about. */
export interface ProbeQuestion {
  /** The key of a lock that waits. A proxy sends the question to the server that has this key. */
  readonly resource: string;
  readonly usesScripts: boolean;
}

/** One second connection. A failed login or an error reply is no answer, and is not reported. */
export class Probe {
  readonly #client: Redis;
  readonly #question: ProbeQuestion;
  #hasAnswered = false;

  constructor(client: Redis, question: ProbeQuestion) {
    this.#question = question;
    this.#client = client.on("error", () => undefined).on("ready", () => void this.#awaitAnswers());
  }

  get hasAnswered(): boolean {
    return this.#hasAnswered;
  }

  /** Never rejects. */
  close(): Promise<void> {
    return endClient(this.#client);
  }

  async #awaitAnswers(): Promise<void> {
    try {
      for (let count = 0; count < ANSWERS_NEEDED; count++) await this.#ask();
      this.#hasAnswered = true;
    } catch {
      // The client asks again on its next connection.
    }
  }

  /**
   * Sends the extension's kind of command, in a form that changes nothing. So it needs no further permission, and
   * `CLIENT PAUSE WRITE` holds it back. That pause would answer a PING.
   */
  #ask(): Promise<unknown> {
    const { resource, usesScripts } = this.#question;
    return usesScripts
      ? this.#client.eval("return 1", 1, resource)
      : this.#client.call("set", resource, NOBODY, "IFEQ", NOBODY);
  }
}
