/** The parts of the tour of Kleppmann's cases that the playground and a report share. */
import type { JSX } from "preact";
import { TOUR, tourFragment, type TourPlace, type TourStep } from "../../harness/modes/playground/tour.ts";
import { ARTICLE_URL, REPLY_URL } from "../../scenarios/kleppmann.ts";
import "./tour.css";

export function CaseTabs({
  current,
  lock,
}: { readonly current: number } & Pick<TourPlace, "lock">): JSX.Element {
  return (
    <nav class="tour-steps" aria-label="Cases">
      {TOUR.map(({ name }, index) => (
        <a
          key={name}
          href={tourFragment({ step: index + 1, isFixed: false, lock })}
          aria-current={index + 1 === current && "step"}
        >
          <b>{index + 1}</b> <span>{name}</span>
        </a>
      ))}
    </nav>
  );
}

/** Follows the question whether Redlock is safe. */
export function Sources(): JSX.Element {
  return (
    <>
      In 2016 <a href={ARTICLE_URL}>Martin Kleppmann argued</a> that it can fail, and its author{" "}
      <a href={REPLY_URL}>antirez replied</a>.
    </>
  );
}

interface SwitchProps {
  readonly step: TourStep;
  readonly isFixed: boolean;
  readonly onChange: (isFixed: boolean) => void;
}

export function FixSwitch({ step, isFixed, onChange }: SwitchProps): JSX.Element {
  return (
    <label class="tour-fix">
      <input
        type="checkbox"
        role="switch"
        checked={isFixed}
        onChange={({ currentTarget }) => onChange(currentTarget.checked)}
      />
      <span>
        <strong>
          The fix: {step.fix.toLowerCase()} ({isFixed ? "on" : "off"})
        </strong>
        <span class="muted">{isFixed ? step.fixed : step.mitigation}</span>
      </span>
    </label>
  );
}

/** The set-up, and what each author says about one case. */
export function Viewpoints({ step }: { readonly step: TourStep }): JSX.Element {
  return (
    <>
      <h3>The set-up</h3>
      <p>
        Clients W1 and W2 take a lock, then write to "orders". A client holds the lock once a majority of the
        Redis nodes A to E store its key, and until the key expires.
      </p>
      <h3>Kleppmann's claim</h3>
      <p>{step.argument}</p>
      <h3>antirez's answer</h3>
      <p>{step.answer}</p>
      <Glossary />
    </>
  );
}

const TERMS = [
  ["W1, W2", "Two clients, or workers, that want the same lock."],
  ["A to E", "Independent Redis nodes. A node votes for a client by storing its key."],
  ["Quorum", "The votes that a lock needs: three of five here."],
  ["TTL", "The time until a key expires: one second here."],
  ["Lease", "The time during which a client may assume that it holds the lock."],
  ["Working", "The critical section: the work that the lock is meant to protect."],
  ["Resource", "The storage that the clients write to."],
  ["Stale write", "A write from an earlier holder that lands after a later holder's."],
  [
    "Fencing token",
    "A number that grows with each grant. The resource rejects a token older than one it has seen. Redlock makes none, so these runs use a separate counter.",
  ],
] as const;

function Glossary(): JSX.Element {
  return (
    <details>
      <summary>New to the terms?</summary>
      <dl>
        {TERMS.map(([term, meaning]) => (
          <div key={term}>
            <dt>{term}</dt>
            <dd>{meaning}</dd>
          </div>
        ))}
      </dl>
    </details>
  );
}

export function Arguments(): JSX.Element {
  return (
    <section class="tour-debate">
      <h2>The two arguments, in our words</h2>
      <div class="tour-sides">
        <div>
          <h3>Kleppmann's argument</h3>
          <p>
            Ask what a failed lock costs. If it only repeats some work, the lock is for <b>efficiency</b>, and
            one Redis server is enough. If it corrupts data, the lock is for <b>correctness</b>, and the
            resource must reject late writers by a fencing token, a number that grows with each grant. Redlock
            makes no such tokens, and it relies on timing. So it is too heavy for the first purpose and too
            weak for the second: there, use a consensus system such as ZooKeeper, or at least a transactional
            database, and fence every access.
          </p>
        </div>
        <div>
          <h3>antirez's argument</h3>
          <p>
            You need a distributed lock most when the resource has no control of its own, and many such
            resources <b>cannot check a token</b>. A resource that checks tokens could issue them too, and a
            unique value would do as well: store the lock's random value in it before you read, and write only
            if that value is still there. As for timing, Redlock needs only clocks that run at about the same
            rate, and it checks how long an acquire took. He concedes that Redis should use a monotonic clock.
          </p>
        </div>
      </div>
    </section>
  );
}
