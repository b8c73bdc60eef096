/** The end of the tour: the answer of `evaluate`. */
import type { JSX } from "preact";
import { ANSWERS } from "../../harness/modes/playground/tour.ts";

export function Conclusion(): JSX.Element {
  return (
    <section id="conclusion" class="tour-debate">
      <h2>So which lock should you use?</h2>
      <p>
        Textbook Redlock handles cases 6 and 7. The restart guard handles case 4. Our coordinator also handles
        cases 3 and 5. With any lock, cases 1 and 2 need a fencing token that the resource checks. The lab's
        evaluation puts Redis, PostgreSQL, etcd and ZooKeeper under the same faults, and its answer depends on
        what you protect:
      </p>
      <div class="tour-sides">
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
