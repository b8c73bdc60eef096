/** Sizing and the time axis, for timelines and charts. */
import type { ScaleLinear } from "d3-scale";
import type { RefObject, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

export type Scale = ScaleLinear<number, number>;

/** The width of an element in pixels; 0 until it has been laid out. */
export function useWidth(element: RefObject<HTMLElement | null>): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const { current } = element;
    if (current === null) return undefined;
    setWidth(current.clientWidth);
    // Resizing the content inside the callback would be reported as an observer loop.
    const observer = new ResizeObserver(() => requestAnimationFrame(() => setWidth(current.clientWidth)));
    observer.observe(current);
    return () => observer.disconnect();
  }, [element]);
  return width;
}

const ruler = document.createElement("canvas").getContext("2d");
const TICK_GAP_PX = 8;

/** The width in pixels of a text in the page's typeface. `style` is as in CSS, such as `600 14px`. */
export function textWidth(text: string, style: string): number {
  if (ruler === null) return 0;
  ruler.font = `${style} ${getComputedStyle(document.body).fontFamily}`;
  return ruler.measureText(text).width;
}

export const millisecondsText = (ms: number): string => `${Number(ms.toFixed(2))} ms`;

/** Grid lines of the given height, labelled below. */
export function TimeAxis({ x, height }: { readonly x: Scale; readonly height: number }): VNode {
  const [left = 0, right = 0] = x.range();
  const ticks = x.ticks(Math.max(3, (right - left) / 110));
  const inSeconds = (ticks[1] ?? 0) - (ticks[0] ?? 0) >= 1000;
  // A label at either end moves inwards. On a narrow screen it could then touch its neighbour, and is left out.
  let freeFrom = -Infinity;
  return (
    <g class="axis">
      {ticks.map((ms) => {
        const text = inSeconds ? `${ms / 1000} s` : millisecondsText(ms);
        const width = textWidth(text, "13px");
        const start = Math.max(left - 12, Math.min(right - width, x(ms) - width / 2));
        const hasRoom = start >= freeFrom;
        if (hasRoom) freeFrom = start + width + TICK_GAP_PX;
        return (
          <g transform={`translate(${x(ms)})`}>
            <line y2={height + 4} />
            {hasRoom && (
              <text x={start + width / 2 - x(ms)} y={height + 17} text-anchor="middle">
                {text}
              </text>
            )}
          </g>
        );
      })}
    </g>
  );
}
