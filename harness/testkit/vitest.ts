/** `redlock-lab/vitest`: the `useLab` fixture, fault functions and matchers. See docs/guides/testing-your-lock.md. */
import { expect } from "vitest";
import { LAB_MATCHERS, type LabMatchers } from "./vitest/matchers.ts";

expect.extend(LAB_MATCHERS);

declare module "vitest" {
  // Vitest's versions differ in the type parameters. All of them have defaults, so a declaration without any fits each.
  // oxlint-disable-next-line typescript/no-empty-object-type
  interface Matchers extends LabMatchers {}
}

export type { CheckerName } from "../model/checker-name.ts";
export type { RunResult } from "../verdict/run-result.ts";
export { after, applied, at, granted, healed } from "../model/plan/builders.ts";
export {
  backUpNode,
  configureNode,
  crashNode,
  crashWorker,
  cutLink,
  deleteKey,
  errors,
  evictKey,
  exchangeNode,
  failBack,
  failOver,
  flushNode,
  flushScripts,
  holdReplication,
  holdSync,
  jumpClock,
  jumpWorkerClock,
  losePower,
  lossyLink,
  pause,
  resetLink,
  rewindCounter,
  skewClock,
  skewWorkerClock,
  slowLink,
  slowResource,
  stallNode,
  suspend,
} from "./lab/fault-functions.ts";
export type { Injection, Moment, Some } from "./lab/fault-functions.ts";
export type { Lab } from "./lab/lab.ts";
export type { LabOptions, Workload } from "./lab/plan-lab.ts";
export type { LabMatchers } from "./vitest/matchers.ts";
export { toxic, type ToxicInjection, type ToxicOptions } from "./cluster/toxic.ts";
export type { Cluster, ProxiedServer, SectionLine, Service } from "./cluster/cluster.ts";
export { type ClusterOptions, useCluster } from "./vitest/use-cluster.ts";
export { useLab } from "./vitest/use-lab.ts";
