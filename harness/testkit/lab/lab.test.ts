import { describe, expect, test } from "vitest";
import type { Backend, RunContext, CompletedRun } from "../../execution/backends/backend.ts";
import { createSimulatedBackend } from "../../execution/simulation/engine/simulated-run.ts";
import { crashNode, pause } from "./fault-functions.ts";
import { TestLab } from "./lab.ts";

const simulated = createSimulatedBackend();
const labOn = (backend: Backend) => new TestLab({ options: {}, backend, title: "a test" });

/** A backend whose runs go on until they are ended. */
function endlessBackend() {
  const ended: string[] = [];
  const begun: string[] = [];
  const play = (_plan: unknown, { signal }: RunContext) =>
    new Promise<CompletedRun>((_resolve, reject) => {
      begun.push("run");
      signal.addEventListener("abort", () => {
        ended.push("run");
        reject(new Error("stopped half way"));
      });
    });
  return { begun, ended, backend: { ...simulated, name: "endless", play } };
}

describe("TestLab", () => {
  test("runs the injected faults once and checks the history", async () => {
    const lab = labOn(simulated);
    lab.inject(crashNode("A"), { kind: "flush-scripts", node: "B" });

    const run = await lab.verdict();

    expect(run).toMatchObject({ title: "a test", backend: "simulated", seed: "1", outcome: "matched" });
    expect(run.events.filter(({ kind }) => kind === "fault-applied")).toHaveLength(2);
    expect(await lab.verdict()).toBe(run);
  });

  test("refuses new faults after its verdict", async () => {
    const lab = labOn(simulated);
    const verdict = lab.verdict();

    expect(() => lab.inject(crashNode("A"))).toThrow("already run");
    await verdict;
  });

  test("a refused fault does not affect the others", async () => {
    const lab = labOn(simulated);
    lab.inject(crashNode("A"));

    expect(() => lab.inject(crashNode("B"), crashNode("Z"))).toThrow("names node Z");
    expect((await lab.verdict()).plan?.faults.map(({ id }) => id)).toEqual(["crash-node"]);
  });

  test("refuses at once a fault that its backend does not support", () => {
    const lab = labOn({
      ...simulated,
      name: "calm",
      whyNot: ({ faults }) => (faults.length > 0 ? "it breaks nothing." : undefined),
    });

    expect(() => lab.inject(pause("W1", { forMs: 1 }))).toThrow(/calm backend cannot.*it breaks nothing/);
    expect(() => lab.inject({ kind: "crash-node", node: "A" })).toThrow('faults({ backend: "calm" })');
  });

  test("a lock that only real workers can run is not simulated", () => {
    const declare = () => new TestLab({ options: { strategy: "exec" }, backend: simulated, title: "a test" });

    expect(declare).toThrow(/^exec cannot be simulated.+`backend: "local"`/);
  });

  test("closing during a run ends the run and waits for it", async () => {
    const { backend, begun, ended } = endlessBackend();
    const lab = labOn(backend);
    const verdict = lab.verdict();
    const rejection = expect(verdict).rejects.toThrow(/test ended before.*lab\.verdict\(\).*timeout/);
    await expect.poll(() => begun).toHaveLength(1);

    await lab.close();

    expect(ended).toEqual(["run"]);
    await rejection;
  });

  test("closing before a run starts nothing", async () => {
    const { backend, ended } = endlessBackend();
    const lab = labOn(backend);

    await lab.close();

    await expect(lab.verdict()).rejects.toThrow("The test ended");
    expect(ended).toEqual([]);
  });

  test("tracks whether the result of its faults was read", async () => {
    const lab = labOn(simulated);
    expect(lab.hasUnrunFaults).toBe(false);

    lab.inject(crashNode("A"));
    expect(lab.hasUnrunFaults).toBe(true);

    await lab.verdict();
    expect(lab.hasUnrunFaults).toBe(false);
  });
});
