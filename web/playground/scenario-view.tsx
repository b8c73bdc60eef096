/** Any scenario of the catalogue, with its controls. */
import type { ComponentChildren, JSX } from "preact";
import { useMemo } from "preact/hooks";
import {
  type Control,
  NUMBER_CONTROLS,
  type NumberControl,
  RANGES,
  RESTART_POLICIES,
  runsTextbook,
  type Setup,
  setUp,
  type Values,
  whyNoCoordinator,
  without,
} from "../../harness/modes/playground/controls.ts";
import { type Route, select, withLock } from "../../harness/modes/playground/route.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { LockSwitch } from "./lock-switch.tsx";
import { Result } from "./result.tsx";
import { type Draft, type Navigate, useDraft } from "./use-draft.ts";

interface ViewProps {
  readonly route: Extract<Route, { view: "scenario" }>;
  readonly navigate: Navigate;
  /** Shows a route without adding it to the browser's history. */
  readonly preview: (route: Route) => void;
}

interface FormProps extends ViewProps {
  readonly setup: Setup;
  readonly draft: Draft;
}

const LABELS: Readonly<Record<Control, readonly [label: string, hint: string]>> = {
  ttl: ["TTL (ms)", "Most faults scale with it until you set them."],
  pause: ["Pause (ms)", "How long the process is stopped."],
  jump: ["Clock jump (ms)", "A negative jump goes backwards."],
  delay: ["Network delay (ms)", "The latency of the slowest link."],
  nodes: ["Nodes", "Independent Redis masters."],
  quorum: ["Quorum", "The votes that a lock needs."],
  seed: ["Seed", "Picks the random latencies and retry times."],
  restart: ["Restart policy", "When a restarted node may vote again."],
  fencing: ["Fencing", "The resource rejects older tokens."],
};

const POLICY_LABELS: Readonly<Record<Values["restart"], string>> = {
  unguarded: "Vote at once",
  delayed: "Delay restart",
  guarded: "Restart guard",
};

const ARROW_STEPS: Readonly<Record<string, number>> = { ArrowUp: 1, ArrowDown: -1 };

export function ScenarioView(props: ViewProps): JSX.Element {
  const { route } = props;
  const draft = useDraft(route, props.navigate);
  const navigate = (next: Route): void => {
    draft.end();
    props.navigate(next);
  };
  const linked = useMemo(() => setUp(route), [route]);
  const setup = draft.problem === undefined ? linked : { ...linked, problem: draft.problem };
  const { experiment, problem } = setup;
  return (
    <>
      {useMemo(
        () => (
          <Picker {...props} />
        ),
        [route.scenario, route.variant, route.lock],
      )}
      <h1>{route.scenario.title}</h1>
      <p class="pg-lead">
        {route.scenario.summary}
        <br />
        <b>With {runsTextbook(route.variant) && "textbook Redlock and "}this variant's defaults:</b>{" "}
        {route.variant.summary}
      </p>
      <div class="split">
        <Settings {...props} navigate={navigate} setup={setup} draft={draft} />
        <div class="stage pg-tunable">
          {experiment && problem === undefined && <Result job={experiment} />}
          {problem && (
            <div class="pg-alert">
              <strong>These settings cannot run</strong>
              <p>{problem.message}</p>
              <button
                type="button"
                onClick={() => navigate({ ...route, changes: without(route.changes, problem.control) })}
              >
                Reset {LABELS[problem.control][0]}
              </button>
            </div>
          )}
        </div>
      </div>
    </>
  );
}

function Picker({ route: { scenario, variant, lock }, navigate }: ViewProps): JSX.Element {
  const open = (id: string, name?: string): void =>
    navigate({ view: "scenario", ...withLock(select(id, name), lock) });
  return (
    <div class="pg-picker">
      <label for="scenario">Scenario</label>
      <select id="scenario" value={scenario.id} onChange={({ currentTarget }) => open(currentTarget.value)}>
        {SCENARIOS.map(({ id, title }) => (
          <option key={id} value={id}>{`${id} ${title}`}</option>
        ))}
      </select>
      <label for="variant">Variant</label>
      <select
        id="variant"
        value={variant.name}
        onChange={({ currentTarget }) => open(scenario.id, currentTarget.value)}
      >
        {scenario.variants.map(({ name }) => (
          <option key={name} value={name}>
            {name}
          </option>
        ))}
      </select>
    </div>
  );
}

function Settings(props: FormProps): JSX.Element {
  const { route, navigate, setup } = props;
  const change = (changes: Partial<Values>): void =>
    navigate({ ...route, changes: { ...route.changes, ...changes } });
  const reset = (): void => {
    // The button disappears, so the field before it takes the focus.
    document.getElementById("seed")?.focus();
    navigate({ ...route, changes: {} });
  };
  return (
    <section class="card pg-settings" aria-label="Settings">
      <LockField {...props} />
      {NUMBER_CONTROLS.filter((control) => control !== "seed").map((control) => (
        <NumberField key={control} {...props} control={control} />
      ))}
      <Field {...props} control="restart" hint={setup.disabled.delayed}>
        <select
          {...inputAttributes("restart", setup)}
          value={setup.values.restart}
          onChange={({ currentTarget }) =>
            change({ restart: RESTART_POLICIES[currentTarget.selectedIndex] ?? "unguarded" })
          }
        >
          {RESTART_POLICIES.map((policy) => (
            <option key={policy} value={policy} disabled={policy in setup.disabled}>
              {POLICY_LABELS[policy]}
            </option>
          ))}
        </select>
      </Field>
      <Field {...props} control="fencing">
        <input
          {...inputAttributes("fencing", setup)}
          type="checkbox"
          role="switch"
          checked={setup.values.fencing}
          onChange={({ currentTarget }) => change({ fencing: currentTarget.checked })}
        />
      </Field>
      <NumberField {...props} control="seed" />
      {Object.keys(route.changes).length > 0 && (
        <button type="button" onClick={reset}>
          Reset all
        </button>
      )}
    </section>
  );
}

function LockField({ route, navigate }: ViewProps): JSX.Element {
  const reason = whyNoCoordinator(route);
  return (
    <LockSwitch
      lock={runsTextbook(route.variant) ? route.lock : undefined}
      hint={reason ?? "Our coordinator also watches each node's clock and evictions."}
      isDisabled={reason !== undefined}
      onChange={(lock) => navigate({ view: "scenario", ...withLock(route, lock) })}
    />
  );
}

interface InputAttributes {
  readonly id: string;
  readonly disabled: boolean;
  readonly "aria-invalid": boolean;
  readonly "aria-describedby": string;
}

function inputAttributes(control: Control, { disabled, problem }: Setup): InputAttributes {
  return {
    id: control,
    disabled: control in disabled,
    "aria-invalid": problem?.control === control,
    "aria-describedby": `${control}-hint`,
  };
}

interface FieldProps extends FormProps {
  readonly control: Control;
  readonly hint?: string | undefined;
  readonly children: ComponentChildren;
}

function Field({ control, route, setup: { disabled, problem }, hint, children }: FieldProps): JSX.Element {
  const [label, usualHint] = LABELS[control];
  const error = problem?.control === control ? problem.message : undefined;
  return (
    <div class="pg-field">
      <span>
        <label for={control}>{label}</label> {control in route.changes && <mark>set</mark>}
      </span>
      {children}
      <small id={`${control}-hint`} role={error === undefined ? undefined : "alert"}>
        {error ?? disabled[control] ?? hint ?? usualHint}
      </small>
    </div>
  );
}

/** The input takes text, because browsers read a number field in different ways: Chromium reads `1,5` as 15. */
function NumberField(props: FormProps & { readonly control: NumberControl }): JSX.Element {
  const { control, route, setup, draft, navigate, preview } = props;
  const attributes = inputAttributes(control, setup);
  const [min, max] = RANGES[control];
  const value = setup.values[control];
  const text = attributes.disabled && value === 0 ? "" : String(value);
  const routeFor = ({ valueAsNumber }: HTMLInputElement): Route => ({
    ...route,
    changes: { ...route.changes, [control]: valueAsNumber },
  });
  const stepByArrow = (event: KeyboardEvent): void => {
    const step = ARROW_STEPS[event.key];
    if (step === undefined) return;
    event.preventDefault();
    draft.type(control, String(Math.min(max, Math.max(min, value + step))));
  };
  return (
    <Field {...props}>
      <input
        {...attributes}
        type="text"
        // A phone's numeric keypad has no minus sign.
        inputMode={min < 0 ? "text" : "numeric"}
        autocomplete="off"
        value={draft.edit?.control === control ? draft.edit.text : text}
        onInput={({ currentTarget }) => draft.type(control, currentTarget.value)}
        onKeyDown={stepByArrow}
        onBlur={draft.problem === undefined ? draft.end : undefined}
      />
      {control !== "seed" && !attributes.disabled && (
        <input
          {...attributes}
          {...sliderRange(control, setup.values)}
          id={`${control}-slider`}
          type="range"
          aria-label={LABELS[control][0]}
          value={text}
          onInput={({ currentTarget }) => preview(routeFor(currentTarget))}
          onChange={({ currentTarget }) => navigate(routeFor(currentTarget))}
        />
      )}
    </Field>
  );
}

/** The useful part of a control's range. It never depends on the control's own value, which a drag changes. */
function sliderRange(control: NumberControl, { ttl, nodes }: Values): Record<"min" | "max" | "step", number> {
  if (control === "nodes") return { min: 1, max: RANGES.nodes[1], step: 1 };
  if (control === "quorum") return { min: 1, max: nodes, step: 1 };
  if (control === "ttl") return { min: 100, max: 10_000, step: 100 };
  const max = 5000 * Math.ceil(ttl / 1000);
  return { min: control === "jump" ? -max : 0, max, step: 10 };
}
