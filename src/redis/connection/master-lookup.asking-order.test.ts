import { expect, test } from "vitest";
import type { HostAndPort } from "../address/endpoint.ts";
import { AskingOrder } from "./master-lookup.ts";

const server = (port: number): HostAndPort => ({ host: "10.0.0.1", port });

/** The server that answers each lookup, if some are unreachable. */
function answering(servers: readonly HostAndPort[], unreachable: readonly number[], times: number) {
  const order = new AskingOrder();
  return Array.from({ length: times }, () => {
    const asked = order.next(servers);
    expect(asked.map(({ port }) => port).sort()).toEqual([1, 2, 3, 4]);
    const at = asked.findIndex(({ port }) => !unreachable.includes(port));
    order.latest = asked[at];
    return { port: asked[at]?.port, unreachableCount: at };
  });
}

test("each server is asked first in rotation, because several may be partitioned together", () => {
  const found = answering([1, 2, 3, 4].map(server), [], 5);
  expect(found.map(({ port }) => port)).toEqual([1, 2, 3, 4, 1]);
});

test("after an unreachable server, asks the one that answered last", () => {
  const found = answering([1, 2, 3, 4].map(server), [2, 3], 4);
  expect(found.map(({ port }) => port)).toEqual([1, 1, 1, 4]);
  expect(found.map(({ unreachableCount }) => unreachableCount)).toEqual([0, 1, 1, 0]);
});

test("asks a server once even if it is both listed and discovered", () => {
  expect(answering([1, 1, 2, 3, 4].map(server), [], 3)).toHaveLength(3);
});
