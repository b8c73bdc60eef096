/** Ends a live cluster's run after the connection guard has refused a call. */
import { setTimeout as delay } from "node:timers/promises";
import type { StoppedCodeError } from "../../../../model/errors.ts";
import { UnnamedServerError } from "../../../../model/unnamed-server-error.ts";

/** A service often opens several servers at its start. It runs on for this long, so that one rerun can allow them all. */
const GATHER_MS = 1000;
/** Keeps the message readable if a service scans addresses. */
const ADDRESSES_MAX = 20;

export class Refusal {
  /** Once this is set, the run has no verdict. */
  error: StoppedCodeError | undefined;
  readonly #endServices: () => void;
  #ended: Promise<void> | undefined;

  constructor(endServices: () => void) {
    this.#endServices = endServices;
  }

  add(error: StoppedCodeError): void {
    const earlier = this.error;
    if (earlier instanceof UnnamedServerError && error instanceof UnnamedServerError)
      this.error = earlier.at(
        [...new Set([...earlier.addresses, ...error.addresses])].slice(0, ADDRESSES_MAX),
      );
    else this.error ??= error;
    this.#ended ??= delay(GATHER_MS).then(this.#endServices);
  }

  /** The error with all refused addresses, or `undefined` if no call was refused. */
  async whole(): Promise<StoppedCodeError | undefined> {
    await this.#ended;
    return this.error;
  }
}
