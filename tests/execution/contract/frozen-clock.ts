/**
 * Freezes a real server's wall clock (the clock shim at rate zero), so that TTLs can be compared to the
 * millisecond. tests/execution/local/ covers other rates.
 */
import { closeSync, openSync } from "node:fs";
import { publishSegment } from "../../../harness/execution/infra/clock/clock-control.ts";

const NS_PER_MS = 1_000_000;

export class FrozenClock {
  readonly #file: number;
  #generation = 0;
  #shownNs = 0n;
  #rate = 1;

  /** @param cell the clock file of a server whose clock has not been moved. */
  constructor(cell: string) {
    this.#file = openSync(cell, "r+");
  }

  get shownMs(): number {
    return Number(this.#shownNs) / NS_PER_MS;
  }

  /** The clock shows this time and runs at rate 1 from now on. */
  set(shownMs: number): void {
    this.#rate = 1;
    this.show(shownMs);
  }

  setRate(rate: number): void {
    this.#rate = rate;
  }

  jump(byMs: number): void {
    this.show(this.shownMs + byMs);
  }

  /** As if so much true time had passed. */
  pass(durationMs: number): void {
    this.show(this.endOfPassMs(durationMs));
  }

  /** The clock's value after this much real time. */
  endOfPassMs(durationMs: number): number {
    return this.shownMs + durationMs * this.#rate;
  }

  show(shownMs: number): void {
    this.#shownNs = BigInt(Math.round(shownMs * NS_PER_MS));
    const segment = { anchorMonotonicNs: 0n, anchorShownNs: this.#shownNs, ratePpb: 0n };
    this.#generation = publishSegment(this.#file, segment, this.#generation);
  }

  close(): void {
    closeSync(this.#file);
  }
}
