/** Charts with one labelled row per candidate, so that they need no colour key. */
import { scaleLinear } from "d3-scale";
import { area, curveStepAfter } from "d3-shape";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import type { CandidateView, CurvePoint } from "../../harness/modes/evaluate/output/page.ts";
import { capital, outageText } from "../../harness/modes/evaluate/answer/phrases.ts";
import { type Scale, TimeAxis, useWidth } from "../shared/axis.tsx";

interface ChartProps {
  readonly caption: string;
  readonly endMs: number;
  /** A row without a value was not measured. */
  readonly rows: readonly {
    readonly name: string;
    readonly value?: string;
    readonly draw?: (x: Scale) => VNode;
  }[];
}

/** A row has its name above its bar, because names are long. */
const ROW_PX = 36;
const NAME_PX = 12;

function RowChart({ caption, endMs, rows }: ChartProps): VNode {
  const frame = useRef<HTMLElement>(null);
  const width = Math.max(280, useWidth(frame));
  const valuesPx = 12 + 6 * Math.max(...rows.map(({ value = "" }) => value.length));
  const x = scaleLinear([0, endMs], [1, width - valuesPx]);
  const height = rows.length * ROW_PX;
  const spoken = rows.map(({ name, value = "no data" }) => `${name}: ${value}`).join("; ");
  return (
    <figure class="chart" ref={frame}>
      <svg viewBox={`0 0 ${width} ${height + 24}`} role="img" aria-label={spoken}>
        {endMs > 0 && <TimeAxis x={x} height={height} />}
        {rows.map(({ name, value, draw }, index) => (
          <g class="series" transform={`translate(0 ${index * ROW_PX + NAME_PX})`}>
            <text x="4" y="1">
              {name}
            </text>
            {draw?.(x) ?? (
              <text x="4" y="17" class="absent">
                no data
              </text>
            )}
            <text x={width} y="17" text-anchor="end">
              {value}
            </text>
          </g>
        ))}
      </svg>
      <figcaption>
        <small>{caption}</small>
      </figcaption>
    </figure>
  );
}

const rounded = (ms: number): string => ms.toFixed(ms < 10 ? 1 : 0);

export function LatencyChart({ candidates }: { readonly candidates: readonly CandidateView[] }): VNode {
  const rows = candidates.map(({ title, performance }) => {
    const name = capital(title);
    if (performance === undefined) return { name };
    const { p50Ms, p99Ms } = performance;
    const draw = (x: Scale): VNode => (
      <>
        <path class="whisker" d={`M${x(p50Ms)} 13H${x(p99Ms)}m0-4v8`} />
        <rect class="measure" x={x(0)} y="6" width={x(p50Ms) - x(0)} height="14" />
      </>
    );
    return { name, draw, value: `${rounded(p50Ms)} / ${rounded(p99Ms)}` };
  });
  const endMs = Math.max(...candidates.map(({ performance }) => performance?.p99Ms ?? 0));
  return (
    <RowChart
      rows={rows}
      endMs={endMs}
      caption="Median (bar) / 99th percentile (line), in ms. Shorter is better."
    />
  );
}

export function AvailabilityChart({
  candidates,
  fault,
}: {
  readonly candidates: readonly CandidateView[];
  readonly fault: string;
}): VNode {
  const y = scaleLinear([0, 1], [21, 5]);
  const rows = candidates.map(({ title, cells }) => {
    const name = capital(title);
    const { steps = [], availability } = cells.find((cell) => cell.fault === fault) ?? {};
    const endMs = steps.at(-1)?.[0] ?? 0;
    if (availability === undefined) return { name, endMs };
    const draw = (x: Scale): VNode => {
      const shape = area<CurvePoint>(
        ([atMs]) => x(atMs),
        y(0),
        ([, share]) => y(share),
      ).curve(curveStepAfter);
      return (
        <>
          <rect class="track" x={x(0)} y={y(1)} width={x(endMs) - x(0)} height={y(0) - y(1)} />
          <path class="measure" d={shape(steps) ?? ""} />
        </>
      );
    };
    return { name, endMs, draw, value: outageText({ availability }) };
  });
  return (
    <RowChart
      rows={rows}
      endMs={Math.max(...rows.map(({ endMs }) => endMs))}
      caption="Time since the fault began, and the outage. Each row ends with its trials."
    />
  );
}
