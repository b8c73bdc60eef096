import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Redlock as DropIn } from "./compat/drop-in/redlock.ts";
import { createMemoryNodes } from "./memory-nodes.ts";
import { Redlock } from "./redlock.ts";

type Signal = AbortSignal & { readonly error?: Error };
type Using = (routine: (signal: Signal) => Promise<void>) => Promise<void>;

const ENTRY_POINTS: Record<string, Using> = {
  main: (routine) => new Redlock(createMemoryNodes()).using("orders", 1000, routine),
  "/drop-in": (routine) =>
    new DropIn([{ eval: () => Promise.resolve(1) }], { restartGuard: "off" }).using(
      ["orders"],
      1000,
      routine,
    ),
};

function thrownBy(action: () => void): unknown {
  try {
    action();
  } catch (error) {
    return error;
  }
  return undefined;
}

/** Advances the clock without running a timer, as synchronous work does. */
function blockFor(durationMs: number): void {
  const now = process.hrtime();
  vi.spyOn(process, "hrtime").mockReturnValue([now[0], now[1] + durationMs * 1e6]);
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["hrtime"] });
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

describe.each(Object.entries(ENTRY_POINTS))("the signal of %s after synchronous work", (name, using) => {
  const expired = expect.objectContaining({ code: "expired" }) as unknown;
  const reads: [string, (signal: Signal) => unknown, unknown][] = [
    ["aborted", (signal) => signal.aborted, true],
    ["reason", (signal) => signal.reason as unknown, expired],
    ["throwIfAborted", (signal) => thrownBy(() => signal.throwIfAborted()), expired],
  ];
  if (name !== "main") reads.push(["error", (signal) => signal.error, expired]);

  test.each(reads)("%s reads the clock, and a late read aborts the signal", async (_, read, expected) => {
    const seen: unknown[] = [];
    await using(async (signal) => {
      const derived = AbortSignal.any([signal]);
      signal.addEventListener("abort", () => seen.push("event"));
      blockFor(900);
      seen.push(Boolean(read(signal)));
      blockFor(600);
      seen.push(read(signal), derived.aborted, signal instanceof AbortSignal);
    }).catch(() => undefined);
    expect(seen).toEqual([false, "event", expected, true, true]);
  });
});

describe.each(Object.entries(ENTRY_POINTS))("a frozen signal of %s", (name, using) => {
  test("does not fail a routine that kept its lock", async () => {
    const seen: boolean[] = [];
    await using(async (signal) => void seen.push(Object.freeze(signal).aborted));
    expect(seen).toEqual([false]);
  });

  test("reports an expired lock to readers and listeners, although Node.js cannot abort it", async () => {
    const seen: unknown[] = [];
    const outcome = await using(async (signal) => {
      // Node.js rejects a new listener on any frozen signal, so the listener comes first.
      signal.addEventListener("abort", () => seen.push("event"));
      Object.freeze(signal);
      blockFor(1500);
      seen.push(
        signal.aborted,
        signal.reason,
        thrownBy(() => signal.throwIfAborted()),
      );
    }).catch((error: unknown) => error);

    const expired = expect.objectContaining({ code: "expired" }) as unknown;
    expect(seen).toEqual(["event", true, expired, expired]);
    expect(outcome).toMatchObject({ code: "lost" });
  });
});
