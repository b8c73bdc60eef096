// Timelines for adapter tests. Events drive them, so they do not depend on the machine's speed.
import { after, at, defineScenario, planWorker } from "redlock-lab";

const on = (worker, kind) => after({ worker, kind });
const stopHolder = (when) => ({ id: "stop", when, fault: { kind: "crash-worker", worker: "W1" } });
const flush = (node, when) => ({
  id: `flush-${node.toLowerCase()}`,
  when,
  fault: { kind: "flush-node", node },
});
const HOLDER = { waitMs: 10_000, workMs: 50_000 };

const TIMELINES = {
  "key-loss": ({ nodeCount }) => ({
    workers: [HOLDER, { startWhen: on("W1", "acquire-granted"), waitMs: 20_000, workMs: 200 }],
    faults: [
      ...[..."ABCDE".slice(0, nodeCount)].map((node) => flush(node, on("W2", "acquire-invoked"))),
      stopHolder(on("W2", "release-returned")),
    ],
  }),
  renewal: () => ({
    workers: [{ ...HOLDER, ttlMs: 4500 }],
    faults: [flush("A", after({ kind: "key-raised", node: "A" })), stopHolder(on("W1", "belief-ended"))],
  }),
  paused: () => ({
    workers: [HOLDER],
    faults: [
      {
        id: "pause",
        when: on("W1", "acquire-granted"),
        fault: { kind: "pause-worker", worker: "W1", forMs: 50_000 },
      },
    ],
  }),
  brief: () => ({ workers: [{ waitMs: 0 }], faults: [], limitMs: 3000 }),
  replies: () => ({
    workers: ["definite", "indefinite", "lost"].map((resource) => ({ resource, waitMs: 0 })),
    faults: [],
  }),
};

const storyOf = (timeline) => (settings) => {
  const { workers, faults, limitMs = 60_000 } = timeline(settings);
  return {
    workers: workers.map((worker, index) =>
      planWorker(`W${index + 1}`, settings, { startWhen: at(0), ...worker }),
    ),
    faults,
    staging: [],
    demands: { contention: false, events: [] },
    limitMs,
  };
};

export default defineScenario({
  id: "T01",
  title: "Adapters",
  summary: "Timelines for adapter tests.",
  settings: { nodeCount: 3, ttlMs: 60_000, nodeTimeoutMs: 2000 },
  story: storyOf(TIMELINES["key-loss"]),
  variants: Object.entries(TIMELINES).map(([name, timeline]) => ({
    name,
    summary: name,
    story: storyOf(timeline),
    expect: {},
  })),
});
