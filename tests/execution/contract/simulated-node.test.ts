/**
 * The simulated node answers as real Redis does: the same random sequences go to both, while both clocks are stopped and
 * only a move lets time pass, and every answer is compared. `npm run contract` runs many more of them.
 */
import { fc } from "@fast-check/vitest";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needsLinux } from "../../platform.ts";
import { type ContractRig, openContractRig } from "./contract-rig.ts";
import type { ContractStep } from "./contract-step.ts";
import { type Contract, openContract } from "./contract.ts";
import { findDifference } from "./find-difference.ts";
import { FrozenServer } from "./frozen-server.ts";
import { isExactOnTheEdge } from "./off-the-edge.ts";
import { restartedSide } from "./real-side.ts";
import { simulatedSide } from "./simulated-side.ts";
import { IS_SAMPLED } from "../../sample.ts";

/** On Redis 7, and on other servers. */
const SEQUENCES = { exact: 600, other: 150 };
const RESTART_SEQUENCES = { exact: 60, other: 12 };
const PARTS = [
  { name: "a sample", share: 0.1, tags: [] },
  { name: "more sequences", share: IS_SAMPLED ? 0.3 : 0.9, tags: ["extended"] },
];

const number = (value: number) => ({ kind: "number", value });

let rig: ContractRig;
let contract: Contract;
const countOf = ({ exact, other }: { readonly exact: number; readonly other: number }): number =>
  isExactOnTheEdge(rig.redisVersion) ? exact : other;
beforeAll(async () => {
  rig = await openContractRig();
  contract = await openContract(rig, simulatedSide);
});
afterAll(async () => {
  await contract.close();
  await rig.close();
});

describe("the simulated node and real Redis", needsLinux("the clock shim"), () => {
  for (const { name, share, tags } of PARTS) {
    test(`give the same replies to the same commands at the same times (${name})`, { tags }, () =>
      fc.assert(contract.commands, { numRuns: Math.round(share * countOf(SEQUENCES)) }),
    );

    test(`keep the same data across kills and power losses (${name})`, { tags }, () =>
      fc.assert(contract.restarts, { numRuns: Math.round(share * countOf(RESTART_SEQUENCES)) }),
    );
  }

  test("sync pending writes before a key that expires at the same second boundary", async () => {
    // If that second's writes are lost, their order is lost too.
    if (!isExactOnTheEdge(rig.redisVersion)) return;
    const steps: readonly ContractStep[] = [
      { kind: "write", resource: "r1", value: "v1" },
      { kind: "write", resource: "r2", value: "v1", ttlMs: 999 },
      { kind: "pass", durationMs: 2_000 },
      { kind: "flush-all" },
      { kind: "restart", cause: "power-loss", whileDown: [] },
    ];
    const real = restartedSide(rig.places.restarted, "aof-everysec");
    const { difference } = await findDifference({ simulated: simulatedSide("aof-everysec"), real }, steps);
    expect(difference).toBeUndefined();
  });

  test("lose unread keys that expired between a clock step and the step back", async () => {
    const steps: readonly ContractStep[] = [
      { kind: "write", resource: "r1", value: "v1", ttlMs: 10 },
      { kind: "write", resource: "r2", value: "v1", ttlMs: 10_000 },
      { kind: "jump-clock", byMs: 1_000 },
      { kind: "jump-clock", byMs: -1_000 },
    ];
    const expected = [{ resource: "r2", value: "v1", expiresInMs: 10_000 }];
    expect((await simulatedSide("none").run(steps)).at(-1)).toEqual({ kind: "keys", keys: expected });

    // Not the contract's real side, which reads the keys after every move.
    const server = await FrozenServer.start(rig.places.restarted, { persistence: "none", name: "unasked" });
    try {
      await server.ask([
        ["SET", "r1", "v1", "PX", "10"],
        ["SET", "r2", "v1", "PX", "10000"],
      ]);
      server.clock.jump(1_000);
      await expect.poll(() => server.ask([["DBSIZE"]])).toEqual([number(1)]);
      server.clock.jump(-1_000);
      await server.settleClock();
      const values = await server.ask(["r1", "r2"].map((resource) => ["PTTL", resource]));
      expect(values).toEqual([number(-2), number(10_000)]);
    } finally {
      await server.stop();
    }
  });
});
