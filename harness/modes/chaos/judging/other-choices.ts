/**
 * Lists the other keys that the lab could have taken for the lock.
 *
 * For example, a worker holds `job:17` and `claim:17` during each section, and uses both alike. If only one of them
 * covers all the work, the verdict depends on a guess. The user must then name the lock.
 */
import { groupBy } from "../../../model/group-by.ts";
import type { ServiceLease } from "../watching/leases.ts";
import { keysText } from "./coverage.ts";
import type { Proof } from "./sections.ts";

interface Choice {
  readonly assumedLocks: ReadonlySet<ServiceLease["kind"]>;
  /** The reason of the run, if this choice changes the verdict. */
  readonly doubt: string;
}

/** Each choice costs one more check of the whole record. */
const CHOICES_MAX = 3;

export function otherChoices({ grants }: Proof): readonly Choice[] {
  const doubtful = grants.groups.filter(({ alternatives }) => alternatives.length > 0);
  const chosen = doubtful.flatMap(({ sections }) => sections.flatMap((one) => grants.leaseOf(one) ?? []));
  // One mistake may concern many resources. So the first choice takes the best alternative of every group, and so on.
  const places = doubtful.flatMap(({ alternatives }) =>
    alternatives.map((leases, place) => ({ leases, place })),
  );
  return [...groupBy(places, ({ place }) => place).values()].slice(0, CHOICES_MAX).map((alternatives) => {
    const others = alternatives.flatMap(({ leases }) => leases);
    return {
      assumedLocks: new Set(others.map(({ kind }) => kind)),
      doubt:
        `The lab cannot tell whether the lock is ${keysText(chosen)} or ${keysText(others)}, so name it with --lock-key. ` +
        `The service holds both during its work. The run shows a violation only if the lock is ${keysText(chosen)}.`,
    };
  });
}
