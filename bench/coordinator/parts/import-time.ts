import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { median } from "../../../harness/model/quantile.ts";
import { packageFile, packageRoot } from "../../../harness/execution/infra/paths.ts";
import type { Part } from "../part.ts";

const ROUND_COUNT = 9;

/** How long a program takes to have the library at hand, its client included. */
export const measureImport: Part = ({ peers, peersFolder, scale }) => {
  if (!peers.includes("redlock-5")) return Promise.resolve([]);
  const ours = [pathToFileURL(join(bundleCoordinator(), "index.js")).href];
  const theirs = ["ioredis", "redlock-5"];
  const ourMs: number[] = [];
  const theirMs: number[] = [];
  for (let round = 0; round < Math.ceil(ROUND_COUNT * scale); round++) {
    ourMs.push(importMs(ours, peersFolder));
    theirMs.push(importMs(theirs, peersFolder));
  }
  return Promise.resolve([
    {
      figure: "import ms",
      ours: median(ourMs),
      baseline: { name: "redlock-5 + ioredis", value: median(theirMs) },
      ratio: median(ourMs.map((value, round) => value / (theirMs[round] ?? Number.NaN))),
    },
  ]);
};

/** Made as for the package that is published, in a folder from which its client is found. */
function bundleCoordinator(): string {
  const folder = join(packageRoot(), "node_modules", ".cache", "redlock-lab", "coordinator");
  const options = { cwd: packageFile("src"), encoding: "utf8" } as const;
  execFileSync("npm", ["run", "--silent", "bundle", "--", `--outdir=${folder}`], options);
  return folder;
}

function importMs(specifiers: readonly string[], cwd: string): number {
  const imports = specifiers.map((specifier) => `await import(${JSON.stringify(specifier)});`).join("");
  const script = `const start = performance.now(); ${imports} console.log(performance.now() - start);`;
  return Number(
    execFileSync(process.execPath, ["--input-type=module", "-e", script], { cwd, encoding: "utf8" }),
  );
}
