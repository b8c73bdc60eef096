/** The decision and its reasons, computed in the page from the measurements and the reader's numbers. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type Answer, answersOf, requestedCases } from "../../harness/modes/evaluate/answer/answers.ts";
import { comparisonOf, type Decision, decisionOf } from "../../harness/modes/evaluate/answer/decision.ts";
import type { Parameters } from "../../harness/modes/evaluate/evaluation.ts";
import { lockCaseOf, mastersAnswer } from "../../harness/modes/evaluate/answer/masters.ts";
import { leaseText } from "../../harness/modes/evaluate/answer/own-options.ts";
import type { EvaluationPage } from "../../harness/modes/evaluate/output/page.ts";
import { RISKS_HEADING } from "../../harness/modes/evaluate/answer/side-by-side.ts";
import { estimateTables } from "../../harness/modes/evaluate/output/tables.ts";
import { Command } from "../shared/run.tsx";
import { CostChart } from "./cost-chart.tsx";
import { Numbers } from "./evaluation-numbers.tsx";
import { Table } from "./table.tsx";

interface Props {
  readonly page: EvaluationPage;
  readonly parameters: Parameters;
}

/** The children are the measurements. They stand between the sheet and its reasons. */
export function Answers({
  page,
  children,
}: {
  readonly page: EvaluationPage;
  readonly children: VNode;
}): VNode {
  const [parameters, setParameters] = useState(page.parameters);
  return (
    <>
      <Sheet
        page={page}
        parameters={parameters}
        onChange={(changes) => setParameters((before) => ({ ...before, ...changes }))}
      />
      {children}
      <Reasons page={page} parameters={parameters} />
    </>
  );
}

/** The part that a team forwards. It prints on the first sheet. */
function Sheet({
  page,
  parameters,
  onChange,
}: Props & { readonly onChange: (changes: Partial<Parameters>) => void }): VNode {
  const decision = decisionOf(page.candidates, parameters);
  const { bug, headline, lead, change, doubts } = decision;
  const charted = comparisonOf(page.candidates, lockCaseOf(parameters) ?? "transactional", parameters);
  return (
    <section class="sheet" id="decision">
      <header class="masthead" aria-live="polite">
        <p class="eyebrow">Redlock lab</p>
        {bug && (
          <div class="verdict broken">
            <p>{bug.text}</p>
            <Command text={bug.replay} />
          </div>
        )}
        <h1>{headline}</h1>
        {lead !== "" && <p>{lead}</p>}
      </header>
      <SetUps {...decision} />
      <div class="card">
        <DecisionTable {...decision} />
        {decision.sideBySide === undefined && decision.guard !== "" && <p>{decision.guard}</p>}
        {change !== "" && (
          <p id="change">
            <strong>What would change this:</strong> {change}
          </p>
        )}
        {[...page.unfinished, ...doubts].map((text) => (
          <p class="doubt">{text}</p>
        ))}
      </div>
      <Numbers initial={page.parameters} onChange={onChange} />
      {charted.best !== undefined && (
        <CostChart comparison={charted} isOneOfMany={requestedCases(parameters).length > 1} />
      )}
      <Assumptions decision={decision} facts={page.facts} />
    </section>
  );
}

function Assumptions(props: { readonly decision: Decision; readonly facts: readonly string[] }): VNode {
  const { numbers, notes } = props.decision;
  return (
    <div class="card" id="assumptions">
      <h2>Assumptions</h2>
      <ul>
        {numbers !== "" && <li>{numbers}</li>}
        {notes.length > 0 && <li>{notes.join(" ")}</li>}
        <li>
          With two holders, two workers do the protected work at once. Servers fail independently, and a rival
          always waits for the lock. A few trials show that a fault can give two holders, but not how often.
          The choice assumes the most second holders, and the median stop.
        </li>
        <li>{props.facts.join(" ")}</li>
      </ul>
    </div>
  );
}

function SetUps({ sideBySide, guard }: Decision): VNode | null {
  if (sideBySide === undefined) return null;
  const { setUps, figures, risks, summary, caveat } = sideBySide;
  const row = (label: string, cells: readonly { text: string; breaks?: boolean }[]): VNode => (
    <tr>
      <th scope="row">{label}</th>
      {cells.map(({ text, breaks = false }) => (
        <td class={breaks ? "breaks" : ""}>{text}</td>
      ))}
    </tr>
  );
  return (
    <div class="card set-ups" id="set-ups">
      <table>
        <thead>
          <tr>
            <td />
            {setUps.map((text) => (
              <th scope="col">{text}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {figures.map(([label, ...cells]) =>
            row(
              label,
              cells.map((text) => ({ text })),
            ),
          )}
        </tbody>
        {risks.length > 0 && (
          <tbody class="risks">
            <tr>
              <th scope="rowgroup" colSpan={setUps.length + 1}>
                {RISKS_HEADING}
              </th>
            </tr>
            {risks.map(([label, ...cells]) => row(label, cells))}
          </tbody>
        )}
      </table>
      <div>
        {summary !== "" && <p>{summary}</p>}
        <p class="muted">
          {guard} {caveat}
        </p>
      </div>
    </div>
  );
}

function DecisionTable({ head, rows }: Decision): VNode | null {
  if (rows.length === 0) return null;
  return (
    <table class="decision">
      <thead>
        <tr>
          {head.map((text) => (
            <th scope="col">{text}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ condition, advice, isChoice, cells: [name, ...cells] }) => (
          <tr class={isChoice && condition === undefined ? "choice" : ""}>
            <th scope="row" colSpan={head.length - cells.length}>
              {condition !== undefined && <small>{condition}</small>}
              {advice === undefined ? name : `${advice} ${name}`}
            </th>
            {cells.map((text, column) => (
              <td data-label={head[column + 1]}>{text}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Reasons({ page: { candidates }, parameters }: Props): VNode {
  return (
    <>
      <div class="answers">
        {answersOf(candidates, parameters).map((answer) => (
          <AnswerCard {...answer} />
        ))}
      </div>
      <section class="card" id="masters">
        <h2>What more servers buy</h2>
        <p>{mastersAnswer(candidates, parameters).join(" ")}</p>
        <p>{leaseText(candidates, parameters).join(" ")}</p>
      </section>
      {estimateTables(candidates, parameters).map((table) => (
        <Table {...table} />
      ))}
    </>
  );
}

function AnswerCard({ case: name, condition, headline, reasons, details, next }: Answer): VNode {
  return (
    <section class="card" id={`answer-${name}`}>
      <p class="eyebrow">{condition}</p>
      <h2>{headline.replace(/\.$/, "")}</h2>
      <p>{reasons.join(" ")}</p>
      {details.length > 0 && (
        <details>
          <summary>The comparison</summary>
          <ul>
            {details.map((detail) => (
              <li>{detail}</li>
            ))}
          </ul>
        </details>
      )}
      <Command text={next} />
    </section>
  );
}
