/**
 * `npm run bench:fixes`: searches the versions before and after each published fix, and counts the bugs that it catches.
 * It prints every finding, so that you can check that a counted one is about the bug. Arguments select libraries.
 */
import { EXIT_CODES } from "../../harness/report/exit-code.ts";
import type { Score } from "../scorecard/results.ts";
import { runLibrary, wrapped } from "../scorecard/run-library.ts";
import { FIXES } from "./fixes.ts";
import { outcomeOf } from "./outcome.ts";

const SEARCH = ["explore", "--schedules", "150"];
const SEARCH_LIMIT_MS = 900_000;
const LIBRARIES = [...new Set(FIXES.map(({ library }) => library))];

async function main(names: readonly string[]): Promise<number> {
  if (!names.every((name) => LIBRARIES.includes(name))) {
    process.stderr.write(`Usage: npm run bench:fixes -- [${LIBRARIES.join(" | ")}]\n`);
    return EXIT_CODES.usage;
  }
  const fixes = FIXES.filter(({ library }) => names.includes(library));
  let caught = 0;
  for (const { library, broken, fixed, bug, codes, expected } of fixes) {
    process.stdout.write(`${bug}\n`);
    const outcome = outcomeOf(codes, {
      broken: await search(`${library}-${broken}`),
      fixed: await search(`${library}-${fixed}`),
    });
    if (outcome === "caught") caught++;
    process.stdout.write(`  Result: ${outcome}. Expected: ${expected}.\n\n`);
  }
  process.stdout.write(`The search caught ${caught} of ${fixes.length} bugs.\n`);
  return EXIT_CODES.ok;
}

async function search(version: string): Promise<Score> {
  const library = wrapped(version, `fixes/${version}`, [SEARCH]);
  const score = await runLibrary(library, AbortSignal.timeout(SEARCH_LIMIT_MS));
  const findings = score.findings.map(({ code, severity, cause }) => `${code} (${severity}): ${cause}`);
  process.stdout.write(`  ${[version, ...findings, ...score.gaps].join("\n    ")}\n`);
  return score;
}

const chosen = process.argv.slice(2);
process.exitCode = await main(chosen.length > 0 ? chosen : LIBRARIES);
