/** Turns a search into counterexamples. A user's lock gets one for each cause, and is probed for missing safeguards. */
import type { Searched } from "../searcher.ts";
import { type Counterexample, describeFailure } from "./counterexample.ts";
import { findsEveryCause, scheduleExposure } from "../explore-range.ts";
import { safeguardProbes } from "../schedules/safeguard-probes.ts";
import { allEnded } from "../../../execution/infra/async.ts";
import { historyDigest } from "../../../model/history/digest.ts";
import { isAtLeast } from "../../../model/severity.ts";
import { withoutSymptoms, worstFirst } from "../../../verdict/causes/cause.ts";
import { addExposures, type Exposure } from "../../../verdict/exposure.ts";
import { violationsOf } from "../../../verdict/violations.ts";
import {
  type ExploreParameters,
  type ExploreReport,
  type Found,
  rankFindings,
  consequencesInSearch,
} from "../output/explore-report.ts";
import { type SavePlace, saveCounterexample } from "./save-counterexample.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";

interface Finished extends Searched {
  readonly question: ExploreParameters;
  /** Whether to probe for missing safeguards. */
  readonly probes: boolean;
}

type Show = Omit<SavePlace, "index">;

export async function showFindings(
  searched: Finished,
  show: Show,
): Promise<Pick<ExploreReport, "found" | "findings" | "safeguards" | "probed">> {
  const {
    question,
    tally: { failedIndex: index },
  } = searched;
  if (!findsEveryCause(question)) {
    if (index === undefined) return { found: null };
    return { found: saveCounterexample(await shrunk(searched, { index }), { ...show, index }) };
  }
  const { failOn } = question;
  const found = await shrinkEach(searched, show);
  const { missing = [], exposure } = searched.probes ? await probeSafeguards(searched, show) : {};
  const probed = missing.filter(({ cause }) => found.every((other) => other.cause?.code !== cause?.code));
  const fails = ({ cause }: Found): boolean =>
    failOn !== undefined && isAtLeast(cause?.severity ?? "bug", failOn);
  const findings = rankFindings([...found, ...probed.filter(fails)]);
  const safeguards = probed.filter((one) => !fails(one));
  return { found: findings[0] ?? null, findings, safeguards, ...(exposure && { probed: exposure }) };
}

/** Each cause after the first gets a folder with its code as the variant. */
async function shrinkEach(searched: Searched, show: Show): Promise<readonly Found[]> {
  const sightings = Object.entries(searched.tally.causes ?? {}).map(([code, sighting]) => ({
    code,
    ...sighting,
  }));
  const ordered = worstFirst(withoutSymptoms(sightings.sort((left, right) => left.index - right.index)));
  const examples: (Counterexample & { readonly index: number })[] = [];
  for (const { code, index } of ordered)
    examples.push({
      index,
      ...(await shrunk(searched, { index, code, hasOwnVariant: examples.length > 0 })),
    });
  const consequences = consequencesInSearch(
    examples.map(({ finding: { kind }, cause }) => withoutAbsent({ kind, cause })),
  );
  return examples.map(({ index, ...example }, place) =>
    saveCounterexample(example, { ...show, index, consequences, hasOwnVariant: place > 0 }),
  );
}

async function shrunk(
  { planOf, shrink }: Searched,
  {
    index,
    code,
    hasOwnVariant,
  }: { readonly index: number; readonly code?: string; readonly hasOwnVariant?: boolean },
): Promise<Counterexample> {
  const plan = planOf(index, code);
  const counterexample =
    plan && (await shrink(hasOwnVariant && code ? { ...plan, variant: code } : plan, index, code));
  if (counterexample === undefined) throw new Error(`schedule ${index} failed once but passed when repeated`);
  return counterexample;
}

async function probeSafeguards(
  { question, probe }: Finished,
  show: Show,
): Promise<{ readonly missing: readonly Found[]; readonly exposure: Exposure | undefined }> {
  const found: Found[] = [];
  const probes = await allEnded(
    safeguardProbes(question).map(async (one) => ({ ...one, checked: await probe(one.plan) })),
  );
  for (const [place, { plan, codes, evidence, checked }] of probes.entries()) {
    const finding = checked?.finding;
    if (checked === undefined || finding === undefined) continue;
    const seen = violationsOf(checked.evaluation).flatMap((violation) => violation.evidence);
    if (evidence !== undefined && !seen.some(({ code }) => code === evidence)) continue;
    for (const code of codes) {
      if (found.some(({ cause }) => cause?.code === code)) continue;
      const shown = describeFailure({ plan, checked, triesCount: 0 }, finding, {
        allow: [],
        failOn: "safeguard",
        code,
      });
      if (shown.cause?.severity !== "safeguard") continue;
      const again = question.backend === undefined ? await probe(plan) : undefined;
      const isDeterministic = again === undefined ? null : historyDigest(again.history) === shown.digest;
      found.push(
        saveCounterexample(
          { ...shown, isDeterministic },
          { ...show, index: question.schedules + place, hasOwnVariant: true },
        ),
      );
    }
  }
  const exposures = probes.map(({ checked }) => checked && scheduleExposure(checked));
  return { missing: found, exposure: exposures.reduce(addExposures, undefined) };
}
