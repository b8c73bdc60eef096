/** The decision and all prices, computed in the page from the measurements and the reader's numbers. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { assumptionsOf, inputsOf } from "../../harness/modes/evaluate/answer/assumptions.ts";
import {
  type Decision,
  decisionOf,
  RISKS_HEADING,
  UPKEEP,
} from "../../harness/modes/evaluate/answer/decision.ts";
import type { Row } from "../../harness/modes/evaluate/answer/figures.ts";
import type { Parameters } from "../../harness/modes/evaluate/evaluation.ts";
import type { EvaluationPage } from "../../harness/modes/evaluate/output/page.ts";
import { designTables } from "../../harness/modes/evaluate/output/tables.ts";
import { Command } from "../shared/run.tsx";
import { CostChart } from "./cost-chart.tsx";
import { Numbers } from "./evaluation-numbers.tsx";
import { Table } from "./table.tsx";

interface Props {
  readonly page: EvaluationPage;
  readonly parameters: Parameters;
}

const BREAKING = ["yes", "unreplicated", "bare-majority"];

/** The children are the measurements, which do not depend on the reader's numbers. */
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
      {designTables(page.candidates, parameters).map((table) => (
        <Table {...table} />
      ))}
      {children}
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
  const { bug, headline, lines, comparison } = decision;
  return (
    <section class="sheet" id="decision">
      <header class="masthead" aria-live="polite">
        {bug && (
          <div class="verdict broken">
            <p>{bug.text}</p>
            <Command text={bug.replay} />
          </div>
        )}
        <h1>{headline}</h1>
        <dl id="answer">
          {lines.map(([label, text]) => (
            <>
              <dt>{label}</dt>
              <dd>{text}</dd>
            </>
          ))}
        </dl>
        <p class="muted" id="inputs">
          {inputsOf(parameters).join(" ")}
        </p>
      </header>
      <div class="card set-ups" id="set-ups">
        <div class="scrolls">{comparison.columns.length > 0 && <SetUps {...decision} />}</div>
        <Notes {...decision} caveats={[...page.unfinished, ...decision.caveats]} />
      </div>
      <Numbers initial={page.parameters} onChange={onChange} />
      {comparison.choice !== undefined && <CostChart comparison={comparison} />}
      <div class="card" id="assumptions">
        <h2>Assumptions</h2>
        <ul>
          {[...assumptionsOf(parameters), ...page.facts].map((text) => (
            <li>{text}</li>
          ))}
        </ul>
      </div>
    </section>
  );
}

function SetUps({ comparison: { columns, choice }, headings, figures, operations, risks }: Decision): VNode {
  return (
    <table>
      <colgroup>
        <col />
        {columns.map((own) => (
          <col class={own === choice ? "choice" : ""} />
        ))}
      </colgroup>
      <thead>
        <tr>
          <td />
          {headings.map((text) => (
            <th scope="col">{text}</th>
          ))}
        </tr>
      </thead>
      <tbody class="sums">{figures.map(figureRow)}</tbody>
      <tbody>{operations.map(figureRow)}</tbody>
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

function figureRow([label, ...cells]: Row): VNode {
  return (
    <tr>
      <th scope="row">{label}</th>
      {cells.map((text) => (
        <td>{text}</td>
      ))}
    </tr>
  );
}

function Notes({ breakEven, caveats }: Decision): VNode {
  return (
    <div class="remarks">
      {breakEven !== "" && <p id="change">{breakEven}</p>}
      {caveats.map((text) => (
        <p class="doubt">{text}</p>
      ))}
      <p class="muted">{UPKEEP}</p>
    </div>
  );
}
