/** The text below the tour: both main arguments in our words, and the answer of `evaluate`. */
import type { JSX } from "preact";
import { ANSWERS } from "../../harness/modes/playground/tour.ts";

export function Arguments(): JSX.Element {
  return (
    <section class="pg-debate">
      <h2>The two arguments, in our words</h2>
      <div class="pg-sides">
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

export function Conclusion(): JSX.Element {
  return (
    <section id="conclusion" class="pg-debate">
      <h2>So which lock should you use?</h2>
      <p>
        Redlock handles cases 6 and 7. The restart guard handles case 4. Cases 1, 2, 3 and 5 need a fencing
        token that the resource checks. The lab's evaluation puts Redis, PostgreSQL, etcd and ZooKeeper under
        the same faults, and its answer depends on what you protect:
      </p>
      <div class="pg-sides">
        {ANSWERS.map(({ situation, advice }) => (
          <div key={situation}>
            <h3>{situation}</h3>
            <p>{advice}</p>
          </div>
        ))}
      </div>
      <p>
        To compare them with your own workload and costs, run{" "}
        <code>npx --no-install redlock-lab evaluate --from --profile examples/profile.json</code>.
      </p>
    </section>
  );
}
