/** Recorded runs of Kleppmann's cases, shown as the playground's tour shows its simulations. */
import type { VNode } from "preact";
import { TOUR, tourFragment, type TourPlace } from "../../harness/modes/playground/tour.ts";
import type { Page } from "../../harness/report/html/page.ts";
import type { RecordedTour } from "../../harness/report/html/recorded-tour.ts";
import type { RunView } from "../../harness/report/html/run-view.ts";
import { Caption, Command, Outcome } from "../shared/run.tsx";
import { Arguments, CaseTabs, FixSwitch, Sources, Viewpoints } from "../shared/tour.tsx";
import { RunEvidence, RunList, ShortSummary, Verdicts } from "./runs.tsx";
import { Cell } from "./table.tsx";

const PLACES = TOUR.flatMap((_, index) => [false, true].map((isFixed) => ({ step: index + 1, isFixed })));

export const tourPlaceOf = (fragment: string): TourPlace | undefined =>
  PLACES.find((place) => tourFragment(place) === fragment);

interface TourProps {
  readonly page: Page;
  readonly tour: RecordedTour;
  readonly place: TourPlace;
}

export function TourOverview({ page, tour, place }: TourProps): VNode {
  return (
    <>
      <header class="tour-headline">
        <p class="eyebrow">Redlock lab · {page.title}</p>
        <h1>{tour.headline}</h1>
        <small>For cases 6 and 7, we removed the time check of textbook Redlock.</small>
      </header>
      <Verdicts page={page} />
      <CaseTabs current={place.step} />
      <Case page={page} tour={tour} place={place} />
      <Overview {...tour.overview} facts={page.facts} />
      <ShortSummary page={page} />
      <Arguments />
      <section class="tour-debate">
        <h2>What next?</h2>
        <p>Change the pause, the TTL or the number of nodes in the playground:</p>
        <Command text="npx --no-install redlock-lab playground" />
        <p>Put your own lock through these cases:</p>
        <Command text="npx --no-install redlock-lab run kleppmann --strategy ./my-lock.mjs" />
      </section>
      {page.runs.length > PLACES.length && <RunList runs={page.runs} />}
    </>
  );
}

function Case({ page, tour, place }: TourProps): VNode | null {
  const [step, result] = [TOUR[place.step - 1], tour.cases[place.step - 1]];
  const variant = place.isFixed ? step?.mitigatedVariant : step?.failingVariant;
  // Runs that did not pass come first, so a failed repetition is the one that is shown.
  const run = page.runs.find((one) => one.scenario === step?.scenario && one.variant === variant);
  if (step === undefined || result === undefined || run === undefined) return null;
  return (
    <div class="split tour">
      <div class="tour-case">
        <h2>{step.claim}</h2>
        <p>
          <b>Without the fix:</b>{" "}
          {result.isReproduced ? step.failure : "The recorded runs do not show this failure."}
        </p>
        <FixSwitch
          step={
            result.isSaved ? step : { ...step, fixed: "The recorded runs do not show that this fix works." }
          }
          isFixed={place.isFixed}
          onChange={(isFixed) => location.replace(tourFragment({ ...place, isFixed }))}
        />
      </div>
      <div class="stage">
        <Recording run={run} />
      </div>
      <article class="tour-lesson">
        <Viewpoints step={step} />
      </article>
    </div>
  );
}

function Recording({ run }: { readonly run: RunView }): VNode {
  return (
    <article class="card run" data-run={run.id}>
      <div aria-live="polite">{run.isUnexpected ? <Outcome run={run} /> : <Caption run={run} />}</div>
      <RunEvidence run={run} />
      <a href={`#${run.id}`}>See both runs side by side, with their causes</a>
    </article>
  );
}

function Overview({
  head,
  rows,
  runIds,
  notes,
  facts,
}: RecordedTour["overview"] & Pick<Page, "facts">): VNode {
  return (
    <section class="card tour-overview">
      <h2>The seven cases</h2>
      <p class="muted">
        Is Redlock safe? <Sources /> Each result links to the run that decides it.
      </p>
      <table>
        <thead>
          <tr>
            {head.map((text) => (
              <th scope="col">{text}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(([name, ...cells], line) => (
            <tr>
              <th scope="row">{name}</th>
              {cells.map((text, index) => (
                <td>
                  <Cell text={text} runId={runIds[line]?.[index + 1]} />
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {[...notes, facts.join(" · ")].map((text) => (
        <small>{text}</small>
      ))}
    </section>
  );
}
