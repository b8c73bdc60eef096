/** The shipped run, without prices and with those of the example. */
import { readFileSync } from "node:fs";
import type { Decision } from "./answer/decision.ts";
import type { AnswerLine } from "./answer/opening.ts";
import { evaluationFromJson, type Parameters, parametersFrom, SET_UP_FIELDS } from "./evaluation.ts";
import type { Case } from "./pricing/assessment.ts";
import { compare } from "./pricing/comparison.ts";
import { resultsOf } from "./pricing/results.ts";

export const SHIPPED = evaluationFromJson(
  JSON.parse(readFileSync(new URL("../../../reports/evaluation.json", import.meta.url), "utf8")),
  "evaluation.json",
);
export const SET_UP = parametersFrom({
  purpose: "correctness",
  ...Object.fromEntries(SET_UP_FIELDS.map((name) => [name, SHIPPED.parameters[name]])),
});
export const { candidates } = resultsOf({ ...SHIPPED, parameters: SET_UP });
export const EXAMPLE: Parameters = {
  ...SET_UP,
  repairMs: 1_800_000,
  failoverMs: 30_000,
  faultsPerServerPerYear: 4,
  costPerServerPerYear: 600,
  costPerMinuteDown: 50,
};

export const resultOf = (name: string) => candidates.find((own) => own.name === name)!;
export const choiceOf = (forCase: Case, parameters: Parameters) =>
  compare(candidates, forCase, parameters).choice;
export const lineOf = ({ lines }: Pick<Decision, "lines">, wanted: AnswerLine[0]) =>
  lines.find(([label]) => label === wanted)?.[1];
/** The high end of a cost in the table. */
export const highOf = (text: string) => Number(text.split(" to ").at(-1)!.replaceAll(",", ""));
export const asked = (forCase: Case, parameters: Parameters): Parameters =>
  forCase === "efficiency" ? { ...parameters, purpose: forCase } : { ...parameters, resource: forCase };

/** Replaces the advice to change a setting by the title of the resulting lock. */
export const withTitles = (advice: string): string =>
  advice
    .replaceAll("your one Redis, and turn on fsync", "one Redis with fsync")
    .replaceAll(/your (\w+ Redis), and use our client's restart guard/g, "$1 with a restart guard");
