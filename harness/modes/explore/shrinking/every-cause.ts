/** Turns the search of a user's lock into one counterexample for each cause, and probes for missing safeguards. */
import type { CheckedSchedule } from "../check-schedule.ts";
import { type Counterexample, describeFailure } from "./counterexample.ts";
import type { Tally } from "../explore-range.ts";
import { safeguardProbes } from "../schedules/safeguard-probes.ts";
import { allEnded } from "../../../execution/infra/async.ts";
import { historyDigest } from "../../../model/history/digest.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { isAtLeast } from "../../../model/severity.ts";
import { withoutSymptoms, worstFirst } from "../../../verdict/causes/cause.ts";
import {
  type ExploreParameters,
  type ExploreReport,
  type Found,
  rankFindings,
} from "../output/explore-report.ts";
import { type ShowContext, showCounterexample } from "./save-counterexample.ts";

/** The steps that differ between the simulator and real servers. */
export interface Searched {
  readonly question: ExploreParameters;
  readonly tally: Tally;
  readonly planOf: (index: number, code: string) => RunPlan | undefined;
  readonly shrink: (plan: RunPlan, index: number, code: string) => Promise<Counterexample | undefined>;
  /** Runs a probe with `failOn: "safeguard"`. Resolves to `undefined` if it is skipped. */
  readonly probe: (plan: RunPlan) => Promise<CheckedSchedule | undefined>;
}

type Show = Omit<ShowContext, "index">;

export async function showEveryCause(
  searched: Searched,
  show: Show,
): Promise<Pick<ExploreReport, "found" | "findings" | "safeguards">> {
  const { failOn } = searched.question;
  const found = await shrinkEach(searched, show);
  const probed = (await probeSafeguards(searched, show)).filter(({ cause }) =>
    found.every((other) => other.cause?.code !== cause?.code),
  );
  const fails = ({ cause }: Found): boolean =>
    failOn !== undefined && isAtLeast(cause?.severity ?? "bug", failOn);
  const findings = rankFindings([...found, ...probed.filter(fails)]);
  return { found: findings[0] ?? null, findings, safeguards: probed.filter((one) => !fails(one)) };
}

/** Each cause after the first gets a folder with its code as the variant. */
async function shrinkEach({ tally, planOf, shrink }: Searched, show: Show): Promise<readonly Found[]> {
  const sightings = Object.entries(tally.causes ?? {}).map(([code, sighting]) => ({ code, ...sighting }));
  const found: Found[] = [];
  for (const { code, index } of worstFirst(
    withoutSymptoms(sightings.sort((left, right) => left.index - right.index)),
  )) {
    const plan = planOf(index, code);
    const isFirst = found.length === 0;
    const shrunk = plan && (await shrink(isFirst ? plan : { ...plan, variant: code }, index, code));
    if (shrunk === undefined) throw new Error(`schedule ${index} failed once but passed when repeated`);
    found.push(showCounterexample(shrunk, { ...show, index, hasOwnVariant: !isFirst }));
  }
  return found;
}

async function probeSafeguards({ question, probe }: Searched, show: Show): Promise<readonly Found[]> {
  const found: Found[] = [];
  const probes = await allEnded(
    safeguardProbes(question).map(async (one) => ({ ...one, checked: await probe(one.plan) })),
  );
  for (const [place, { plan, codes, checked }] of probes.entries()) {
    const finding = checked?.finding;
    if (checked === undefined || finding === undefined) continue;
    for (const code of codes) {
      const shown = describeFailure({ plan, checked, triesCount: 0 }, finding, {
        allow: [],
        failOn: "safeguard",
        code,
      });
      if (shown.cause?.severity !== "safeguard") continue;
      const again = question.backend === undefined ? await probe(plan) : undefined;
      const isDeterministic = again === undefined ? null : historyDigest(again.history) === shown.digest;
      found.push(
        showCounterexample(
          { ...shown, isDeterministic },
          { ...show, index: question.schedules + place, hasOwnVariant: true },
        ),
      );
    }
  }
  return found;
}
