/** Redis as one primary with a replica. Only a service runs on it, so the registry does not list it. */
import type { GroupKind } from "../../../../model/plan/run-plan.ts";
import type { System } from "../../system.ts";
import { REDIS } from "../system.ts";
import { groupTopology } from "./layout.ts";

export function groupSystem(kind: GroupKind): System {
  return {
    ...REDIS,
    topology: groupTopology(kind),
    serverFaults: REDIS.serverFaults.filter((fault) => fault !== "fail-back"),
    unsupportedFaults: { "fail-back": `a ${kind} topology has no such step; inject fail-over twice` },
    startLocal: async (context) => (await import("./start-group.ts")).startGroupProcesses(context),
    startDocker: async (context) => (await import("./start-group.ts")).startGroupContainers(context),
  };
}
