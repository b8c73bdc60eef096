import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The slowest files in redlock-lab-results/ci/timings.tsv. */
const SLOW =
  /tests\/(execution\/(docker\/docker-backend|adapters\/examples|whole-stack\/reach|local\/\w+\.extended|contract\/simulated-node)|package\/|bench\/(soak|scorecard|track)|examples\/readme|coordinator\/(admission|close|connections|node-redis|verification|guard-acl|sentinel-pods)|cli\/(evaluate|own-servers|connecting)|e2e\/|modes\/chaos\/[\w-]+\.extended|modes\/capture\/against-simulator|repository\/lint|locks\/(lock-table|search|family|telling))/;

/** Starts slow files first, so that none runs alone at the end. In a fresh clone, Vitest knows only their sizes. */
export class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (SLOW.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).toSorted((left, right) => rank(left) - rank(right));
  }
}
