/** The pairs of boundaries.test.ts on real servers, with a margin for their timing. */
import { describe, expect, test } from "vitest";
import { BOUNDARIES, UNGUARDED } from "./boundaries.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const TTL_MS = 2_000;
/** A tenth of the lease. */
const MARGIN_MS = 200;
const ROUNDS = [1, 2, 3, 4, 5];

describe.each(Object.entries(BOUNDARIES))("%s", (_name, faultsOf) => {
  const verdictAt = (harmMs: number) =>
    verdictOf({ ...UNGUARDED, ttlMs: TTL_MS, backend: "local" }, faultsOf({ ttlMs: TTL_MS, harmMs }));

  test.each(ROUNDS)("a safe dose passes (%d)", async () => {
    expect(await verdictAt(-MARGIN_MS)).toHoldMutualExclusion();
  });

  test.each(ROUNDS)("a harmful dose never passes (%d)", async () => {
    expect((await verdictAt(MARGIN_MS)).outcome).toMatch(/^(violated|inconclusive)$/);
  });
});
