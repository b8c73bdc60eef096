/** The audit of one capture: its locks, a plot of each lock's hold times, and the findings. */
import { scaleLinear, scaleSqrt } from "d3-scale";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { durationText } from "../../harness/model/time-text.ts";
import type { CaptureView } from "../../harness/modes/capture/capture-report.ts";
import type { LockFigures } from "../../harness/modes/capture/audit/figures.ts";
import { TimeAxis, useWidth } from "../shared/axis.tsx";
import { Command, Marked } from "../shared/run.tsx";
import { Table } from "./table.tsx";

const PLOT_PX = 90;
const LABEL_PX = 16;
const BAR_PX = 6;
/** One hold among thousands must still be visible. */
const BAR_HEIGHT_MIN_PX = 5;

export function CaptureSection({ capture }: { readonly capture: CaptureView }): VNode {
  const { heading, verdict, head, rows, notes, locks, findings, moreServers, limits, next } = capture;
  const plotted = locks.filter(({ holdCount, lateHoldTimes }) => holdCount > 0 || lateHoldTimes.length > 0);
  return (
    <div class="capture">
      <p class={`verdict ${verdict.status}`}>
        <Marked status={verdict.status}>{verdict.text}</Marked>
      </p>
      {moreServers !== null && <p>{moreServers}</p>}
      <Table title={heading} note={notes.join(" ")} head={rows.length > 0 ? head : []} rows={rows} />
      {findings.map(({ title, cause, story, fix }) => (
        <section class="card">
          <h2>{title}</h2>
          <p>{cause}</p>
          <div class="scrolls">
            <table class="capture-story">
              {story.map((cells) => (
                <tr>
                  {cells.map((text) => (
                    <td>{text}</td>
                  ))}
                </tr>
              ))}
            </table>
          </div>
          <p>{fix}</p>
        </section>
      ))}
      {plotted.length > 0 && (
        <section class="card">
          <h2>Hold times</h2>
          <p class="muted">
            A taller bar is more holds. A triangle marks a late holder. Any other hold beyond the TTL was
            renewed in time.
          </p>
          {plotted.map((lock) => (
            <HoldChart lock={lock} />
          ))}
        </section>
      )}
      <section class="card">
        <p>{limits}</p>
        {next && <p>{next.text}</p>}
        {next && <Command text={next.command} />}
      </section>
    </div>
  );
}

function Lateness({ lock: { lateHoldTimes, leastLeftMs } }: { readonly lock: LockFigures }): VNode | null {
  const count = lateHoldTimes.reduce((sum, [, some]) => sum + some, 0);
  if (count === 0) return null;
  const holds = count === 1 ? "1 hold was" : `${count} holds were up to`;
  return <p class="late-hold">{`▼ ${holds} ${durationText(Math.abs(leastLeftMs ?? 0))} late`}</p>;
}

/** The number of holds in each bar, by its left edge. */
function barsOf(holdTimes: LockFigures["holdTimes"], x: (ms: number) => number): ReadonlyMap<number, number> {
  const bars = new Map<number, number>();
  for (const [ms, count] of holdTimes) {
    const left = Math.floor(x(ms) / BAR_PX) * BAR_PX;
    bars.set(left, (bars.get(left) ?? 0) + count);
  }
  return bars;
}

function HoldChart({ lock }: { readonly lock: LockFigures }): VNode {
  const { name, holdCount, holdTimes, lateHoldTimes, ttlMs, longestHoldMs } = lock;
  const frame = useRef<HTMLElement>(null);
  const width = Math.max(280, useWidth(frame));
  const endMs = Math.max(ttlMs ?? 1, longestHoldMs ?? 1, ...lateHoldTimes.map(([ms]) => ms));
  const x = scaleLinear([0, 1.05 * endMs], [1, width - BAR_PX]);
  const bars = barsOf(holdTimes, x);
  const heightOf = scaleSqrt([0, Math.max(1, ...bars.values())], [BAR_HEIGHT_MIN_PX, PLOT_PX - LABEL_PX]);
  const ttlText = ttlMs === null ? "no TTL" : `TTL ${durationText(ttlMs)}`;
  const spoken = `${name}: ${holdCount} holds of up to ${durationText(longestHoldMs ?? 0)}, ${ttlText}`;
  return (
    <figure class="chart" ref={frame}>
      <h3>{name}</h3>
      <Lateness lock={lock} />
      <svg viewBox={`0 0 ${width} ${PLOT_PX + 24}`} role="img" aria-label={spoken}>
        <TimeAxis x={x} height={PLOT_PX} />
        <g class="series">
          {[...bars].map(([left, count]) => (
            <rect
              class="measure"
              x={left}
              y={PLOT_PX - heightOf(count)}
              width={BAR_PX - 1}
              height={heightOf(count)}
            >
              <title>{`${count} near ${durationText(x.invert(left + BAR_PX / 2))}`}</title>
            </rect>
          ))}
          {ttlMs !== null && <path d={`M${x(ttlMs)} 0V${PLOT_PX}`} stroke="var(--bad)" stroke-width="2" />}
          {ttlMs !== null && (
            <text
              x={x(ttlMs)}
              dx={x(ttlMs) > width / 2 ? -6 : 6}
              y="12"
              text-anchor={x(ttlMs) > width / 2 ? "end" : "start"}
            >
              {ttlText}
            </text>
          )}
        </g>
        {lateHoldTimes.map(([ms, count]) => (
          <path class="late-hold" d={`M${x(ms)} ${PLOT_PX / 2}l-6 -11h12zV${PLOT_PX}`}>
            <title>{`${count} late after ${durationText(ms)}`}</title>
          </path>
        ))}
      </svg>
    </figure>
  );
}
