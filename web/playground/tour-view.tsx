/** The guided tour of Kleppmann's cases. */
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { setUp } from "../../harness/modes/playground/controls.ts";
import { formatRoute, type Route, select } from "../../harness/modes/playground/route.ts";
import { TOUR, type TourStep } from "../../harness/modes/playground/tour.ts";
import { ARTICLE_URL, REPLY_URL } from "../../scenarios/kleppmann.ts";
import { Arguments, Conclusion } from "./debate.tsx";
import { Result } from "./result.tsx";

interface TourProps {
  readonly route: Extract<Route, { view: "tour" }>;
  readonly navigate: (route: Route) => void;
}

const stepLink = (step: number): string => formatRoute({ view: "tour", step, isFixed: false });

export function TourView({ route, navigate }: TourProps): JSX.Element {
  const current = TOUR[route.step - 1];
  return (
    <>
      <nav class="pg-steps" aria-label="Cases">
        {TOUR.map(({ name }, index) => (
          <a key={name} href={stepLink(index + 1)} aria-current={index + 1 === route.step && "step"}>
            <b>{index + 1}</b> <span>{name}</span>
          </a>
        ))}
      </nav>
      {current && <Case step={current} route={route} navigate={navigate} />}
      {route.step === TOUR.length && <Conclusion />}
      <Arguments />
    </>
  );
}

function Case({ step, route, navigate }: TourProps & { readonly step: TourStep }): JSX.Element {
  const variant = route.isFixed ? step.mitigatedVariant : step.failingVariant;
  const { experiment } = useMemo(() => setUp(select(step.scenario, variant)), [step, variant]);
  return (
    <div class="pg-columns pg-tour">
      <div class="pg-case">
        <h1>Is Redlock safe?</h1>
        <p class="pg-lead">
          In 2016 <a href={ARTICLE_URL}>Martin Kleppmann argued</a> that it can fail, and its author{" "}
          <a href={REPLY_URL}>antirez replied</a>. Watch each case fail, then switch on the fix.
        </p>
        <h2 id="claim" tabIndex={-1}>
          {step.claim}
        </h2>
        <FixSwitch step={step} route={route} navigate={navigate} />
      </div>
      <div class="pg-stage">{experiment && <Result job={experiment} />}</div>
      <article class="pg-lesson">
        <h3>The failure</h3>
        <p>{step.failure}</p>
        <h3>The set-up</h3>
        <p>
          Clients W1 and W2 take a lock, then write to "orders". A client holds the lock once a majority of
          the Redis nodes A to E store its key, and until the key expires.
        </p>
        <h3>Kleppmann's claim</h3>
        <p>{step.argument}</p>
        <h3>antirez's answer</h3>
        <p>{step.answer}</p>
        <Glossary />
      </article>
      <NextSteps step={step} number={route.step} />
    </div>
  );
}

function FixSwitch({ step, route, navigate }: TourProps & { readonly step: TourStep }): JSX.Element {
  return (
    <label class="pg-fix">
      <input
        type="checkbox"
        role="switch"
        checked={route.isFixed}
        onChange={({ currentTarget }) => navigate({ ...route, isFixed: currentTarget.checked })}
      />
      <span>
        <strong>
          Fix {route.isFixed ? "on" : "off"}: {step.fix.toLowerCase()}
        </strong>
        <span class="muted">{route.isFixed ? step.fixed : step.mitigation}</span>
      </span>
    </label>
  );
}

function NextSteps({ step, number }: { readonly step: TourStep; readonly number: number }): JSX.Element {
  const scenario: Route = { view: "scenario", ...select(step.scenario, step.failingVariant) };
  const next = TOUR[number];
  return (
    <nav class="pg-next" aria-label="Next steps">
      <a class="pg-try" href={formatRoute({ ...scenario, changes: step.changes })}>
        <b>Try it</b> {step.question}
      </a>
      <a
        class="pg-primary"
        href={next ? stepLink(number + 1) : formatRoute(scenario)}
        onClick={() => document.getElementById("claim")?.focus()}
      >
        {next ? `Next: ${next.name}` : "Explore all scenarios"} →
      </a>
    </nav>
  );
}

const TERMS = [
  ["W1, W2", "Two clients, or workers, that want the same lock."],
  ["A to E", "Independent Redis nodes. A node votes for a client by storing its key."],
  ["Quorum", "The votes that a lock needs: three of five here."],
  ["TTL", "The time until a key expires: one second here."],
  ["Lease", "The time during which a client may assume that it holds the lock."],
  ["Critical section", "The work that the lock is meant to protect."],
  ["Resource", "The storage that the clients write to."],
  ["Stale write", "A write from an earlier holder that lands after a later holder's."],
  [
    "Fencing token",
    "A number that grows with each grant. The resource rejects a token older than one it has seen. Redlock makes none, so these runs use a separate counter.",
  ],
] as const;

function Glossary(): JSX.Element {
  return (
    <details>
      <summary>New to the terms?</summary>
      <dl>
        {TERMS.map(([term, meaning]) => (
          <div key={term}>
            <dt>{term}</dt>
            <dd>{meaning}</dd>
          </div>
        ))}
      </dl>
    </details>
  );
}
