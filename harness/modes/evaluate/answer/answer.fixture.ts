/** The decision for one case, with all its sentences as one text. */
import type { Parameters } from "../evaluation.ts";
import type { Case } from "../pricing/assessment.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { type Decision, decisionOf } from "./decision.ts";

export const asked = (forCase: Case, parameters: Parameters): Parameters =>
  forCase === "efficiency" ? { ...parameters, purpose: forCase } : { ...parameters, resource: forCase };

export function textOf({ plan: { steps, needs }, inputs, breakEven, caveats }: Decision): string {
  const rows = needs.map(({ need, ifNot }) => `Needed: ${need}. If not: ${ifNot}.`);
  return [...steps, ...rows, breakEven, inputs, ...caveats].join(" ");
}

export function answerOf(all: readonly CandidateResult[], forCase: Case, parameters: Parameters) {
  const decision = decisionOf(all, asked(forCase, parameters));
  return { ...decision, choice: decision.highlighted?.name, text: textOf(decision) };
}
