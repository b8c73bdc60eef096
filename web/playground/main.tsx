/** The playground's frame: navigation, URL state and dropped files. */
import "./no-eval.ts";
import { type JSX, render } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Job } from "../../harness/modes/playground/jobs.ts";
import { formatRoute, parseRoute, type Route, select, START } from "../../harness/modes/playground/route.ts";
import "../shared/base.css";
import "../shared/tour.css";
import { HistoryView, useFileDrop } from "./history-view.tsx";
import "./playground.css";
import { ScenarioView } from "./scenario-view.tsx";
import { holdStillUnderPresses } from "./steady-press.ts";
import { TourView } from "./tour-view.tsx";
import type { Navigate } from "./use-draft.ts";
import { JobRunner, RunnerContext } from "./use-job.ts";

const TABS = [
  ["tour", "Tour"],
  ["scenario", "Scenarios"],
  ["history", "Your history"],
] as const;

function Playground(): JSX.Element {
  const [fragment, setFragment] = useState(location.hash);
  const { route, warnings } = useMemo(() => parseRoute(fragment), [fragment]);
  useLayoutEffect(() => addEventListener("hashchange", () => setFragment(location.hash)), []);
  const preview = (next: Route): void => setFragment(formatRoute(next));
  const navigate: Navigate = (next, how) => {
    preview(next);
    if (how === "replace") location.replace(formatRoute(next));
    else location.hash = formatRoute(next);
  };
  const [fileJob, setFileJob] = useState<Job>();
  const openFiles = (files: readonly File[]): void => {
    if (files.length === 0) return;
    setFileJob({ files });
    navigate({ view: "history" });
  };
  const isDragging = useFileDrop(openFiles);
  return (
    <div class={isDragging ? "page pg pg-dragging" : "page pg"}>
      <Header route={route} />
      <main tabIndex={-1}>
        {warnings.length > 0 && (
          <div class="pg-alert" role="alert">
            <strong>Part of this link could not be used</strong>
            {warnings.map((warning) => (
              <p key={warning}>{warning}</p>
            ))}
          </div>
        )}
        {route.view === "tour" && <TourView route={route} navigate={navigate} />}
        {route.view === "scenario" && <ScenarioView route={route} navigate={navigate} preview={preview} />}
        {route.view === "history" && <HistoryView job={fileJob} onFiles={openFiles} />}
      </main>
      <footer class="muted">
        The simulator and checkers of redlock-lab run in your browser. Nothing is uploaded.
      </footer>
    </div>
  );
}

function titleOf(route: Route): string {
  if (route.view === "scenario") return `${route.scenario.id} ${route.variant.name}`;
  return route.view === "tour" ? `Case ${route.step}` : "Your history";
}

/** Each tab returns to the state in which it was left. */
function Header({ route }: { readonly route: Route }): JSX.Element {
  const [latest] = useState<Record<Route["view"], Route>>({
    tour: START,
    scenario: { view: "scenario", ...select("S07") },
    history: { view: "history" },
  });
  latest[route.view] = route;
  useLayoutEffect(() => {
    scrollTo(0, 0);
  }, [route.view]);
  const title = titleOf(route);
  useLayoutEffect(() => {
    document.title = `${title} · Redlock playground`;
  }, [title]);
  return (
    <header class="pg-header">
      <strong>Redlock playground</strong>
      <nav aria-label="Views">
        {TABS.map(([view, label]) => (
          <a key={view} href={formatRoute(latest[view])} aria-current={view === route.view && "page"}>
            {label}
          </a>
        ))}
      </nav>
    </header>
  );
}

const workerSource: unknown = JSON.parse(document.getElementById("data")?.textContent ?? "");
const root = document.getElementById("app") ?? document.body;
root.replaceChildren();
holdStillUnderPresses();
render(
  <RunnerContext.Provider value={new JobRunner(String(workerSource))}>
    <Playground />
  </RunnerContext.Provider>,
  root,
);
