import { expect, test } from "vitest";
import { agreedPort } from "./primary.ts";

const OLD = { epoch: 0, port: 7001 };
const NEW = { epoch: 1, port: 7002 };

test.for([
  ["all agree", [OLD, OLD, OLD], 7001],
  ["only the isolated Sentinel has missed a failover", [OLD, NEW, NEW], 7002],
  ["a majority has not heard of a failover yet", [OLD, OLD, NEW], undefined],
  ["only one of three answers", [NEW], undefined],
  ["none answers", [], undefined],
] as const)("the primary when %s", ([, views, port]) => {
  expect(agreedPort(views, 3)).toBe(port);
});
