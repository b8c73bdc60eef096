/** Says what three Redis masters buy over one, and five over three. The HTML report bundles this file. */
import { listText } from "../report/text.ts";
import { breakEven, cellOf, missingNumbers } from "./costs.ts";
import type { Parameters } from "./evaluation.ts";
import type { FaultName } from "./fault-list.ts";
import { duration, faultsText, roughly } from "./phrases.ts";
import { needsRepair, unsafeFaults } from "./ranking.ts";
import type { CandidateResult } from "./results.ts";

interface Step {
  readonly smaller: CandidateResult;
  readonly larger: CandidateResult;
}

export const QUESTION = "Is Redlock worth five servers?";

const COUNTS: Readonly<Record<number, string>> = { 1: "one", 3: "three", 5: "five" };
const count = ({ servers }: CandidateResult): string => COUNTS[servers] ?? String(servers);
const sentence = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

/** Empty unless two sizes were measured. */
export function mastersAnswer(candidates: readonly CandidateResult[], parameters: Parameters): string[] {
  const [plain, guarded, three, five] = ["single", "single-guarded", "redlock-3", "redlock-5"].map((wanted) =>
    candidates.find(({ name, notMeasured }) => name === wanted && notMeasured === undefined),
  );
  const sizes = [plain ?? guarded, three, five].filter((result) => result !== undefined);
  const steps = sizes.slice(1).map((larger, index) => ({ smaller: sizes[index] ?? larger, larger }));
  const largest = steps.at(-1)?.larger;
  if (largest === undefined || parameters.method === 1) return [];
  return [
    ...steps.flatMap(availabilityGain),
    ...safetyGain(guarded, largest),
    ...guardGain(plain, guarded ?? largest),
    ...payOff(steps, parameters),
  ].map(sentence);
}

function availabilityGain({ smaller, larger }: Step): readonly string[] {
  const waits = larger.cells
    .map(({ fault }) => fault)
    .filter((fault) => needsRepair(smaller, fault) === true);
  const gains = waits.filter((fault) => needsRepair(larger, fault) === false);
  if (gains.length === 0) return [];
  const others = `${count(smaller)} ${smaller.servers === 1 ? "waits" : "wait"}`;
  return [
    `${count(larger)} masters keep working through ${faultsText(gains)}, while ${others} for the repair`,
  ];
}

function prevented(unsafe: CandidateResult, safe: CandidateResult): readonly FaultName[] {
  return unsafeFaults(unsafe).filter((fault) => cellOf(safe, fault)?.safety === "held");
}

/** Compares like with like: both have the restart guard. */
function safetyGain(one: CandidateResult | undefined, many: CandidateResult): readonly string[] {
  const gains = one === undefined ? [] : prevented(one, many);
  if (gains.length > 0) return [`only ${count(many)} prevent two holders under ${faultsText(gains)}`];
  const unsafe = unsafeFaults(many);
  if (unsafe.length === 0) return [];
  // Random trials have the jump alone; the worst case cuts links first.
  const neededCut = unsafe.includes("clock-jump") && cellOf(many, "clock-jump")?.doubleHolders.count === 0;
  const note = neededCut ? "; the jump broke them only together with a partition" : "";
  return [`${count(many)} still had two holders under ${faultsText(unsafe)}${note}`];
}

function guardGain(plain: CandidateResult | undefined, guarded: CandidateResult): readonly string[] {
  const gains = plain === undefined ? [] : prevented(plain, guarded);
  if (gains.length === 0) return [];
  const stopMs = Math.max(...gains.map((fault) => cellOf(guarded, fault)?.availability?.stoppedMs ?? 0));
  const subject =
    guarded.servers === 1 ? "on one master too, the restart guard" : `the guarded ${guarded.name}`;
  const price = stopMs === 0 ? "" : `, but stops for its maximum TTL (${duration(stopMs)})`;
  return [`${subject} prevents two holders after ${faultsText(gains)}${price}`];
}

function payOff(steps: readonly Step[], parameters: Parameters): readonly string[] {
  const missing = missingNumbers(parameters);
  const clauses = steps.flatMap(({ smaller, larger }, index) => {
    const price = breakEven(smaller, larger, parameters);
    if (price === undefined) return [];
    if (price === Infinity) return [`${count(larger)} masters never pay off`];
    return index === 0
      ? [`${count(larger)} masters pay off above ${roughly(price)} per minute of outage`]
      : [`${count(larger)} above ${roughly(price)}`];
  });
  const others = parameters.faultsPerYear === undefined ? "" : " apart from your faultsPerYear";
  if (clauses.length > 0) return [`${clauses.join(", ")}, if servers fail independently${others}`];
  return missing.length === 0 ? [] : [`for the break-even, give ${listText(missing)} in a profile`];
}
