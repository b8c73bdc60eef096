/**
 * The runs behind the findings of the shipped evaluation. Their histories repeat themselves, so they ship as one
 * compressed file. `evaluate --from` unpacks it into the results folder, where the page and `replay` find the runs.
 */
import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { z } from "zod";
import { packageFile } from "../../../execution/infra/paths.ts";
import { reading } from "../../../report/results/read-file.ts";

export const SHIPPED_RUNS = "reports/evaluation-runs.json.br";

const FILES = z.record(z.string(), z.string());

/** The text of each file, by its path in a results folder. */
export function shippedRunFiles(): Readonly<Record<string, string>> {
  const file = packageFile(SHIPPED_RUNS);
  return reading(file, () => FILES.parse(JSON.parse(brotliDecompressSync(readFileSync(file)).toString())));
}
