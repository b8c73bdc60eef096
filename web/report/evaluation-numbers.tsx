/** The team's numbers, which the reader can change. Paper shows them only as a sentence by the table. */
import type { VNode } from "preact";
import { capital } from "../../harness/modes/evaluate/answer/phrases.ts";
import { needOf } from "../../harness/modes/evaluate/answer/plan.ts";
import { CANDIDATES, isRedlock } from "../../harness/modes/evaluate/candidates.ts";
import type { Parameters } from "../../harness/modes/evaluate/evaluation.ts";
import { faultFields, type Field, MAIN_FIELDS, NEEDS, problemOf, type Typed } from "./evaluation-form.ts";

export interface Form {
  /** With the reader's changes. */
  readonly parameters: Parameters;
  readonly typed: Typed;
  readonly onType: (name: string, text: string) => void;
}

/** The children repeat the advice, for a screen that has no room for the answer beside the form. */
export function Numbers({ form, children }: { readonly form: Form; readonly children: VNode }): VNode {
  const { parameters, typed, onType } = form;
  const rates = faultFields(parameters);
  return (
    <div class="card toolbar" id="numbers">
      {children}
      <div class="row">
        <h2>Your numbers</h2>
        <select aria-label="Your case" onChange={({ currentTarget }) => onType("case", currentTarget.value)}>
          {NEEDS.map(([need, label]) => (
            <option value={need} selected={need === needOf(parameters)}>
              {label}
            </option>
          ))}
        </select>
      </div>
      <NumberInputs fields={MAIN_FIELDS} form={form} />
      <small>
        The answer follows as you type, and the address keeps your numbers. Give all costs in{" "}
        {parameters.currency ?? "one currency"}.
      </small>
      <AlreadyRuns {...form} />
      <details
        open={rates.some((rate) => rate.name in typed || problemOf(rate, parameters, typed) !== undefined)}
      >
        <summary>Further faults per year</summary>
        <NumberInputs fields={rates} form={form} />
      </details>
    </div>
  );
}

function AlreadyRuns({ parameters: { alreadyRuns = [] }, onType }: Form): VNode {
  const toggle = (name: string): void => {
    const others = alreadyRuns.filter((own) => own !== name);
    onType("alreadyRuns", (alreadyRuns.includes(name) ? others : [...others, name]).join());
  };
  return (
    <details>
      <summary>Servers that you already run ({alreadyRuns.length} chosen)</summary>
      <div class="already-runs">
        {CANDIDATES.map(({ name, title, strategy }) => (
          <label>
            <input type="checkbox" checked={alreadyRuns.includes(name)} onChange={() => toggle(name)} />{" "}
            {capital(title)}
            {isRedlock(name) && strategy === "coordinator" && ", with our coordinator"}
          </label>
        ))}
      </div>
    </details>
  );
}

/** The inputs take text, because a browser reports a number field with a typing error as empty. */
function NumberInputs({ fields, form }: { readonly fields: readonly Field[]; readonly form: Form }): VNode {
  const { parameters, typed, onType } = form;
  return (
    <div class="numbers">
      {fields.map((field) => {
        const stored = field.read(parameters);
        const problem = problemOf(field, parameters, typed);
        return (
          <div>
            <label>
              {field.label}
              <input
                title={`${field.name} in a profile`}
                type="text"
                inputMode="decimal"
                aria-invalid={problem !== undefined}
                value={typed[field.name] ?? (stored === undefined ? "" : stored / field.unit)}
                onInput={({ currentTarget }) => onType(field.name, currentTarget.value)}
              />
            </label>
            {problem !== undefined && <small role="alert">{problem}</small>}
          </div>
        );
      })}
    </div>
  );
}
