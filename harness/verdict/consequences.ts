/**
 * Decides which findings may only follow from another one. For example, a lock forgets an `await`, and so deletes its
 * key at once. The lab then cannot measure its lease, and takes its fixed TTL for a wrong expiry. A fix for that would
 * be wrong advice. But it can also be a second bug, so every output still shows it, as a possible consequence.
 */
import { SEVERITIES, type Severity } from "../model/severity.ts";
import { leadsTo } from "./causes/cause.ts";
import type { Remedy } from "./causes/remedies/remedy.ts";

/** For the code of each possible consequence, the code of the finding that may have caused it. */
export type Consequences = Readonly<Record<string, string>>;

interface Ranked {
  readonly code: string;
  readonly severity: Severity;
  readonly isProven: boolean;
  readonly fix: string;
  /** Only liveness was violated. */
  readonly isLate: boolean;
}

export function consequencesAmong(findings: readonly Ranked[]): Consequences {
  const consequences: Record<string, string> = {};
  for (const finding of findings) {
    const origin = findings.find((other) => mayCause(other, finding));
    if (origin !== undefined) consequences[finding.code] = origin.code;
  }
  return consequences;
}

function mayCause(origin: Ranked, finding: Ranked): boolean {
  if (!origin.isProven || origin.code === finding.code || rankOf(origin) > rankOf(finding)) return false;
  const isOnlySymptom = !finding.isProven && finding.fix === "";
  return isOnlySymptom || leadsTo(origin.code, finding.code);
}

/** Lower is worse: bugs come first, and among them safety before liveness. */
export function rankOf({ severity, isLate }: Pick<Ranked, "severity" | "isLate">): number {
  return 2 * SEVERITIES.indexOf(severity) + (isLate ? 1 : 0);
}

/** A possible consequence names its origin, and has no fix of its own. */
export function markedIfConsequence<Item extends Pick<Ranked, "code" | "fix"> & Pick<Remedy, "fixCode">>(
  finding: Item,
  consequences: Consequences = {},
): Item & { readonly mayFollowFrom?: string } {
  const mayFollowFrom = consequences[finding.code];
  if (mayFollowFrom === undefined) return finding;
  return { ...finding, fix: "", ...(finding.fixCode && { fixCode: [] }), mayFollowFrom };
}
