import { expect, test } from "vitest";
import { runViewOf } from "../../harness/report/html/run-view.ts";
import { runLab } from "../../harness/runner/run-lab.ts";
import { createSimulatedBackend } from "../../harness/execution/simulation/engine/simulated-run.ts";
import { SCENARIOS } from "../../scenarios/index.ts";

test("the page of a bare DEL says who deleted whose key, and marks the command on its timeline", async () => {
  const [run] = await runLab({
    scenarios: SCENARIOS.filter(({ id }) => id === "S25"),
    named: true,
    variants: ["plain-del"],
    backend: createSimulatedBackend(),
    overrides: {},
    repeat: 1,
    concurrency: 1,
    seed: "1",
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  const { diagnoses, timeline } = runViewOf(run!);

  expect(diagnoses[0]!.cause).toContain("W1's DEL removed W2's key");
  expect(timeline!.lanes.find(({ name }) => name === "A")!.items).toContainEqual(
    expect.objectContaining({ kind: "command", label: "W1 DEL", worker: "W1" }),
  );
});
