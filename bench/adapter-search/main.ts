/** `npm run bench:adapter`: times how long `explore` takes to name each bug of the tutorial in a Python adapter. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { EXPLORE_REPORT, findingsIn } from "../../harness/modes/explore/output/explore-report.ts";
import { packageRoot } from "../../harness/execution/infra/paths.ts";
import { markdownTable } from "../../harness/report/table.ts";
import { buildAdapter } from "../scorecard/adapters.ts";

/** The arguments of lock.py, and the cause to name. The last two locks have no bug, but no fencing either. */
const CASES: readonly (readonly [lock: string, cause: string])[] = [
  ["single bare-del", "unchecked-delete"],
  ["single get-then-del", "get-then-del"],
  ["quorum bare-del", "unchecked-delete"],
  ["quorum any-vote", "minority-grant"],
  ["quorum no-deadline", "expired-grant"],
  ["single none", "holder-paused"],
  ["quorum none", "holder-paused"],
];

const only = process.argv[2] ?? "";
const python = (await buildAdapter("redis-py")).replace(/ .*/, "");
const out = mkdtempSync(join(tmpdir(), "redlock-lab-bench-"));
try {
  const rows = CASES.filter(([lock]) => lock.includes(only)).map(measure);
  const head = [
    "Lock",
    "Cause",
    "Named",
    "First seen, s into the schedules",
    "Whole search, s",
    "Failing findings",
  ];
  const machine = `${availableParallelism()} cores, load average ${loadavg()[0]?.toFixed(1) ?? ""}`;
  process.stdout.write(`${markdownTable(head, rows).join("\n")}\n\n${machine}\n`);
} finally {
  rmSync(out, { recursive: true, force: true });
}

function measure([lock, cause]: (typeof CASES)[number]): readonly string[] {
  const exec = `${python} bench/adapter-search/lock.py ${lock}`;
  const argv = [
    "bin/redlock-lab.js",
    "explore",
    "--backend",
    "local",
    "--exec",
    exec,
    "--json",
    "--out",
    out,
  ];
  const startedMs = performance.now();
  const { stdout, stderr } = spawnSync(process.execPath, argv, {
    cwd: packageRoot(),
    encoding: "utf8",
  });
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0);
  if (stdout === "") throw new Error(stderr);
  const report = EXPLORE_REPORT.parse(JSON.parse(stdout));
  const failing = findingsIn(report).map((found) => found.cause?.code);
  const isNamed = [...failing, ...(report.safeguards ?? []).map((found) => found.cause?.code)].includes(
    cause,
  );
  if (!isNamed || (lock.endsWith("none") && failing.length > 0)) process.exitCode = 1;
  const seen = new RegExp(`after (\\d+) s: ${cause}$`, "m").exec(stderr)?.[1] ?? "";
  return [lock, cause, isNamed ? "yes" : "NO", seen, seconds, failing.join(", ")];
}
