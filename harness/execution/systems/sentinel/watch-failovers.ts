/**
 * Hears a Sentinel announce failovers. The `failoverDetector` of ioredis does that too, but it can end the process:
 * it subscribes again after a reconnection, and leaves a failure of that command unhandled.
 */
import { Redis } from "ioredis";

/** @returns the subscriber, which the caller disconnects. */
export function watchFailovers(
  sentinel: { readonly host: string; readonly port: number },
  timeoutMs: number,
  onFailover: () => void,
): Redis {
  const subscriber = new Redis({
    ...sentinel,
    connectTimeout: timeoutMs,
    retryStrategy: () => timeoutMs,
    enableReadyCheck: false,
    autoResubscribe: false,
  });
  subscriber.on("error", () => undefined);
  // A subscription fails only with its connection, and the next connection subscribes again.
  subscriber.on("ready", () => void subscriber.subscribe("+switch-master").catch(() => undefined));
  subscriber.on("message", onFailover);
  return subscriber;
}
