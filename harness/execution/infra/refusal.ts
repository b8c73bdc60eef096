/** Ends the code under test after the connection guard has refused a call. */
import { setTimeout as delay } from "node:timers/promises";
import type { StoppedCodeError } from "../../model/errors.ts";
import { UnnamedServerError } from "../../model/unnamed-server-error.ts";

/** Code often opens several servers at its start. It runs on for this long, so that one rerun can allow them all. */
export const GATHER_MS = 1000;

export class Refusal {
  /** Once this is set, the run has no verdict. */
  error: StoppedCodeError | undefined;
  readonly #endCode: () => void;
  #ended: Promise<void> | undefined;

  constructor(endCode: () => void) {
    this.#endCode = endCode;
  }

  add(error: StoppedCodeError): void {
    if (this.error instanceof UnnamedServerError) this.error = this.error.and(error);
    else this.error ??= error;
    this.#ended ??= delay(GATHER_MS).then(this.#endCode);
  }

  /** The error with all refused addresses, or `undefined` if no call was refused. */
  async whole(): Promise<StoppedCodeError | undefined> {
    await this.#ended;
    return this.error;
  }
}
