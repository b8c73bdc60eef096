/** The decision and all prices, computed in the page from the measurements and the reader's numbers. */
import { CHECKLIST, needText } from "../../harness/modes/evaluate/answer/needs.ts";
import { needOf, protectionText } from "../../harness/modes/evaluate/answer/plan.ts";
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { assumptionsOf } from "../../harness/modes/evaluate/answer/assumptions.ts";
import {
  type Decision,
  decisionOf,
  OPERATION_HEADING,
  QUESTION,
  RISKS_HEADING,
  UPKEEP,
} from "../../harness/modes/evaluate/answer/decision.ts";
import { lockTable, type Row, totalText } from "../../harness/modes/evaluate/answer/figures.ts";
import type { EvaluationPage } from "../../harness/modes/evaluate/output/page.ts";
import { designTables } from "../../harness/modes/evaluate/output/tables.ts";
import { countText } from "../../harness/model/number-text.ts";
import { Command } from "../shared/run.tsx";
import { CostBars } from "./cost-bars.tsx";
import { CostChart } from "./cost-chart.tsx";
import { labelsOf, problemsOf, type Typed, withTyped } from "./evaluation-form.ts";
import { type Form, Numbers } from "./evaluation-numbers.tsx";
import { Fold } from "./fold.tsx";
import { Table } from "./table.tsx";

const BREAKING = ["yes", "unreplicated", "bare-majority", "new-client"];

/** The changed fields. Back and Forward change only the view, so the address that they restore gets these fields too. */
function useTyped(): readonly [Typed, Form["onType"]] {
  const [typed, setTyped] = useState<Typed>(() => Object.fromEntries(new URLSearchParams(location.search)));
  useLayoutEffect(() => {
    const writeAddress = (): void => {
      const address = new URL(location.href);
      address.search = new URLSearchParams(typed).toString();
      if (address.href !== location.href) history.replaceState(null, "", address);
    };
    writeAddress();
    addEventListener("popstate", writeAddress);
    return () => removeEventListener("popstate", writeAddress);
  }, [typed]);
  return [typed, (name, text) => setTyped((before) => ({ ...before, [name]: text }))];
}

/** The children are the measurements, which do not depend on the reader's numbers. */
export function Answers({
  page,
  children,
}: {
  readonly page: EvaluationPage;
  readonly children: VNode;
}): VNode {
  const [typed, onType] = useTyped();
  const parameters = withTyped(page.parameters, typed);
  const problems = problemsOf(parameters, typed);
  const decision =
    problems.length > 0
      ? undefined
      : decisionOf(page.candidates, parameters, (fields) => labelsOf(fields, parameters));
  const designs = decision === undefined ? [] : designTables(page.candidates, decision.comparison);
  return (
    <>
      <Sheet page={page} form={{ parameters, typed, onType }} decision={decision} problems={problems} />
      <Fold id="designs" title={`Compare ${countText(page.candidates.length, "design")}`}>
        {[...designs, ...page.tables].map((table) => (
          <Table {...table} />
        ))}
      </Fold>
      <Fold id="measurements" title="Measurements under each fault">
        {children}
      </Fold>
    </>
  );
}

interface SheetProps {
  readonly page: EvaluationPage;
  readonly form: Form;
  /** Undefined while a number has a problem. */
  readonly decision: Decision | undefined;
  readonly problems: readonly string[];
}

/** The part that a team forwards. It prints on the first sheet. */
function Sheet({ page, form, decision, problems }: SheetProps): VNode {
  const refusal = `No answer yet: ${problems.join(" ")}`;
  return (
    <section class="sheet" id="decision">
      <h1>{decision?.headline ?? QUESTION}</h1>
      <div class="first-screen">
        <div class="card advice">
          {decision ? <Advice decision={decision} unfinished={page.unfinished} /> : <p>{refusal}</p>}
        </div>
        <Numbers form={form}>
          <p id="reminder" aria-hidden="true">
            {decision ? <Lead text={leadOf(decision)} decision={decision} /> : refusal}
          </p>
        </Numbers>
      </div>
      {decision && <Grounds page={page} decision={decision} />}
    </section>
  );
}

/** What the advice rests on: the table, the chart and the assumptions. */
function Grounds(props: { readonly page: EvaluationPage; readonly decision: Decision }): VNode {
  const { page, decision } = props;
  const { comparison, highlighted, caveats } = decision;
  return (
    <>
      <div class="card set-ups" id="set-ups">
        <div class="scrolls">{comparison.columns.length > 0 && <SetUps {...decision} />}</div>
        <div class="remarks">
          <p class="muted" id="inputs">
            {decision.inputs}
          </p>
          <p class="doubt">{[...caveats, UPKEEP].join(" ")}</p>
        </div>
      </div>
      {comparison.columns.length > 0 && (
        <div class="card set-ups scrolls" id="operation">
          <Operation {...decision} />
        </div>
      )}
      {highlighted !== undefined && highlighted.design !== "database" && (
        <CostChart comparison={comparison} />
      )}
      <Fold id="assumptions" title="Assumptions and method">
        <div class="card">
          <ul>
            {[...assumptionsOf(comparison.parameters), ...page.facts].map((text) => (
              <li>{text}</li>
            ))}
          </ul>
        </div>
      </Fold>
    </>
  );
}

function Advice(props: { readonly decision: Decision; readonly unfinished: readonly string[] }): VNode {
  const { decision, unfinished } = props;
  const { bug, plan, breakEven } = decision;
  const lead = leadOf(decision);
  return (
    <>
      <div aria-live="polite">
        {bug && (
          <div class="verdict broken">
            <p>{bug.text}</p>
            <Command text={bug.replay} />
          </div>
        )}
        <ol id="answer">
          {plan.steps.map((step) => (
            <li class={step === lead ? "lead" : ""}>
              {step === lead ? <Lead text={step} decision={decision} /> : step}
            </li>
          ))}
        </ol>
        <fieldset id="needs" hidden={plan.needs.length === 0}>
          <legend>{CHECKLIST}</legend>
          {plan.needs.map((need) => (
            <label key={need.need}>
              <input type="checkbox" /> {needText(need)}
            </label>
          ))}
        </fieldset>
        {unfinished.map((text) => (
          <p class="doubt">{text}</p>
        ))}
      </div>
      <CostBars {...decision} />
      {breakEven !== "" && <p id="change">{breakEven}</p>}
    </>
  );
}

/** The step that stands out. It names the lock, unless the team needs none. */
function leadOf({ plan: { steps }, comparison: { parameters } }: Decision): string {
  const isAfterProtection = needOf(parameters) !== "transactional" && protectionText(parameters) !== "";
  return steps[isAfterProtection ? 1 : 0] ?? "";
}

/** The first sentence is the advice, and the others explain it. */
function Lead({ text, decision }: { readonly text: string; readonly decision: Decision }): VNode {
  const [advice = "", ...explanation] = text.split(/(?<=\.)(?= )/);
  return (
    <>
      <b>{advice}</b>
      {withCostMarked(explanation.join(""), decision)}
    </>
  );
}

/** Marks the yearly cost of the highlighted lock, if the text gives it. */
function withCostMarked(text: string, { highlighted, comparison: { parameters } }: Decision): VNode {
  if (highlighted === undefined) return <>{text}</>;
  const cost = [totalText(highlighted, parameters), parameters.currency, "a year"].filter(Boolean).join(" ");
  const start = text.indexOf(` ${cost}`) + 1;
  if (start === 0) return <>{text}</>;
  return (
    <>
      {text.slice(0, start)}
      <strong>{cost}</strong>
      {text.slice(start + cost.length)}
    </>
  );
}

function SetUps({ comparison, highlighted, headings, figures }: Decision): VNode {
  const { head, rows } = lockTable(headings, figures, comparison.parameters);
  return (
    <table class="sums">
      <thead>
        <tr>
          {head.map((text) => (
            <th scope="col">{text}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, at) => (
          <FigureRow row={row} isChoice={comparison.columns[at] === highlighted} />
        ))}
      </tbody>
    </table>
  );
}

function Operation({
  comparison: { columns, parameters },
  headings,
  figures,
  operations,
  risks,
}: Decision): VNode {
  const { rest } = lockTable(headings, figures, parameters);
  return (
    <table>
      <thead>
        <tr>
          <th scope="col">{OPERATION_HEADING}</th>
          {headings.map((text) => (
            <th scope="col">{text}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {[...rest, ...operations].map((row) => (
          <FigureRow row={row} />
        ))}
      </tbody>
      <tbody class="risks" hidden={risks.length === 0}>
        <tr>
          <th scope="rowgroup" colSpan={columns.length + 1}>
            {RISKS_HEADING}
          </th>
        </tr>
        {risks.map(({ label, cells }) => (
          <tr>
            <th scope="row">{label}</th>
            {cells.map(({ risk, text }) => (
              <td class={BREAKING.includes(risk) ? "breaks" : ""}>{text}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function FigureRow(props: { readonly row: Row; readonly isChoice?: boolean }): VNode {
  const [label, ...cells] = props.row;
  return (
    <tr class={props.isChoice === true ? "choice" : ""}>
      <th scope="row">{label}</th>
      {cells.map((text) => (
        <td>{text}</td>
      ))}
    </tr>
  );
}
