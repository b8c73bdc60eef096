/** The list of runs, and one run next to its mitigation. */
import type { ComponentChildren, VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Page } from "../../harness/report/html/page.ts";
import type { RunView } from "../../harness/report/html/run-view.ts";
import { TOUR, type TourStep } from "../../harness/modes/playground/tour.ts";
import { ARTICLE_URL, type ArticleCase, KLEPPMANN_CASES, REPLY_URL } from "../../scenarios/kleppmann.ts";
import { Checks, Command, Marked, Outcome, withCode } from "../shared/run.tsx";
import { Timeline } from "../shared/timeline.tsx";
import { FaultRows } from "./fault-table.tsx";
import { Table } from "./table.tsx";

type Runs = readonly RunView[];

const ROWS_AT_ONCE = 300;

const FILTERS: Readonly<Record<string, (run: RunView) => boolean>> = {
  "All results": () => true,
  "Did not pass": ({ isUnexpected }) => isUnexpected,
  "Lock broke": ({ headline }) => headline.status === "broken",
  "Harm tolerated": ({ headline }) => headline.status === "tolerated",
  "Damage prevented": ({ headline }) => headline.status === "contained",
  "Lock held": ({ headline }) => headline.status === "held",
  "No verdict": ({ headline }) => headline.status === "unknown",
};

const isHarmed = ({ status }: RunView["headline"]): boolean => status === "broken" || status === "tolerated";

const nameOf = ({ name, repetition }: RunView): string => (repetition > 1 ? `${name} #${repetition}` : name);

/** The URL fragment of each run. Runs collected from several commands may share an id. */
function fragmentsOf(runs: Runs): ReadonlyMap<RunView, string> {
  const seen = new Set<string>();
  return new Map(
    runs.map((run, index) => {
      const name = run.id.replaceAll(/[^\w-]/g, "_");
      const suffix = seen.has(name) ? `.${index}` : "";
      seen.add(name);
      return [run, `#${name}${suffix}`];
    }),
  );
}

export function RunsOverview({ page }: { readonly page: Page }): VNode {
  const { runs } = page;
  const lead = runs.find(({ isUnexpected, headline }) => isUnexpected || isHarmed(headline)) ?? runs[0];
  const isOneScenario = runs.every(({ scenario }) => scenario === lead?.scenario);
  const pairs = page.cases === undefined ? articlePairsOf(runs) : [];
  return (
    <>
      <Verdicts page={page} />
      {page.cases && <Table {...page.cases} />}
      <ShortSummary page={page} />
      {lead && isOneScenario && <Comparison run={lead} runs={runs} />}
      {pairs.length > 0 && <Article pairs={pairs} fragments={fragmentsOf(runs)} />}
      {runs.length > Math.max(1, 2 * pairs.length) && <RunList runs={runs} />}
    </>
  );
}

export function Verdicts({ page: { verdicts } }: { readonly page: Page }): VNode {
  return (
    <>
      {verdicts.map(({ status, text }) => (
        <p class={`verdict ${status}`}>
          <Marked status={status}>{withCode(text)}</Marked>
        </p>
      ))}
    </>
  );
}

export function ShortSummary({ page }: { readonly page: Page }): VNode | null {
  const { summary = [], faults, runs, experiments = [] } = page;
  const fragments = new Map([...fragmentsOf([...runs, ...experiments])].map(([{ id }, own]) => [id, own]));
  if (summary.length === 0) return null;
  return (
    <>
      {faults && <FaultRows rows={faults} fragments={fragments} />}
      <dl class="card short-summary">
        {summary.map(([label, text]) => (
          <>
            {label !== "" && <dt>{label}</dt>}
            <dd>{withCode(text)}</dd>
          </>
        ))}
      </dl>
    </>
  );
}

interface ArticlePair {
  readonly step: TourStep;
  readonly failure: RunView;
  readonly fix: RunView;
}

/** Pairs each failure of the article with its fix. Empty unless the runs cover its cases and no other scenario. */
function articlePairsOf(runs: Runs): readonly ArticlePair[] {
  if (!runs.every((run) => KLEPPMANN_CASES.some(({ scenario }) => scenario === run.scenario))) return [];
  const pairs = TOUR.flatMap((step) => {
    const [failure, fix] = [step.failingVariant, step.mitigatedVariant].map((name) =>
      runs.find(({ scenario, variant }) => scenario === step.scenario && variant === name),
    );
    return failure && fix ? [{ step, failure, fix }] : [];
  });
  return pairs.length === KLEPPMANN_CASES.length ? pairs : [];
}

interface ArticleProps {
  readonly pairs: readonly ArticlePair[];
  readonly fragments: ReadonlyMap<RunView, string>;
}

/** The cases for a lock or for settings that the tour's text does not describe. */
function Article({ pairs, fragments }: ArticleProps): VNode {
  const isMixed = new Set(pairs.flatMap(({ failure, fix }) => [failure.backend, fix.backend])).size > 1;
  const side = (label: string, run: RunView, text: string): VNode => (
    <a class="case-run" href={fragments.get(run) ?? "#"}>
      <span class="row">
        <span class="variant">
          {label}: {run.scenario} {nameOf(run)}
          {isMixed && run.backend === "simulated" && " (simulated)"}
        </span>
        <Expectation run={run} />
      </span>
      <Marked status={run.headline.status}>
        {run.headline.text}
        <small>{run.outcome === "matched" ? text : run.cause}</small>
      </Marked>
    </a>
  );
  return (
    <>
      <p class="article-lead">
        In <a href={ARTICLE_URL}>How to do distributed locking</a> (2016), Martin Kleppmann argues that one
        Redis server is enough if a lock only saves work, and that Redlock is unsafe if the lock protects
        data. Redlock issues no fencing tokens (cases 1 and 2), and it relies on timing (cases 3 to 7). He
        recommends a consensus system with fencing instead. Redlock's author{" "}
        <a href={REPLY_URL}>antirez replied</a>. The cases follow the article's order; the numbers and the
        words are ours. Open a run to compare the two timelines.
      </p>
      {pairs.map(({ step, failure, fix }, index) => (
        <section key={step.claim} class="card case">
          <h2>
            Case {index + 1}. {step.claim}
          </h2>
          <p>
            <b>Kleppmann:</b> {step.argument}
          </p>
          <p>
            <b>antirez:</b> {step.answer}
          </p>
          <div class="columns">
            {side("Failure", failure, failure.summary)}
            {side("Fix", fix, step.mitigation)}
          </div>
        </section>
      ))}
    </>
  );
}

export function runDetail({ runs, experiments = [] }: Page, fragment: string): VNode | undefined {
  const run = [...fragmentsOf([...runs, ...experiments])].find(([, own]) => own === fragment)?.[0];
  return (
    run && (
      <>
        <header class="masthead">
          <p class="eyebrow">{run.scenario}</p>
          <h1>{run.title}</h1>
        </header>
        <Comparison run={run} runs={experiments.includes(run) ? [run] : runs} />
      </>
    )
  );
}

/** Unexpected results form groups of their own, so that they stay on top. */
function byScenario(runs: Runs): ReadonlyMap<string, readonly [RunView, ...RunView[]]> {
  const groups = new Map<string, readonly [RunView, ...RunView[]]>();
  for (const run of runs) {
    const key = [run.isUnexpected, run.scenario, run.title].join();
    const before = groups.get(key);
    groups.set(key, before === undefined ? [run] : [...before, run]);
  }
  return groups;
}

export function RunList({ runs }: { readonly runs: Runs }): VNode {
  const [query, setQuery] = useState("");
  const [filter, setFilter] = useState("All results");
  const [limit, setLimit] = useState(ROWS_AT_ONCE);
  const fragments = useMemo(() => fragmentsOf(runs), [runs]);
  const words = query.toLowerCase().split(/\s+/);
  const found = runs.filter((run) => {
    const text = [run.id, run.title, run.summary, run.headline.text, run.outcome, run.label]
      .join(" ")
      .toLowerCase();
    return FILTERS[filter]?.(run) === true && words.every((word) => text.includes(word));
  });
  return (
    <section class="card runs">
      <h2>Runs</h2>
      <p class="muted">
        Many scenarios break the lock on purpose, and other variants then apply a fix. Open a run to see its
        timeline.
      </p>
      <div class="row toolbar" role="search">
        <input
          type="search"
          aria-label="Filter runs"
          placeholder="Filter by name or result"
          onInput={(event) => setQuery(event.currentTarget.value)}
        />
        <select aria-label="Result" onChange={(event) => setFilter(event.currentTarget.value)}>
          {Object.entries(FILTERS).map(([name, test]) => (
            <option value={name}>
              {name} ({runs.filter(test).length})
            </option>
          ))}
        </select>
        <small role="status">
          {found.length} of {runs.length} runs
        </small>
      </div>
      {[...byScenario(found.slice(0, limit))].map(([key, own]) => (
        <Scenario key={key} runs={own} fragments={fragments} />
      ))}
      {found.length > limit && (
        <button type="button" onClick={() => setLimit(limit + ROWS_AT_ONCE)}>
          Show more
        </button>
      )}
    </section>
  );
}

function Scenario({
  runs,
  fragments,
}: {
  readonly runs: readonly [RunView, ...RunView[]];
  readonly fragments: ReadonlyMap<RunView, string>;
}): VNode {
  return (
    <div class="scenario">
      <h3>
        <small>{runs[0].scenario}</small>
        {runs[0].title}
      </h3>
      <div>
        {runs.map((run) => (
          <a class="run-link" href={fragments.get(run) ?? "#"}>
            <span class="variant">{nameOf(run)}</span>
            <Marked status={run.headline.status}>
              {run.headline.text}
              <small>{run.outcome === "matched" ? run.summary : run.cause}</small>
            </Marked>
            <Expectation run={run} />
          </a>
        ))}
      </div>
    </div>
  );
}

function Expectation({ run }: { readonly run: RunView }): VNode {
  return <span class={run.isUnexpected ? "tag unexpected" : "tag"}>{run.label}</span>;
}

function articleCaseOf(one: RunView, other: RunView): ArticleCase | undefined {
  return KLEPPMANN_CASES.find(
    ({ scenario, failingVariant, mitigatedVariant }) =>
      scenario === one.scenario &&
      [failingVariant, mitigatedVariant].every((name) => name === one.variant || name === other.variant),
  );
}

/** Shows a failure next to its mitigation, or a mitigation next to the failure. */
function Comparison({ run, runs }: { readonly run: RunView; readonly runs: Runs }): VNode {
  const siblings = runs.filter(
    ({ scenario, variant, repetition, timeline }) =>
      scenario === run.scenario &&
      variant !== run.variant &&
      repetition === run.repetition &&
      timeline !== undefined,
  );
  const opposites = isHarmed(run.headline) ? ["held", "contained"] : ["broken", "tolerated"];
  const [other, setOther] = useState(
    siblings.find((own) => articleCaseOf(run, own)) ??
      siblings.find(({ headline }) => opposites.includes(headline.status)),
  );
  const article = other && articleCaseOf(run, other);
  return (
    <>
      {article && (
        <p class="note">
          <strong>Kleppmann's case {KLEPPMANN_CASES.indexOf(article) + 1}.</strong> {article.claim}
          <br />
          <strong>Mitigation.</strong> {article.mitigation}
        </p>
      )}
      {siblings.length > 0 && (
        <label class="row toolbar compare">
          Compare with
          <select onChange={(event) => setOther(siblings[event.currentTarget.selectedIndex - 1])}>
            <option>no other variant</option>
            {siblings.map((own) => (
              <option selected={own === other}>{own.name}</option>
            ))}
          </select>
        </label>
      )}
      <div class="comparison">
        {(other ? [run, other] : [run]).map((own) => (
          <RunCard key={own.id} run={own}>
            <h2 class="row">
              {nameOf(own)} <Expectation run={own} />
            </h2>
            {!own.isUnexpected && <p class="muted">{own.summary}</p>}
          </RunCard>
        ))}
      </div>
    </>
  );
}

/** `children` is the heading. */
export function RunCard({
  run,
  children,
}: {
  readonly run: RunView;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <article class="card run" data-run={run.id}>
      <header>{children}</header>
      <Outcome run={run} />
      <RunEvidence run={run} />
    </article>
  );
}

export function RunEvidence({ run }: { readonly run: RunView }): VNode {
  return (
    <>
      <div>
        {run.notice !== undefined && <p class="note">{run.notice}</p>}
        <Timeline data={run.timeline} />
      </div>
      <footer>
        {run.notes.map((text) => (
          <p class="muted">{withCode(text)}</p>
        ))}
        <Checks run={run} />
        {run.replay !== "" && (
          <>
            <p class="eyebrow">Replay</p>
            <Command text={run.replay} />
          </>
        )}
        <small>{run.facts.join(" · ")}</small>
      </footer>
    </>
  );
}
