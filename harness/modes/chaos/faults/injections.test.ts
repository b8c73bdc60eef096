import { expect, test } from "vitest";
import type { Fault } from "../../../model/faults/fault.ts";
import { at } from "../../../model/plan/builders.ts";
import { Injections } from "./injections.ts";
import { leased } from "../observations.fixture.ts";
import { Pace } from "./pace.ts";

const CUT: Fault = { kind: "cut-link", how: "lose", workers: ["W1"], nodes: ["A"], forMs: 0 };
const FAILOVER: Fault = { kind: "fail-over", node: "A" };

/** The lab sends the fault at 100 ms. A node dies at 110 ms, and the injection is complete at 300 ms. */
test.each([
  ["a partition after the release", CUT, 5000, 299, false],
  ["a partition before the release", CUT, 5000, 301, true],
  ["a partition that loses the release", CUT, 5000, undefined, true],
  ["a failover just after the release", FAILOVER, 0, 109, false],
  ["a failover that is complete only after the release", FAILOVER, 0, 111, true],
])("%s", async (_, fault, forMs, releasedMs, isHit) => {
  const [lease] = leased(releasedMs === undefined ? ["W1", 50] : ["W1", 50, releasedMs]).leases;
  let nowMs = 100;
  let toldCount = 0;
  const injections: Injections = new Injections({
    nowMs: () => nowMs,
    pace: new Pace(),
    cluster: {
      inject(id) {
        if (fault === FAILOVER) injections.nodeDownMs = 110;
        nowMs = 300;
        return Promise.resolve({ id, when: at(nowMs), fault });
      },
      heal: () => Promise.resolve(),
    },
    instances: {
      openSections: () => [],
      until(limitMs, probe) {
        const value = probe?.();
        if (value === undefined) nowMs += limitMs;
        return Promise.resolve(value);
      },
    },
  });

  const kind = fault === CUT ? "partition" : "failover";
  expect(await injections.strike(kind, [fault], { lease: lease!, forMs, onHit: () => toldCount++ })).toBe(
    isHit,
  );
  expect(toldCount).toBe(Number(isHit));
  expect(injections.periods).toMatchObject([{ toMs: isHit ? 300 + forMs : 300 }]);
});

test.each([
  [true, ["pause"]],
  [false, ["pause", "errors"]],
])("if a pinned holder has released and checksPin is %s, the faults are %j", async (checksPin, kinds) => {
  const injections = new Injections({
    nowMs: () => 100,
    pace: new Pace(),
    cluster: {
      inject: (id, fault) => Promise.resolve({ id, when: at(100), fault }),
      heal: () => Promise.resolve(),
    },
    instances: { openSections: () => [], until: (_limitMs, probe) => Promise.resolve(probe?.()) },
  });
  const [lease] = leased(["W1", 50, 99]).leases;
  const strike = { lease: lease!, forMs: 3000, pinned: "W1", checksPin, onHit: () => undefined };

  expect(
    await injections.strike("errors", [{ kind: "errors", node: "A", reply: "OOM", forMs: 3000 }], strike),
  ).toBe(false);
  expect(injections.periods.map(({ kind }) => kind)).toEqual(kinds);
});
