/**
 * Ships the results folders of `evaluate --backend local`: see reports/README.md. Without a folder, it renders the shipped
 * run again, as is needed after a change of the wording or of the example profile. A later folder may add trials to
 * an earlier one, which can be `reports` itself.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync } from "node:zlib";
import { inPlannedOrder, readEvaluation } from "../../harness/modes/evaluate/output/evaluation-files.ts";
import { SHIPPED_RUNS, shippedRunFiles } from "../../harness/modes/evaluate/output/shipped-runs.ts";
import { assertSameParameters, parametersFrom } from "../../harness/modes/evaluate/evaluation.ts";
import { unfinished } from "../../harness/modes/evaluate/output/render.ts";
import { RUN_FILES } from "../../harness/verdict/run-result.ts";
import { namedRuns, pricedWithExample, shippedFiles } from "./evaluation-report.ts";

const folders = process.argv.slice(2);
const parts = (folders.length === 0 ? ["reports"] : folders).map((path) => ({
  path,
  ...readEvaluation(path),
}));

// The folders may differ only in their candidates, their number of random trials and their version, which each execution records.
const shared = {
  labVersion: parts[0]!.parameters.labVersion,
  candidates: parts.flatMap(({ parameters }) => parameters.candidates),
  trials: Math.min(...parts.map(({ parameters }) => parameters.trials)),
};
const { path: _path, ...first } = parts[0]!;
const parameters = parametersFrom({ ...first.parameters, ...shared });
for (const part of parts) {
  assertSameParameters(parameters, parametersFrom({ ...part.parameters, ...shared }), part.path);
  const gaps = unfinished(part);
  if (gaps.length > 0) throw new Error(`Complete ${part.path} with --resume first. ${gaps.join(" ")}`);
}
const evaluation = pricedWithExample(
  inPlannedOrder({
    ...first,
    parameters,
    executions: [
      ...new Map(parts.flatMap(({ executions }) => executions).map((own) => [own.startedAt, own])).values(),
    ],
    // Every folder has the controls. The last trial with an id counts, so those of the first folder stay.
    trials: [
      ...parts.flatMap(({ trials }) => trials),
      ...first.trials.filter(({ timing }) => timing === "control"),
    ],
  }),
);

if (folders.length > 0) {
  const shipped = shippedRunFiles();
  const files = namedRuns(evaluation).flatMap((run) => {
    const { path } = parts.find(({ trials }) => trials.some(({ folder }) => folder === run))!;
    return [RUN_FILES.schedule, RUN_FILES.history, RUN_FILES.result]
      .map((file) => `${run}/${file}`)
      .map(
        (file) =>
          [file, path === "reports" ? shipped[file]! : readFileSync(join(path, file), "utf8")] as const,
      );
  });
  writeFileSync(SHIPPED_RUNS, brotliCompressSync(JSON.stringify(Object.fromEntries(files))));
}
for (const [path, text] of Object.entries(shippedFiles(evaluation, readFileSync("README.md", "utf8"))))
  writeFileSync(path, text);
