/** Decides from the searches of two versions whether the lab caught the bug that the second version fixed. */
import type { Score } from "../scorecard/results.ts";

/**
 * A limit of every lease is no finding about the library, so it counts for neither version.
 * A search that gave no verdict does not show that a finding is absent.
 *
 * @param codes the findings that would be about the bug.
 */
export function outcomeOf(
  codes: readonly string[],
  { broken, fixed }: { readonly broken: Score; readonly fixed: Score },
): "caught" | "missed" | "inconclusive" {
  const has = ({ findings }: Score, wanted: string): boolean =>
    findings.some(({ code, severity }) => code === wanted && severity !== "limit");
  if (broken.gaps.length + fixed.gaps.length > 0) return "inconclusive";
  return codes.some((code) => has(broken, code) && !has(fixed, code)) ? "caught" : "missed";
}
