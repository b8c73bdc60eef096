import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { RunClock } from "../../infra/run-clock.ts";
import { FaultInjector } from "./fault-injector.ts";

test("the lab reads what a node has sent before it steps that node's clock back", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const observer = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [[node]] = (await Promise.all([once(server, "connection"), once(observer, "connect")])) as [
    [Socket],
    unknown,
  ];
  onTestFinished(() => {
    for (const socket of [node, observer]) socket.destroy();
    server.close();
  });
  const steps: string[] = [];
  observer.on("data", () => steps.push("read"));
  const jump = () => (steps.push("jumped"), process.hrtime.bigint());
  const injector = new FaultInjector({
    clock: new RunClock(process.hrtime.bigint()),
    nodes: new Map([["A", { server: { clockControl: { jump } } }]]),
    workers: new Map(),
    record: () => undefined,
  } as never);

  node.write("a line of MONITOR");
  await injector.perform({
    kind: "apply-fault",
    fault: {
      id: "back",
      when: { kind: "at", atMs: 0 },
      fault: { kind: "jump-clock", node: "A", byMs: -300 },
    },
  });

  expect(steps).toEqual(["read", "jumped"]);
});
