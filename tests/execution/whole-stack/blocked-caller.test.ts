import { expect, test } from "vitest";
import { simulateAny } from "../../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { after, at, granted, planWorker } from "../../../harness/model/plan/builders.ts";
import { DEFAULT_SETTINGS, nodeNames } from "../../../harness/model/plan/lab-settings.ts";
import { scheduleOf } from "./locks.fixture.ts";

test.each([
  ["caller", ["write-skipped", "belief-ended"]],
  ["timers", ["belief-ended", "write-skipped"]],
] as const)("a pause past the deadline that resumes with %s has the order %j", (resumeWith, order) => {
  const { deployment: _deployment, ...generated } = scheduleOf("coordinator");
  const { events } = simulateAny({
    ...generated,
    nodes: nodeNames(DEFAULT_SETTINGS.nodeCount),
    settings: DEFAULT_SETTINGS,
    workers: [
      planWorker("W1", DEFAULT_SETTINGS, { startWhen: at(0), workMs: 1_100, checkBeforeWrite: true }),
    ],
    faults: [
      {
        id: "f1",
        when: after(granted("W1"), 1),
        fault: { kind: "pause-worker", worker: "W1", forMs: 1_200, resumeWith },
      },
    ],
  });

  expect(events.map(({ kind }) => kind).filter((kind) => order.some((one) => one === kind))).toEqual(order);
});
