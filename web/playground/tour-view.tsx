/** The guided tour of Kleppmann's cases. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { setUp } from "../../harness/modes/playground/controls.ts";
import { formatRoute, type Route, select } from "../../harness/modes/playground/route.ts";
import { needsFix, TOUR, type TourStep, tourVariant } from "../../harness/modes/playground/tour.ts";
import { Arguments, CaseTabs, FixSwitch, Sources, Viewpoints } from "../shared/tour.tsx";
import { Conclusion } from "./conclusion.tsx";
import { LockSwitch } from "./lock-switch.tsx";
import { Result } from "./result.tsx";

interface TourProps {
  readonly route: Extract<Route, { view: "tour" }>;
  readonly navigate: (route: Route) => void;
}

export function TourView({ route, navigate }: TourProps): JSX.Element {
  const current = TOUR[route.step - 1];
  return (
    <>
      <CaseTabs current={route.step} lock={route.lock} />
      {current && <Case step={current} route={route} navigate={navigate} />}
      {route.step === TOUR.length && <Conclusion />}
      <Arguments />
    </>
  );
}

function Case({ step, route, navigate }: TourProps & { readonly step: TourStep }): JSX.Element {
  const { lock = "redlock" } = route;
  const variant = tourVariant(step, lock, route.isFixed);
  const { experiment } = useMemo(
    () => setUp({ ...select(step.scenario, variant), lock }),
    [step, variant, lock],
  );
  return (
    <div class="split tour">
      <div class="tour-case">
        <h1>Is Redlock safe?</h1>
        <p class="pg-lead">
          <Sources /> Watch each case fail, then switch on the fix.
        </p>
        <h2 id="claim" tabIndex={-1}>
          {step.claim}
        </h2>
        <LockSwitch
          lock={lock}
          hint={step.coordinator}
          onChange={(next) => navigate({ ...route, lock: next })}
        />
        {needsFix(step, lock) && (
          <FixSwitch
            step={step}
            isFixed={route.isFixed}
            onChange={(isFixed) => navigate({ ...route, isFixed })}
          />
        )}
      </div>
      <div class="stage">{experiment && <Result job={experiment} />}</div>
      <article class="tour-lesson">
        <h3>{needsFix(step, lock) ? "The failure" : "The failure that our coordinator prevents"}</h3>
        <p>{step.failure}</p>
        <Viewpoints step={step} />
      </article>
      <NextSteps step={step} route={route} />
    </div>
  );
}

function NextSteps({ step, route }: Pick<TourProps, "route"> & { readonly step: TourStep }): JSX.Element {
  const scenario: Route = { view: "scenario", ...select(step.scenario, step.failingVariant) };
  const next = TOUR[route.step];
  return (
    <nav class="pg-next" aria-label="Next steps">
      <a
        class="pg-try"
        href={formatRoute({ ...scenario, changes: step.changes })}
        onClick={() => document.querySelector("main")?.focus()}
      >
        <b>Try it</b> {step.question}
      </a>
      <a
        class="pg-primary"
        href={formatRoute(next ? { ...route, step: route.step + 1, isFixed: false } : scenario)}
        onClick={() => document.getElementById("claim")?.focus()}
      >
        {next ? `Next: ${next.name}` : "Explore all scenarios"} →
      </a>
    </nav>
  );
}
