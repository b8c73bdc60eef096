/** The verdict on a service whose node has two primaries, A1 and A2, during a planned failover. */
import { expect, test } from "vitest";
import { diagnoseRun } from "../../../verdict/findings.ts";
import { Service } from "../observations.fixture.ts";
import { evaluateChaos } from "./verdict.ts";

function resultOf(service: Service): string {
  const run = evaluateChaos(service.at("A2").record("field"));
  return [run.outcome, ...diagnoseRun(run).map(({ code, severity }) => `${code}:${severity}`)].join(" ");
}

const failingOver = (): Service => new Service().deposed("A1", [200, 5000]).at("A1");
const LOST = "matched failover:safeguard";

test("two holders on different servers are a missing safeguard, and no overwrite", () => {
  const service = failingOver().set("old", 300).work("W1", [301, 800]).release("old", 801);
  expect(resultOf(service.at("A2").turn("W2", 400))).toBe(LOST);
});

test("a leader that renews on the old primary is not blamed when its copy expires", () => {
  const service = failingOver().set("old", 100).work("W1", [101, 4000]);
  for (let atMs = 400; atMs < 4000; atMs += 300) service.renew("old", atMs);
  service.release("old", 4001).at("A2").copied("old", 200, 900);
  expect(resultOf(service.turn("W2", 1200))).toBe(LOST);
});

test("a key is lost when the old primary steps down", () => {
  const service = failingOver().set("old", 4900).work("W1", [4901, 5300]);
  expect(resultOf(service.at("A2").turn("W2", 5100))).toBe(LOST);
});

test("a holder may move to the new primary with its key", () => {
  const service = failingOver().set("old", 100).work("W1", [101, 1800]);
  service.at("A2").copied("old", 200, 900).renew("old", 900).release("old", 1801);
  expect(resultOf(service.turn("W2", 1900))).toBe("matched");
});

test("a pause is still the cause if the key expired on both servers", () => {
  const service = failingOver().set("old", 100).work("W1", [101, 1400]).pause("W1", 120, 1390);
  expect(resultOf(service.at("A2").copied("old", 200, 900).turn("W2", 1110))).toBe(
    "matched holder-paused:limit",
  );
});

test("a reentrant lock may acquire by extending the copy of a key that it has released", () => {
  const service = failingOver().set("mine", 100).work("W1", [101, 299]).release("mine", 300);
  service.at("A2").copied("mine", 200, 900).renew("mine", 500).work("W1", [501, 700]);
  expect(resultOf(service.at("A1").turn("W2", 600))).toBe(LOST);
});

test("an overwrite on one server is still a bug", () => {
  const service = failingOver().set("old", 300).work("W1", [301, 800]);
  service.by("W2").set("new", 400, []).work("W2", [401, 450]).release("new", 451);
  expect(resultOf(service)).toBe("violated overwrite:bug");
});

test("a lease that a failover lost does not cover unlocked work after its holder's next turn", () => {
  const service = failingOver().set("mine", 4900).work("W1", [4901, 5050]);
  service.at("A2").turn("W1", 5100, "mine").by("W2").set("rival", 5200).work("W2", [5201, 5400]);
  service.release("rival", 5401).work("W1", [5300, 5350]);
  expect(resultOf(service)).toBe("violated unlocked-section:bug");
});

test("it still covers a task that presents it later, although another task of its instance had a turn", () => {
  const service = failingOver().set("first", 4900).work("W1", [4901, 5050]).work("W1", [5300, 5350]);
  service.at("A2").turn("W1", 5100, "second").renew("first", 5400, true);
  expect(resultOf(service)).toBe("matched");
});
