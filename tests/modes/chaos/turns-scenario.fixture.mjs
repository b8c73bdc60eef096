// W1 works for a fraction of the TTL, and W2 waits for its turn.
import { after, at, defineScenario, planWorker } from "redlock-lab";

const granted = (worker) => ({ kind: "acquire-granted", worker });
const resource = "invoices";

export const scenario = defineScenario({
  id: "turns",
  title: "Two workers take turns",
  summary: "W2 acquires after W1.",
  settings: { ttlMs: 3000 },
  story: (settings) => ({
    workers: [
      planWorker("W1", settings, { resource, startWhen: at(0), workMs: 300 }),
      planWorker("W2", settings, { resource, startWhen: after(granted("W1")), waitMs: 4500 }),
    ],
    faults: [],
    staging: [{ kind: "order", earlier: granted("W1"), later: granted("W2") }],
    demands: { contention: true, events: [] },
    limitMs: 30_000,
  }),
  variants: [{ name: "plain", summary: "No fault.", expect: {} }],
});
