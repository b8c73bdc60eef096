/** Logs of two hosts, `a` and `b`, in both forms. */
export const EPOCH_MS = Date.UTC(2025, 2, 4, 10);

export const HEADER = {
  version: 1,
  scenario: "shop",
  variant: "day",
  backend: "own",
  seed: "",
  startedAt: "",
  nodes: ["A"],
  workers: ["a", "b"],
  quorum: 1,
  ttlMs: 1000,
  nodeTimeoutMs: 50,
  driftFactor: 0.01,
  retryCapMs: 100,
  fencing: false,
  nodeStampUncertaintyMs: 0,
  schedulingGraceMs: 20,
};

export const jsonLines = (lines: readonly object[]): string =>
  lines.map((line) => `${JSON.stringify(line)}\n`).join("");

/** In `a+0 a-5`, host `a` enters at 0 ms and leaves at 5 ms. */
export function markLines(steps: string): string {
  return jsonLines(
    [...steps.matchAll(/(\w+)([+-])(\d+)/g)].map(([, host, sign, ms]) => ({
      lock: sign === "+" ? "enter" : "leave",
      resource: "orders",
      host,
      time: EPOCH_MS + Number(ms),
    })),
  );
}

export type Clock = (ms: number) => number | string;

/** A lease from 2 to 500 ms after `fromMs`. Every call reuses the same ids, as separate processes do. */
export function holdLines(
  worker: string,
  fromMs: number,
  clock: Clock = (ms) => EPOCH_MS + ms,
  deadlineClock = clock,
): object[] {
  const [hold, resource, deadlineMs] = ["1", "orders", deadlineClock(fromMs + 988)];
  return [
    { atMs: 0, kind: "acquire-invoked", call: "1", resource, ttlMs: 1000, waitMs: 0 },
    { atMs: 2, kind: "acquire-granted", call: "1", hold, resource, deadlineMs, remainingMs: 986 },
    { atMs: 3, kind: "section-entered", hold },
    { atMs: 499, kind: "section-left", hold },
    { atMs: 500, kind: "release-invoked", call: "2", hold },
    { atMs: 502, kind: "release-returned", call: "2", hold, outcome: "released" },
  ].map((event, seq) => ({ ...event, atMs: clock(fromMs + event.atMs), worker, seq }));
}
