import { expect, test } from "vitest";
import { createBackend } from "../../harness/execution/create-backend.ts";
import { cutLink } from "../../harness/testkit/vitest.ts";
import { useRenewingLocks } from "../locks/modules.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const moduleOf = useRenewingLocks();

test.each([
  ["keeps its lease", [], false],
  ["loses its lease", [cutLink("W1", "A", { forMs: 1500 })], true],
])(
  "a rival waits beside a renewing holder only after a doubt: the holder %s",
  async (_name, faults, isWaiting) => {
    const simulated = await createBackend("simulated", {});
    const waits: boolean[] = [];
    const play: typeof simulated.play = (plan, ...rest) => {
      if (plan.workers.some(({ keepsLease }) => keepsLease?.renewedMs !== undefined))
        waits.push(plan.workers.every(({ waitMs }) => waitMs > 0));
      return simulated.play(plan, ...rest);
    };
    const options = { strategy: moduleOf("none+deadline"), nodes: 1, backend: { ...simulated, play } };

    expect(await verdictOf(options, faults)).toHoldMutualExclusion();
    expect([waits[0], waits.includes(true)]).toEqual([false, isWaiting]);
  },
);
