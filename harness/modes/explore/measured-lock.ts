/** Measures a user's lock before a search, and says what was learned. */
import { acceptedNodeCounts, servesSeveralResources } from "./schedules/accepted-workloads.ts";
import { NODES_MAX } from "./schedules/generate-schedule.ts";
import { measureLock, needsMeasuring } from "../../runner/measure-lock.ts";
import type { ExploreParameters } from "./output/explore-report.ts";
import type { SearchPlace } from "./searcher.ts";

/** Adds the numbers of nodes and resources, and the lease length, that the schedules must have. */
export async function withMeasuredLock(
  question: ExploreParameters,
  { backend, signal, listener: { say } }: SearchPlace,
): Promise<ExploreParameters> {
  const { strategy, nodeCount } = question;
  if (!needsMeasuring(strategy)) return question;
  const {
    sentence,
    isFixed: _,
    ...measured
  } = await measureLock({ backend, strategy, nodeCount, signal, concurrency: 2 });
  say(sentence);
  const hasSeveral =
    backend.isDeterministic &&
    (await servesSeveralResources({ ...question, ...measured }, { backend, signal }));
  if (backend.isDeterministic && !hasSeveral)
    say("One process could not lock two names separately, so the schedules use one name.");
  const known = { ...question, ...measured, ...(hasSeveral && { severalResources: true as const }) };
  if (known.nodeCount !== undefined) return known;
  const nodeCounts = await acceptedNodeCounts(known, { backend, signal });
  if (nodeCounts.length < NODES_MAX)
    say(`Numbers of nodes in the schedules: ${nodeCounts.join(", ")}. Choose another with --nodes.`);
  return { ...known, nodeCounts };
}
