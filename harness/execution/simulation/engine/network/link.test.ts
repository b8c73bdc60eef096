import { describe, expect, test } from "vitest";
import type { LinkFault } from "../../../../model/faults/fault.ts";
import { acquireOf, type RigOptions, virtualRig } from "../virtual-rig.fixture.ts";

const ENDS = { workers: ["W1"], nodes: ["A"] } as const;
const RESET: LinkFault = { kind: "reset-link", ...ENDS };
const REFUSE: LinkFault = { kind: "cut-link", ...ENDS, how: "refuse" };
const DELETE_V1 = { kind: "delete", resource: "orders", value: "v1" } as const;

function linked(options?: RigOptions) {
  const rig = virtualRig(options);
  const { link, process } = rig.worker("W1");
  const send = (command: Parameters<typeof rig.send>[1], name?: string): void =>
    rig.send(link, command, name);
  const sends = (count: number): void => {
    for (let number = 1; number <= count; number += 1) send(acquireOf(`v${number}`), String(number));
  };
  const kinds = (): readonly string[] => rig.answers.map(({ reply }) => reply.kind);
  return { ...rig, link, process, send, sends, kinds };
}

describe("Link", () => {
  test("a command and its reply take about 2 ms each", () => {
    const { send, answers, events, runUntil } = linked();
    send(acquireOf("v1"));
    runUntil(100);

    const [setAtMs] = (events[0] ?? "").split(" ");
    expect(Number(setAtMs)).toBeGreaterThanOrEqual(1.5);
    expect(Number(setAtMs)).toBeLessThanOrEqual(2.5);
    expect(answers).toMatchObject([{ reply: { kind: "granted" } }]);
    expect(answers[0]?.atMs).toBeGreaterThanOrEqual(3);
    expect(answers[0]?.atMs).toBeLessThanOrEqual(5);
  });

  test("a connection delivers messages in order, whatever their delays", () => {
    const { link, sends, answers, runUntil } = linked();
    link.apply("slow", { kind: "slow-link", ...ENDS, direction: "request", latencyMs: 50, jitterMs: 50 });
    link.apply("slow-2", { kind: "slow-link", ...ENDS, direction: "reply", latencyMs: 50, jitterMs: 50 });
    sends(30);
    runUntil(1000);

    expect(answers.map(({ name }) => name)).toEqual(Array.from({ length: 30 }, (_, index) => `${index + 1}`));
  });

  test("a refusing link closes and refuses connections until it is healed", () => {
    const { link, send, kinds, runUntil, at } = linked();
    link.apply("cut", REFUSE);
    at(200, () => send(acquireOf("v1")));
    runUntil(300);
    expect(link.isConnected).toBe(false);
    expect(kinds()).toEqual(["unknown"]);

    link.heal("cut", REFUSE);
    runUntil(500);
    expect(link.isConnected).toBe(true);
  });

  test("a link cut by two faults stays cut until both are healed", () => {
    const { link, runUntil } = linked();
    link.apply("one", REFUSE);
    link.apply("two", REFUSE);
    link.heal("one", REFUSE);
    runUntil(500);
    expect(link.isConnected).toBe(false);

    link.heal("two", REFUSE);
    runUntil(1000);
    expect(link.isConnected).toBe(true);
  });

  test.each([
    ["request", 0],
    ["reply", 1],
    ["both", 0],
  ] as const)("a command is never answered if the %s is lost", (direction, keyCount) => {
    const { link, send, answers, events, runUntil } = linked();
    link.apply("cut", { kind: "cut-link", ...ENDS, how: "lose", direction });
    send(acquireOf("v1"));
    runUntil(1000);

    expect(answers).toEqual([]);
    expect(events).toHaveLength(keyCount);
  });

  test("healing a lossy link closes the connection, because half a command may be lost", () => {
    const { link, send, kinds, runUntil } = linked();
    const cut: LinkFault = { kind: "cut-link", ...ENDS, how: "lose" };
    link.apply("cut", cut);
    send(acquireOf("v1"));
    runUntil(100);
    link.heal("cut", cut);
    runUntil(200);

    expect(kinds()).toEqual(["unknown"]);
    expect(link.isConnected).toBe(true);
  });

  test("a slow link delays one direction by its latency until it is healed", () => {
    const { link, send, answers, runUntil } = linked();
    const slow: LinkFault = { kind: "slow-link", ...ENDS, direction: "reply", latencyMs: 30 };
    link.apply("slow", slow);
    send(acquireOf("v1"), "slowly");
    runUntil(100);
    link.heal("slow", slow);
    send(acquireOf("v2"), "quickly");
    runUntil(200);

    const [slowly, quickly] = answers.map(({ atMs }) => atMs);
    expect(slowly).toBeGreaterThanOrEqual(33);
    expect(slowly).toBeLessThanOrEqual(35);
    expect(quickly).toBeLessThanOrEqual(105);
  });

  test("healing a slow link delivers only its own pending messages at once", () => {
    const { worker, send, answers, at, runUntil } = virtualRig();
    const links = ["W1", "W2"].map((id) => worker(id).link);
    const slow = (direction: "request" | "reply"): LinkFault => ({
      kind: "slow-link",
      ...ENDS,
      direction,
      latencyMs: 500,
    });
    for (const [index, link] of links.entries()) {
      link.apply("slow", slow("request"));
      link.apply("slow-too", slow("reply"));
      send(link, { kind: "increment", resource: `${index}` }, `W${index + 1}`);
    }
    at(100, () => links[0]?.heal("slow", slow("request")));
    runUntil(2_000);

    const [first, second] = answers;
    // The request of W1 came at once; its answer, which left then, was as slow as before.
    expect(first?.name).toBe("W1");
    expect(first?.atMs).toBeGreaterThan(600);
    expect(first?.atMs).toBeLessThan(610);
    expect(second?.atMs).toBeGreaterThan(1_000);
  });

  test.each(["request", "reply"] as const)("a link can drop a fraction of the %s", (direction) => {
    const { link, send, answers, node, runUntil } = linked();
    const lossy: LinkFault = { kind: "lossy-link", ...ENDS, direction, share: 0.3 };
    link.apply("lossy", lossy);
    for (let index = 0; index < 1000; index += 1) send({ kind: "increment", resource: "orders" });
    runUntil(100);

    expect(answers.length).toBeGreaterThan(600);
    expect(answers.length).toBeLessThan(800);
    const run = node.server.execute({ kind: "increment", resource: "orders" });
    expect(run).toEqual({ kind: "counted", count: (direction === "request" ? answers.length : 1000) + 1 });

    link.heal("lossy", lossy);
    send({ kind: "increment", resource: "orders" });
    runUntil(200);
    expect(answers.at(-1)?.atMs).toBeGreaterThan(100);
  });

  test("a loss fraction of 1 drops everything", () => {
    const { link, sends, answers, runUntil } = linked();
    link.apply("lossy", { kind: "lossy-link", ...ENDS, direction: "request", share: 1 });
    sends(100);
    runUntil(1000);

    expect(answers).toEqual([]);
  });
});

describe("Link: a reset", () => {
  test("fails pending calls at once, while sent commands still run on the node", () => {
    const { link, send, answers, events, runUntil } = linked();
    send(acquireOf("v1"));
    link.apply("reset", RESET);
    runUntil(10);

    expect(answers).toMatchObject([{ atMs: 0, reply: { kind: "unknown", mayHaveRun: true } }]);
    expect(events).toMatchObject([expect.stringMatching(/key-set A orders v1/)]);
  });

  test("is followed by a new connection, without any healing", () => {
    const { link, send, kinds, runUntil } = linked();
    link.apply("reset", RESET);
    expect(link.isConnected).toBe(false);
    runUntil(50);
    send(acquireOf("v1"));
    runUntil(100);

    expect(kinds()).toEqual(["granted"]);
  });

  test("the old and the new connection are not ordered", () => {
    const { link, send, at, events, runUntil } = linked();
    const slow: LinkFault = { kind: "slow-link", ...ENDS, direction: "request", latencyMs: 100 };
    link.apply("slow", slow);
    send(acquireOf("v1"));
    link.apply("reset", RESET);
    link.heal("slow", slow);
    at(60, () => send(DELETE_V1));
    runUntil(200);

    expect(events.map((event) => event.replace(/^\S+ /, ""))).toEqual(["key-set A orders v1 command W1"]);
  });

  test("a paused worker notices it on resuming", () => {
    const { link, process, send, answers, at, runUntil } = linked();
    send(acquireOf("v1"));
    process.pause();
    link.apply("reset", RESET);
    at(300, () => process.resume());
    runUntil(400);

    expect(answers).toMatchObject([{ atMs: 300, reply: { kind: "unknown", mayHaveRun: true } }]);
  });
});

describe("Link: a node that dies", () => {
  test("leaves pending results unknown, and is reachable after a restart", () => {
    const { node, link, send, kinds, at, runUntil } = linked();
    send(acquireOf("v1"));
    at(1, () => node.goDown("killed"));
    at(200, () => node.server.comeUp());
    runUntil(150);
    expect(kinds()).toEqual(["unknown"]);
    expect(link.isConnected).toBe(false);

    runUntil(400);
    expect(link.isConnected).toBe(true);
  });

  test("is noticed as soon as its last replies are no longer delayed", () => {
    const { node, link, send, kinds, at, runUntil } = linked();
    const slow: LinkFault = { kind: "slow-link", ...ENDS, direction: "reply", latencyMs: 1000 };
    link.apply("slow", slow);
    send(acquireOf("v1"));
    at(10, () => node.goDown("killed"));
    at(100, () => link.heal("slow", slow));
    runUntil(150);
    expect(kinds()).toEqual(["granted"]);
    expect(link.isConnected).toBe(false);
  });

  test("ignores commands sent before its restart", () => {
    const { node, link, send, events, at, runUntil } = linked();
    link.apply("slow", { kind: "slow-link", ...ENDS, direction: "request", latencyMs: 100 });
    send(acquireOf("v1"));
    at(1, () => node.goDown("killed"));
    at(2, () => node.server.comeUp());
    runUntil(300);

    expect(events.some((event) => event.includes("key-set"))).toBe(false);
  });

  test("a delete waits for an unreachable node, and an acquire does not", () => {
    const { link, node, send, answers, runUntil } = linked();
    node.server.execute(acquireOf("v1"));
    link.apply("cut", REFUSE);
    runUntil(50);
    send(DELETE_V1);
    send(acquireOf("v2"));
    runUntil(300);
    expect(answers).toMatchObject([{ name: "acquire", reply: { kind: "unknown", mayHaveRun: false } }]);

    link.heal("cut", REFUSE);
    runUntil(600);
    expect(answers.slice(1)).toMatchObject([{ name: "delete", reply: { kind: "granted" } }]);
  });

  test.each([
    [true, "granted", 0],
    [false, "unknown", 1],
  ] as const)(
    "if old connections may be killed (%s) the answer is %s, and %i of their commands arrive",
    (endsConnections, answer, keyCount) => {
      const { link, node, send, answers, runUntil } = linked({ endsConnections });
      const slow: LinkFault = { kind: "slow-link", ...ENDS, direction: "request", latencyMs: 500 };
      link.apply("slow", slow);
      send(acquireOf("v1"));
      runUntil(50);
      link.apply("reset", RESET);
      link.heal("slow", slow);
      runUntil(150);
      send({ kind: "end-connection", resource: "orders", value: "v1" });
      runUntil(1000);

      expect(answers.at(-1)).toMatchObject({ name: "end-connection", reply: { kind: answer } });
      expect(node.server.findKeys().length).toBe(keyCount);
    },
  );

  test.each([
    ["from before a server restart", true, "v1"],
    ["with an unknown id", false, "v2"],
  ])("a connection %s is not killed", (_which, restarts, value) => {
    const { link, node, send, answers, runUntil } = linked();
    link.apply("cut", { kind: "cut-link", ...ENDS, how: "lose" });
    send(acquireOf("v1"));
    runUntil(50);
    if (restarts) {
      node.goDown("killed");
      node.comeUp();
    } else {
      link.apply("reset", RESET);
    }
    runUntil(300);
    send({ kind: "end-connection", resource: "orders", value });
    runUntil(600);

    expect(answers.at(-1)).toMatchObject({ name: "end-connection", reply: { kind: "unknown" } });
  });
});
