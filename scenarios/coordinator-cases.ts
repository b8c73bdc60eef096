/**
 * Variants that run Kleppmann's cases, and S39, on our coordinator as it ships, with its restart guard on. They repeat the timelines
 * of other variants, so they are not in the catalogue. They run in `run kleppmann`, or if `--variant` names them.
 */
import { COORDINATOR } from "../harness/model/locks/libraries.ts";
import type { Scenario, Variant } from "../harness/model/plan/scenario.ts";
import { COORDINATOR_VARIANTS, KLEPPMANN_CASES } from "./kleppmann.ts";

/**
 * The variants that this scenario of the catalogue gains. If only fencing helps, the second one has tokens.
 * @param strategy the value of `--strategy`, if any.
 */
export function coordinatorVariantsOf(scenario: Scenario, strategy: string | undefined): readonly Variant[] {
  if (strategy !== undefined && strategy !== COORDINATOR.name) return [];
  const articleCase = KLEPPMANN_CASES.find((one) => one.scenario === scenario.id);
  const isLeaseLimit = articleCase?.weakness === "lease";
  const from = (base: string, changes: Partial<Variant>): readonly Variant[] =>
    scenario.variants
      .filter(({ name }) => name === base)
      .map((variant) => ({
        ...variant,
        // If `--strategy` names a variant's own strategy, the run fails on the violations that the variant expects.
        ...(strategy === undefined && { strategy: COORDINATOR.name }),
        settings: { ...variant.settings, restartGuard: true, tokenSource: "quorum" },
        expect: isLeaseLimit ? variant.expect : {},
        ...changes,
      }));
  if (scenario.id === "S39")
    return from("forgetful", {
      name: "forgetful-quorum",
      summary:
        "With our coordinator's fencing: true, C does not vote during its quarantine. Its counter then restarts above all earlier tokens.",
    });
  if (articleCase === undefined) return [];
  const plain = from(articleCase.textbookVariant, {
    name: COORDINATOR_VARIANTS.plain,
    summary: `Our coordinator ${isLeaseLimit ? "cannot stop the stale write" : "keeps one holder"}.`,
  });
  const fenced = from(articleCase.mitigatedVariant, {
    name: COORDINATOR_VARIANTS.fenced,
    summary:
      "Our coordinator draws fencing tokens from its own nodes, so the resource rejects the stale write.",
  });
  return isLeaseLimit ? [...plain, ...fenced] : plain;
}
