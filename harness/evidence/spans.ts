/** Adding and subtracting spans of time. */
import type { SpanMs } from "./moment.ts";

/** Merges the spans that overlap or touch. The result is in order of time. */
export function unionOf(spans: readonly SpanMs[]): readonly SpanMs[] {
  const union: SpanMs[] = [];
  for (const span of spans.toSorted((left, right) => left.fromMs - right.fromMs)) {
    const last = union.at(-1);
    if (last === undefined || last.toMs < span.fromMs) union.push(span);
    else union[union.length - 1] = { fromMs: last.fromMs, toMs: Math.max(last.toMs, span.toMs) };
  }
  return union;
}

/** The parts of `whole` that none of `spans` covers. For example, 0 to 10 without 3 to 5 leaves 0 to 3, and 5 to 10. */
export function without(whole: SpanMs, spans: readonly SpanMs[]): readonly SpanMs[] {
  const remaining: SpanMs[] = [];
  let fromMs = whole.fromMs;
  for (const covered of unionOf(spans)) {
    remaining.push({ fromMs, toMs: Math.min(whole.toMs, covered.fromMs) });
    fromMs = Math.max(whole.fromMs, covered.toMs);
  }
  remaining.push({ fromMs, toMs: whole.toMs });
  return remaining.filter((part) => part.fromMs < part.toMs);
}
