/** Gives each link of a worker its restart guard, and lets them see each other's clocks and guards. */
import { Future, type GuardTerms, type GuardVerdict, survey } from "../../../../../src/internal.ts";
import type { Link } from "../network/link.ts";
import { LinkGuard, type LinkGuardParts } from "./link-guard.ts";

interface GuardedWorker extends Omit<LinkGuardParts, "node" | "survey"> {
  readonly nodeTimeoutMs: number;
  /** The client has connected before the run. */
  readonly isWarm: boolean;
}

export function guardLinks(links: readonly Link[], worker: GuardedWorker): void {
  const { clock, nodeTimeoutMs, isWarm } = worker;
  const askAll = (terms: GuardTerms): Future<GuardVerdict> => {
    const grace = new Future<void>();
    clock.at(clock.nowMs() + nodeTimeoutMs, () => grace.resolve());
    const readings = guards.map((guard) => guard.readGuard());
    return survey(readings, terms, grace);
  };
  const guards: readonly LinkGuard[] = links.map(
    ({ node }) => new LinkGuard({ ...worker, node, survey: askAll }),
  );
  const clocks = new Set(guards.map(({ gate }) => gate.clock.own));
  for (const { gate } of guards) gate.clock.all = clocks;
  guards.forEach((guard, place) => links[place]?.guardBy(guard, { isWarm }));
}
