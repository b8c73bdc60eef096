/** Waits for a server to reach a state. */
import { setTimeout as delay } from "node:timers/promises";
import { InfrastructureError } from "../../model/errors.ts";
import { PATIENCE_MS } from "../../model/patience.ts";

const POLL_MS = 40;
const PROBE_MIN_MS = 500;

/** A server that a wait depends on. */
export interface Mortal {
  readonly name: string;
  /** Its last words or its exit status. Undefined while it runs. */
  whyEnded(): Promise<string | undefined>;
}

interface Wait {
  /** The start of the error's message. */
  readonly failure: string;
  readonly limitMs?: number;
  /** The wait fails as soon as one of these servers has exited. */
  readonly needs?: readonly Mortal[];
}

/**
 * The time limit of one probe, in a wait that began at `startedMs`. The first probes are short, because they may have
 * reached a stalled peer or another program on the port. Later probes are longer, so that a slow server can answer.
 */
export function probeLimitMs(startedMs: number): number {
  return Math.ceil(Math.max(PROBE_MIN_MS, (performance.now() - startedMs) / 4));
}

/**
 * Repeats `probe` while it rejects or resolves to undefined. The probe must have a time limit, and is offered one.
 * @throws InfrastructureError
 */
export async function pollUntil<Value>(
  probe: (limitMs: number) => Promise<Value | undefined>,
  { failure, limitMs = PATIENCE_MS, needs = [] }: Wait,
): Promise<Value> {
  const startedMs = performance.now();
  let detail = "";
  while (performance.now() < startedMs + limitMs) {
    try {
      const value = await probe(probeLimitMs(startedMs));
      if (value !== undefined) return value;
    } catch (error) {
      detail = error instanceof Error ? `: ${error.message}` : "";
    }
    for (const server of needs) {
      const why = await server.whyEnded();
      if (why !== undefined)
        throw new InfrastructureError(`${failure}: server ${server.name} has exited (${why}).`);
    }
    await delay(POLL_MS);
  }
  throw new InfrastructureError(`${failure} within ${limitMs / 1000} s${detail}.`);
}

/** Lets the event loop run once, also in a test that fakes the global timers. */
export { setImmediate as nextTurn } from "node:timers/promises";
