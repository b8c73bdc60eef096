/** The team's numbers, which the reader can change. Paper shows them under the assumptions instead. */
import type { VNode } from "preact";
import { useRef, useState } from "preact/hooks";
import { CANDIDATES } from "../../harness/modes/evaluate/candidates.ts";
import type { Parameters } from "../../harness/modes/evaluate/evaluation.ts";
import { capital, faultsText } from "../../harness/modes/evaluate/answer/phrases.ts";
import { teamLease, withLease } from "../../harness/modes/evaluate/pricing/team-lease.ts";

interface Props {
  readonly initial: Parameters;
  readonly onChange: (changes: Partial<Parameters>) => void;
}

const FIELDS = [
  { name: "faultsPerServerPerYear", label: "Faults per server and year", unit: 1 },
  { name: "repairMs", label: "Minutes to repair a server", unit: 60_000 },
  { name: "failoverMs", label: "Seconds for a failover", unit: 1000 },
  { name: "costPerServerPerYear", label: "Cost of a server per year", unit: 1 },
  { name: "costPerMinuteDown", label: "Cost of a minute down", unit: 1 },
  { name: "costPerIncident", label: "Cost of a second holder", unit: 1 },
  { name: "costPerNewSystemPerYear", label: "Cost of a new system per year", unit: 1 },
] as const;

const CASES: readonly (readonly [label: string, Pick<Parameters, "purpose" | "resource">])[] = [
  ["Any resource", { purpose: "correctness", resource: undefined }],
  ["All effects are in one database", { purpose: "correctness", resource: "transactional" }],
  ["The resource can check a token", { purpose: "correctness", resource: "fenceable" }],
  ["The resource cannot check a token", { purpose: "correctness", resource: "neither" }],
  ["A duplicate only wastes work", { purpose: "efficiency" }],
];

export function Numbers({ initial, onChange }: Props): VNode {
  const rates = useRef(initial.faultsPerYear);
  return (
    <div class="card toolbar" id="numbers">
      <div class="row">
        <h2>Your numbers</h2>
        <CaseChoice initial={initial} onChange={onChange} />
      </div>
      <div class="numbers">
        <TtlInput initial={initial} onChange={onChange} />
        {FIELDS.map(({ name, label, unit }) => (
          <NumberInput
            label={label}
            unit={unit}
            initial={initial[name]}
            onInput={(value) => onChange({ [name]: value })}
          />
        ))}
      </div>
      <small>
        The answer follows as you type. Give all costs in {initial.currency ?? "one currency"}. The lab has no
        default rates or prices.
      </small>
      <AlreadyRuns initial={initial} onChange={onChange} />
      <details>
        <summary>Further faults per year</summary>
        <div class="numbers">
          {initial.faults
            .filter((fault) => fault !== "none")
            .map((fault) => (
              <NumberInput
                label={
                  capital(faultsText([fault])) + (fault === "empty-restart" ? " or planned failover" : "")
                }
                unit={1}
                initial={initial.faultsPerYear?.[fault]}
                onInput={(value) => {
                  rates.current = { ...rates.current, [fault]: value };
                  onChange({ faultsPerYear: rates.current });
                }}
              />
            ))}
        </div>
      </details>
    </div>
  );
}

/** An empty field stands for the TTL of the trials, and the answer says if that decides. */
function TtlInput({ initial, onChange }: Props): VNode {
  const change = (ttlMs = 0): void => {
    const { pricedFor, defaulted = [] } = withLease(initial, { ttlMs: ttlMs || initial.ttlMs });
    onChange({ pricedFor, defaulted: ttlMs > 0 ? defaulted : ["ttlMs", ...defaulted] });
  };
  const given = initial.defaulted?.includes("ttlMs") === true ? undefined : teamLease(initial).ttlMs;
  return <NumberInput label="Seconds of the lock's TTL" unit={1000} initial={given} onInput={change} />;
}

function AlreadyRuns({ initial, onChange }: Props): VNode {
  const [names, setNames] = useState(initial.alreadyRuns ?? []);
  const toggle = (name: string): void => {
    const alreadyRuns = names.includes(name) ? names.filter((own) => own !== name) : [...names, name];
    setNames(alreadyRuns);
    onChange({ alreadyRuns });
  };
  return (
    <details>
      <summary>Servers that you already run ({names.length} chosen)</summary>
      <div class="already-runs">
        {CANDIDATES.map(({ name, title }) => (
          <label>
            <input type="checkbox" checked={names.includes(name)} onChange={() => toggle(name)} />{" "}
            {capital(title)}
          </label>
        ))}
      </div>
    </details>
  );
}

function CaseChoice({ initial: { purpose, resource }, onChange }: Props): VNode {
  const [chosen, setChosen] = useState(
    CASES.findIndex(
      ([, own]) => own.purpose === purpose && (purpose === "efficiency" || own.resource === resource),
    ),
  );
  return (
    <select
      aria-label="Your case"
      onChange={({ currentTarget: { selectedIndex } }) => {
        setChosen(selectedIndex);
        onChange({ resource, ...CASES[selectedIndex]?.[1] });
      }}
    >
      {CASES.map(([label], index) => (
        <option selected={index === chosen}>{label}</option>
      ))}
    </select>
  );
}

function NumberInput(props: {
  readonly label: string;
  readonly unit: number;
  readonly initial: number | undefined;
  readonly onInput: (value: number | undefined) => void;
}): VNode {
  const { label, unit, initial, onInput } = props;
  return (
    <label>
      {label}
      <input
        type="number"
        min="0"
        step="any"
        defaultValue={initial === undefined ? "" : initial / unit}
        onInput={({ currentTarget: { valueAsNumber } }) =>
          onInput(valueAsNumber >= 0 ? valueAsNumber * unit : undefined)
        }
      />
    </label>
  );
}
