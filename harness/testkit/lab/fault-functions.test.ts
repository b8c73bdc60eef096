import { describe, expect, test } from "vitest";
import { facts } from "../../../src/message-facts.fixture.ts";
import { after, at, granted } from "../../model/plan/builders.ts";
import { crashNode, cutLink, type Injection, pause, planInjections } from "./fault-functions.ts";

describe("fault functions", () => {
  test("accept one worker or node, or a list", () => {
    expect(cutLink("W1", ["A", "B"]).fault).toEqual({
      kind: "cut-link",
      workers: ["W1"],
      nodes: ["A", "B"],
      how: "refuse",
    });
  });

  test.each([
    [() => pause("W1", { forMs: -1 }), /^The fault pause-worker: forMs is wrong \(.+\)\.$/],
    [() => pause("W1", { forMS: 100 } as never), facts("pause-worker", "no field", "forMS")],
    [() => crashNode("A", { forMs: 100 } as never), facts("crash-node", "no field", "forMs")],
    [() => pause("W1", { forMs: 1, when: at(-5) }), /^The fault pause-worker: when\.atMs is wrong \(.+\)\.$/],
    [
      () => pause("W1", { forMs: 1, id: "a b" }),
      /^The fault pause-worker: id is wrong \(expected letters, .+\)\.$/,
    ],
    [() => cutLink({ nodes: ["A"] } as never, "A"), facts("the workers, the nodes", "cutLink")],
    [() => cutLink("W1", "A", { direction: "reply" }), facts("cut-link", "no direction")],
  ])("refuse invalid arguments in one sentence (%#)", (make, sentence) => {
    expect(make).toThrow(sentence);
  });
});

describe("planInjections", () => {
  const plannedAs = (...injections: readonly Injection[]) =>
    planInjections([], injections).map(({ id, when }) => ({ id, when }));

  test("a worker fault triggers on that worker's grant, other faults on any grant", () => {
    expect(plannedAs(pause("W1", { forMs: 1 }), crashNode("A"), cutLink(["W1", "W2"], "A"))).toEqual([
      { id: "pause-worker", when: after(granted("W1")) },
      { id: "crash-node", when: after({ kind: "acquire-granted" }) },
      { id: "cut-link", when: after({ kind: "acquire-granted" }) },
    ]);
  });

  test("keeps explicit names and triggers", () => {
    expect(plannedAs(pause("W1", { forMs: 1, when: at(5), id: "nap" }))).toEqual([
      { id: "nap", when: at(5) },
    ]);
  });

  test("gives two faults of one kind different names", () => {
    const once = planInjections([], [crashNode("A")]);

    expect(planInjections(once, [crashNode("B"), crashNode("C")]).map(({ id }) => id)).toEqual([
      "crash-node",
      "crash-node-2",
      "crash-node-3",
    ]);
  });
});
