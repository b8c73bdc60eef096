/**
 * Bugs that published libraries have fixed, read from the differences between their versions (model-labelled).
 * `codes` and `expected` are committed before the first run, and are not edited afterwards.
 */

export interface Fix {
  /** The wrappers are bench/scorecard/corpus/fixes/LIBRARY-VERSION.mjs. */
  readonly library: string;
  readonly broken: string;
  readonly fixed: string;
  readonly bug: string;
  /** The findings that would be about this bug. Empty if the lab has no such finding. */
  readonly codes: readonly string[];
  readonly expected: "caught" | "missed";
}

export const FIXES: readonly Fix[] = [
  {
    library: "redlock",
    broken: "1.0.1",
    fixed: "2.0.0",
    bug: "`unlock` reports success although it reached no server",
    codes: ["missing-release"],
    expected: "missed",
  },
  {
    library: "redlock",
    broken: "3.1.2",
    fixed: "4.0.0",
    bug: "With `stringNumbers`, a refused extension counts as a vote",
    codes: ["minority-extension"],
    expected: "caught",
  },
  {
    library: "redlock",
    broken: "5.0.0-beta.1",
    fixed: "5.0.0-beta.2",
    bug: "`retryCount: -1` tries once, although it means no limit",
    codes: [],
    expected: "missed",
  },
  {
    library: "sesamecare-redlock",
    broken: "1.3.1",
    fixed: "1.4.0",
    bug: "An extension ignores the drift factor and the retry settings of its acquire",
    codes: ["lease-outlives-keys"],
    expected: "missed",
  },
  {
    library: "redis-lock",
    broken: "0.0.8",
    fixed: "0.0.9",
    bug: "With `stringNumbers`, a refused SETNX grants the lock",
    codes: ["minority-grant"],
    expected: "caught",
  },
  {
    library: "redis-lock",
    broken: "0.0.9",
    fixed: "0.1.0",
    bug: "A waiter decides by its own clock that the lock has expired, and its GETSET replaces a live key",
    codes: ["overwrite", "client-clock"],
    expected: "caught",
  },
  {
    library: "node-redis-warlock",
    broken: "0.0.6",
    fixed: "0.0.7",
    bug: "The process crashes if the acquire cannot load its script",
    codes: ["aborted-run"],
    expected: "caught",
  },
  {
    library: "node-redis-warlock",
    broken: "0.1.2",
    fixed: "0.1.4",
    bug: "Every instance releases through the client of the newest instance, so the key stays",
    codes: ["missing-release"],
    expected: "caught",
  },
  {
    library: "medusa",
    broken: "2.20.1",
    fixed: "2.21.0",
    bug: "Every `execute` has the owner `*`, so a late release deletes the next holder's key",
    codes: ["constant-value"],
    expected: "caught",
  },
  {
    library: "murlock",
    broken: "4.0.0",
    fixed: "4.4.0",
    bug: "The error listener throws, so a lost connection crashes the process",
    codes: ["aborted-run"],
    expected: "caught",
  },
];
