/** The answers, computed in the page from the measurements and the reader's numbers. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type Answer, answersOf } from "../../harness/evaluate/answers.ts";
import { mastersAnswer, QUESTION } from "../../harness/evaluate/masters.ts";
import type { EvaluationPage } from "../../harness/evaluate/page.ts";
import { estimateTable } from "../../harness/evaluate/tables.ts";
import { Command } from "../shared/run.tsx";
import { Table } from "./table.tsx";

const FIELDS = [
  { name: "repairMs", label: "Minutes to repair a server", unit: 60_000 },
  { name: "faultsPerServerPerYear", label: "Faults per server and year", unit: 1 },
  { name: "costPerServerPerYear", label: "Cost of a server per year", unit: 1 },
  { name: "costPerMinuteDown", label: "Cost of a minute down", unit: 1 },
] as const;

export function Answers({ page }: { readonly page: EvaluationPage }): VNode {
  const [parameters, setParameters] = useState(page.parameters);
  const estimates = estimateTable(page.candidates, parameters);
  return (
    <>
      <div class="answers" aria-live="polite">
        {answersOf(page.candidates, parameters).map((answer) => (
          <AnswerCard {...answer} />
        ))}
      </div>
      <section class="card" id="masters">
        <h2>{QUESTION}</h2>
        <p aria-live="polite">{mastersAnswer(page.candidates, parameters).join(" ")}</p>
        <div class="numbers">
          {FIELDS.map(({ name, label, unit }) => (
            <label>
              {label}
              <input
                type="number"
                min="0"
                step="any"
                defaultValue={page.parameters[name] === undefined ? "" : page.parameters[name] / unit}
                onInput={({ currentTarget: { valueAsNumber } }) => {
                  const value = valueAsNumber >= 0 ? valueAsNumber * unit : undefined;
                  setParameters((before) => ({ ...before, [name]: value }));
                }}
              />
            </label>
          ))}
        </div>
        <small>Enter your own numbers, and the answers follow. The lab has no defaults for them.</small>
      </section>
      {estimates.rows.length > 0 && <Table {...estimates} />}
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
