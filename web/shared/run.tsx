/** The parts of a run other than its timeline. */
import type { ComponentChildren, VNode } from "preact";
import { useRef } from "preact/hooks";
import type { RunView, Status } from "../../harness/report/html/run-view.ts";
import { storyColumnsOf } from "../../harness/report/text.ts";
import { useStateFor } from "./zoom.ts";

const SIGNS: Readonly<Record<Status, string>> = {
  held: "✓",
  contained: "◆",
  tolerated: "!",
  broken: "✕",
  unknown: "?",
};

/** A text after the sign of its status. */
export function Marked({
  status,
  children,
}: {
  readonly status: Status;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <span class={`marked ${status}`}>
      <span class="status-sign" aria-hidden="true">
        {SIGNS[status]}
      </span>
      <span>{children}</span>
    </span>
  );
}

/** What happened, in a heading and at most one sentence. It is for a page that tells the story itself. */
export function Caption({ run: { headline, cause, dataSafe, diagnoses } }: { readonly run: RunView }): VNode {
  const found = headline.status === "unknown" ? undefined : diagnoses[0]?.cause;
  // A finding tells two holds of one worker apart, as in "W1 (W1/2)". Here the timeline does that.
  const sentence = (found === undefined ? cause : `${found}.`).replaceAll(/ \(\S+\/\d+\)/g, "");
  return (
    <div class="outcome" data-status={headline.status}>
      <h3>
        <Marked status={headline.status}>{dataSafe ?? headline.text}</Marked>
      </h3>
      {dataSafe === undefined && <p class="sentence">{withCode(sentence)}</p>}
    </div>
  );
}

/** What happened, and the findings that explain it. */
export function Outcome({ run }: { readonly run: RunView }): VNode {
  const { headline, cause, diagnoses } = run;
  const hasFindings = diagnoses.length > 0;
  return (
    <div class="outcome" data-status={headline.status}>
      <h3>
        <Marked status={headline.status}>{headline.text}</Marked>
      </h3>
      {/* A finding does not say why a run has no verdict. */}
      {(!hasFindings || headline.status === "unknown") && <p>{withCode(cause)}</p>}
      {hasFindings && <Diagnoses run={run} />}
    </div>
  );
}

/** Sets the parts between backticks as code. */
export function withCode(text: string): ComponentChildren {
  return text.split(/`([^`]+)`/).map((part, at) => (at % 2 === 0 ? part : <code>{part}</code>));
}

function Diagnoses({ run: { diagnoses } }: { readonly run: RunView }): VNode {
  return (
    <>
      {diagnoses.map(({ headline, placeLines, kind, cause, fix, fixCode = [], isProven, commands }) => (
        <div class="note">
          {headline !== "" && <strong class="mistake">{headline}</strong>}
          {placeLines.length > 0 && <pre class="source">{placeLines.join("\n")}</pre>}
          <strong>{isProven ? "Cause:" : "Seen:"}</strong> {withCode(cause)}. This is {kind}.
          {commands.length > 0 ? <Story lines={commands} /> : <br />}
          {fix !== "" && (
            <>
              <strong>{isProven ? "Fix:" : "Try:"}</strong> {withCode(fix)}.
            </>
          )}
          {fixCode.length > 0 && <FixCode text={fixCode.join("\n")} />}
        </div>
      ))}
    </>
  );
}

/** A long step wraps within its own column, and not under the time and the actor. */
function Story({ lines }: { readonly lines: readonly string[] }): VNode {
  return (
    <pre class="story">
      {lines.map((line) => {
        // A long host name must leave room for the step on a narrow screen.
        const indent = `min(${storyColumnsOf(line).length}ch, 40ch, 45vw)`;
        return <span style={{ paddingLeft: indent, textIndent: `calc(-1 * ${indent})` }}>{line}</span>;
      })}
    </pre>
  );
}

export function Checks({ run: { checks, dataSafe } }: { readonly run: RunView }): VNode | null {
  if (checks.length === 0) return null;
  const count = (wanted: Status): number => checks.filter(({ status }) => status === wanted).length;
  return (
    <details class="checks">
      <summary>
        Checks: {count("held")} held, {count("broken")} violated
        {dataSafe !== undefined && count("broken") > 0 && " without harm to the data"}
        {count("unknown") > 0 && `, ${count("unknown")} without a verdict`}
      </summary>
      <ul>
        {checks.map(({ checker, property, status, verdict, evidence }) => (
          <li>
            <Marked status={status}>
              <code>{checker}</code> {property}: <strong>{verdict}</strong>
              <small>{evidence}</small>
            </Marked>
          </li>
        ))}
      </ul>
    </details>
  );
}

export function Command({ text }: { readonly text: string }): VNode {
  const code = useRef<HTMLElement>(null);
  return (
    <div class="command">
      <code ref={code}>{text.split(/( )/).map((word) => (word === " " ? word : <span>{word}</span>))}</code>
      <CopyButton text={text} source={code} />
    </div>
  );
}

function FixCode({ text }: { readonly text: string }): VNode {
  const code = useRef<HTMLPreElement>(null);
  return (
    <div class="fix-code">
      <pre class="source" ref={code}>
        {text}
      </pre>
      <CopyButton text={text} source={code} />
    </div>
  );
}

function CopyButton(props: {
  readonly text: string;
  readonly source: { readonly current: HTMLElement | null };
}): VNode {
  const { text, source } = props;
  const [label = "Copy", setLabel] = useStateFor<string>(text);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
      setLabel("Copied");
    } catch {
      // Pages served over plain HTTP have no clipboard access.
      if (source.current !== null) getSelection()?.selectAllChildren(source.current);
      setLabel("Selected");
    }
  };
  return (
    <button type="button" aria-live="polite" onClick={() => void copy()}>
      {label}
    </button>
  );
}
