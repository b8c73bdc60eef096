/**
 * Runs random callers against a model of one Redis key, which knows who was late. The capture starts at a random
 * command. The audit must never accuse without a late holder, and never pass one that it saw acquire.
 */
import { fc, test } from "@fast-check/vitest";
import { expect } from "vitest";
import { audit, refusedRelease, release, sent, take } from "../capture.fixture.ts";

const TTL_MS = 1000;
const call = fc.record({
  waitMs: fc.integer({ min: 1, max: 600 }),
  /** `undefined` is a crash. */
  workMs: fc.oneof(
    { weight: 6, arbitrary: fc.integer({ min: 20, max: 900 }) },
    { weight: 1, arbitrary: fc.option(fc.integer({ min: 1100, max: 3000 }), { nil: undefined, freq: 2 }) },
  ),
});
const setup = fc.record({
  callers: fc.array(fc.array(call, { minLength: 2, maxLength: 10 }), { minLength: 2, maxLength: 4 }),
  address: fc.constantFrom("own-host", "own-connection", "pool", "shared"),
  style: fc.constantFrom("script", "rollback", "delete"),
  startMs: fc.integer({ min: 0, max: 2000 }),
});
type Setup = typeof setup extends fc.Arbitrary<infer Value> ? Value : never;

function play({ callers, address, style, startMs }: Setup): { text: string; lateFromMs: number[] } {
  const lines: string[] = [];
  const lateFromMs: number[] = [];
  const grantsMs: number[] = [];
  let key: { id: string; untilMs: number } | undefined;
  const states = callers.map((calls, index) => ({
    index,
    calls: [...calls],
    atMs: calls[0]!.waitMs + index / 8,
    held: undefined as { id: string; fromMs: number } | undefined,
  }));
  for (let step = 0; step < 100; step++) {
    const [state] = states
      .filter(({ calls, held }) => held ?? calls[0])
      .sort((one, other) => one.atMs - other.atMs);
    if (state === undefined) break;
    const { index, atMs, held } = state;
    const port = { "own-host": 1, "own-connection": index, pool: (step * 7) % 3, shared: 1 }[address];
    const client = `10.0.0.${address === "own-host" ? index : 1}:400${port}`;
    const show = (text: string): void => {
      if (atMs >= startMs) lines.push(text);
    };
    if (key !== undefined && key.untilMs < atMs) key = undefined;
    let workMs: number | undefined;
    if (held !== undefined) {
      if (atMs >= startMs && grantsMs.at(-1)! > held.fromMs) lateFromMs.push(held.fromMs);
      const isRemoved = style === "delete" || key?.id === held.id;
      show(
        style === "delete"
          ? sent(atMs, client, "DEL lock")
          : (isRemoved ? release : refusedRelease)(atMs, client, held.id),
      );
      if (isRemoved) key = undefined;
      state.held = undefined;
    } else {
      const [id, next] = [`id${step}x`, state.calls.shift()!];
      show(take(atMs, client, id));
      if (key === undefined) {
        key = { id, untilMs: atMs + TTL_MS };
        grantsMs.push(atMs);
        workMs = next.workMs;
        state.held = workMs === undefined ? undefined : { id, fromMs: atMs };
      } else if (style === "rollback") show(refusedRelease(atMs + 0.1, client, id));
    }
    state.atMs += workMs ?? state.calls[0]?.waitMs ?? 0;
  }
  return { text: lines.join(""), lateFromMs };
}

test.prop([setup], { numRuns: 300, seed: 1 })(
  "the audit accuses only if a holder was late, and passes no late holder that presents its value",
  (given) => {
    const { text, lateFromMs } = play(given);
    const { outcome } = audit([text]);
    if (lateFromMs.length === 0) expect(outcome, text).not.toBe("violated");
    if (given.style !== "delete" && lateFromMs.some((fromMs) => fromMs >= given.startMs))
      expect(outcome, text).not.toBe("matched");
  },
);
