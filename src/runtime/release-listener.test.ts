import { describe, expect, test, vi } from "vitest";
import { fakeNodes } from "../fake-node.fixture.ts";
import { ReleaseListener } from "./release-listener.ts";

/** Five nodes that publish on the test's request, and their subscribed channels. */
function publishingNodes() {
  const listeners = new Map<string, (value: string) => void>();
  const confirmations = new Map<string, (() => void) | undefined>();
  const nodes = fakeNodes().map((node) =>
    Object.assign(node, {
      listen: (resource: string, onRelease: (value: string) => void, onSubscribed?: () => void) => {
        const channel = `${node.name} ${resource}`;
        listeners.set(channel, onRelease);
        confirmations.set(channel, onSubscribed);
        return () => void listeners.delete(channel);
      },
    }),
  );
  const emit = (channels: string, value: string): void => {
    for (const channel of channels.split(", ")) listeners.get(channel)?.(value);
  };
  const confirm = (channels: string): void => {
    for (const channel of channels.split(", ")) confirmations.get(channel)?.();
  };
  return { nodes, listeners, emit, confirm };
}

function waitingFor(target: { readonly resource: string; readonly others?: readonly string[] }) {
  const publishing = publishingNodes();
  const wakeUp = new ReleaseListener(publishing.nodes, target, 3);
  const wake = vi.fn();
  wakeUp.waiter = { wake };
  return { ...publishing, wakeUp, wake };
}

describe("ReleaseListener", () => {
  test("subscribes only while there is a waiter", () => {
    const { nodes, listeners } = publishingNodes();
    const wakeUp = new ReleaseListener(nodes, { resource: "orders" }, 3);
    expect(listeners.size).toBe(0);
    wakeUp.waiter = { wake: () => undefined };
    wakeUp.waiter = undefined;
    wakeUp.waiter = { wake: () => undefined };
    expect([...listeners.keys()]).toEqual(["A orders", "B orders", "C orders", "D orders", "E orders"]);
    wakeUp.end();
    expect(listeners.size).toBe(0);
  });

  test("the waiter is woken once, by the node that completes a quorum", () => {
    const { wakeUp, wake, emit } = waitingFor({ resource: "orders" });
    emit("A orders, B orders", "v1");
    expect(wakeUp.isNotified).toBe(false);
    emit("C orders", "v1");
    expect(wakeUp.isNotified).toBe(true);
    wakeUp.isNotified = false;
    emit("D orders, E orders", "v1");
    expect(wakeUp.isNotified).toBe(false);
    expect(wake).toHaveBeenCalledTimes(1);
  });

  test("notifications of two releases, or of one node for two resources, make no quorum", () => {
    const { wakeUp, emit } = waitingFor({ resource: "a", others: ["b"] });
    emit("A a, B a", "v1");
    emit("C a", "v2");
    emit("C b, D a, D b", "v2");
    expect(wakeUp.isNotified).toBe(false);
    emit("E b", "v2");
    expect(wakeUp.isNotified).toBe(true);
  });

  test("notifications of two releases that interleave on every node complete a quorum", () => {
    const { wakeUp, emit } = waitingFor({ resource: "orders" });
    for (const node of ["A", "B", "C"]) {
      emit(`${node} orders`, "v1");
      emit(`${node} orders`, "v2");
    }
    expect(wakeUp.isNotified).toBe(true);
  });

  test("the waiter is woken once when a quorum has subscribed to all resources, and again after a reconnect", () => {
    const { wake, confirm } = waitingFor({ resource: "a", others: ["b"] });
    confirm("A a, A b, B a, B b, C a, D a");
    expect(wake).toHaveBeenCalledTimes(0);
    confirm("C b, D b, E a, E b");
    expect(wake).toHaveBeenCalledTimes(1);
    confirm("E a, E b, D a, D b, C a, C b");
    expect(wake).toHaveBeenCalledTimes(2);
  });

  test("tolerates nodes without notifications", () => {
    const wakeUp = new ReleaseListener(fakeNodes(), { resource: "orders" }, 3);
    wakeUp.waiter = { wake: () => undefined };
    wakeUp.end();
    expect(wakeUp.isNotified).toBe(false);
  });
});
