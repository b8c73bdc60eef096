/** Computes how much longer a key seems to live because its node's clock was set back or ran slow. */
import type { EventOf } from "../../model/history/event.ts";
import { eventsAmong } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { SpanMs } from "../moment.ts";
import { NodeClock } from "./node-clock.ts";

/**
 * The most time that the node's clock had lost since the write, at any moment of the interval. For example, a key is set
 * for 500 ms and the clock then steps back by 280 ms. 100 ms after the write, PTTL says 680, and the result is 280.
 */
export function clockLagMs(
  history: History,
  write: EventOf<"key-set" | "key-raised">,
  { fromMs, toMs }: SpanMs,
): number {
  const changes = eventsAmong(history, ["clock-jumped", "clock-rate-set"]).filter(
    ({ node }) => node === write.node,
  );
  const behindMs = (atMs: number, lastSeq: number): number => {
    const clock = new NodeClock();
    for (const change of changes.filter((one) => one.atMs <= atMs && one.seq <= lastSeq)) {
      if (change.kind === "clock-jumped") clock.jump(change.atMs, change.byMs);
      else clock.setRate(change.atMs, change.rate);
    }
    return atMs - clock.wallMs(atMs);
  };
  // The lag is linear between two changes, so it is largest at an end of the interval, or beside a change.
  const besideChanges = changes
    .filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
    .flatMap(({ atMs, seq }) => [behindMs(atMs, seq - 1), behindMs(atMs, seq)]);
  const mostMs = Math.max(behindMs(fromMs, Infinity), behindMs(toMs, Infinity), ...besideChanges);
  return Math.max(0, mostMs - behindMs(write.atMs, write.seq));
}
