/** Makes the signal and the token source of each acquire, with the aborts and failures that a worker's plan asks for. */
import { setTimeout as delay } from "node:timers/promises";
import type { AcquireOptions, TokenSource } from "../../../../src/index.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";
import type { ClientUsage } from "../../../model/workload/worker-plan.ts";

export type CallOptions = Pick<AcquireOptions, "signal" | "fencing">;
type NextFault = () => ClientUsage["tokenFault"];

/** Longer than three generated node timeouts, and shorter than any generated TTL. */
const TOKEN_DELAY_MS = 200;

/** Returns a function that makes the options of the next acquire. */
export function callOptions(usage: ClientUsage): (tokens: CallOptions["fencing"]) => CallOptions {
  const nextFault = faultOnEveryOtherRequest(usage);
  let timeout: AbortSignal | undefined;
  return (tokens) => {
    timeout = nextTimeout(timeout, usage);
    if (typeof tokens === "object" && usage.tokenFault !== undefined)
      return withFaultyTokens(tokens, timeout, nextFault);
    return withoutAbsent({ signal: timeout, fencing: tokens });
  };
}

/** The first request for a token gets the fault, then the third, and so on. */
function faultOnEveryOtherRequest({ tokenFault }: ClientUsage): NextFault {
  let requestCount = 0;
  return () => {
    requestCount += 1;
    return requestCount % 2 === 1 ? tokenFault : undefined;
  };
}

function nextTimeout(
  previous: AbortSignal | undefined,
  { abortAfterMs, sharesSignal }: ClientUsage,
): AbortSignal | undefined {
  if (abortAfterMs === undefined) return undefined;
  const canReuse = sharesSignal === true && previous !== undefined && !previous.aborted;
  return canReuse ? previous : AbortSignal.timeout(abortAfterMs);
}

function withFaultyTokens(
  tokens: TokenSource,
  timeout: AbortSignal | undefined,
  nextFault: NextFault,
): CallOptions {
  const controller = new AbortController();
  timeout?.addEventListener("abort", () => controller.abort());
  const next = async (resource: string): Promise<bigint> => {
    const fault = nextFault();
    if (fault === "reject") throw new Error("the token source failed as planned");
    if (fault === "abort") controller.abort();
    if (fault === "delay") await delay(TOKEN_DELAY_MS);
    return await tokens.next(resource);
  };
  return { signal: controller.signal, fencing: { next } };
}
