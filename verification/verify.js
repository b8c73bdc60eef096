/**
 * Checks guard.pml with Spin: the design must pass, and each weakened design must fail in the expected way.
 * `--small` checks only the design, with one fault per run.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";

/** Faults per run, by scenario. */
const BOUNDS = { RESTARTS: 3, DURABLE: 3, TYPO: 3, RAISE: 2, LOWER: 3, RELIST: 3 };

/** The rule that is switched off, a scenario, and the property that must then fail. */
const COUNTEREXAMPLES = [
  ["QUARANTINE", "RESTARTS", 1],
  ["PROMOTION", "RESTARTS", 1],
  ["VETO", "TYPO", 1],
  ["RAISE_FIRST", "RAISE", 1],
  ["QUARANTINE_ALL", "RELIST", 1],
  ["SURVEY", "TYPO", 2],
  ["REPLACE", "RELIST", 3],
  ["TARGET", "TYPO", 2],
  ["CONFLICT_END", "RELIST", 3],
  ["OWN_CLOCK", "LOWER", 1],
  ["MINORITY", "TYPO", 6],
  ["FRESH", "RESTARTS", 1],
  ["REPLID2", "RESTARTS", 4],
  ["WITNESS", "DURABLE", 1],
  ["OTHER_QUORUM", "RELIST", 1],
  ["OTHER_TTL", "RELIST", 1],
  // The guard of version 0.1.0.
  ["NEW_RULES", "RESTARTS", 1],
  ["NEW_RULES", "LOWER", 1],
  ["NEW_RULES", "DURABLE", 1],
  ["NEW_RULES", "TYPO", 2],
  ["NEW_RULES", "RELIST", 3],
  ["NEW_RULES", "RAISE", 3],
  ["NEW_RULES", "RESTARTS", 4],
  ["NEW_RULES", "TYPO", 6],
];

const cache = process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache");
const installed = join(cache, "redlock-lab", "servers", "spin", "bin", "spin");
const spin = existsSync(installed) ? installed : "spin";

/**
 * Runs one exhaustive search.
 * @param {Record<string, string | number>} macros
 * @param {string} optimization the compiler's level: compiling takes longer than a small search.
 * @returns {{ isViolated: boolean, stateCount: number }}
 */
function search(macros, optimization) {
  const cwd = mkdtempSync(join(tmpdir(), "redlock-verify-"));
  const run = (program, ...args) => execFileSync(program, args, { cwd, encoding: "utf8" });
  try {
    copyFileSync(join(import.meta.dirname, "guard.pml"), join(cwd, "guard.pml"));
    run(spin, ...Object.entries(macros).map(([name, value]) => `-D${name}=${value}`), "-a", "guard.pml");
    run("gcc", optimization, "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=3000", "-o", "pan", "pan.c");
    const output = run(join(cwd, "pan"), "-m200000", "-w23", "-n");
    const isViolated = /^pan:1: assertion violated (?!- invalid array index)/m.test(output);
    const isComplete =
      /errors: 0$/m.test(output) && !/not completed|too small|MEMLIM|out of memory/.test(output);
    if (!isViolated && !isComplete) throw new Error(`Spin did not finish its search:\n${output}`);
    return { isViolated, stateCount: Number(/(\S+) states, stored/.exec(output)?.[1]) };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/**
 * @param {boolean} isExpected
 * @param {string} text
 */
function report(isExpected, text) {
  process.stdout.write(`${isExpected ? "ok    " : "FAILED"} ${text}\n`);
  if (!isExpected) process.exitCode = 1;
}

const isSmall = process.argv.includes("--small");
for (const [SCENARIO, bound] of Object.entries(BOUNDS)) {
  const FAULTS = isSmall ? 1 : bound;
  const { isViolated, stateCount } = search({ SCENARIO, FAULTS }, isSmall ? "-O0" : "-O2");
  const result = isViolated ? "a property is violated" : `verified, ${stateCount} states`;
  report(!isViolated, `${SCENARIO}, faults <= ${FAULTS}: ${result}`);
}
for (const [OFF, SCENARIO, ONLY] of isSmall ? [] : COUNTEREXAMPLES) {
  const { isViolated } = search({ SCENARIO, FAULTS: 2, OFF, ONLY }, "-O0");
  report(
    isViolated,
    `${SCENARIO} without ${OFF}: ${isViolated ? "a" : "no"} counterexample to property ${ONLY}`,
  );
}
