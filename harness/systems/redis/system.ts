/** Independent Redis masters: the system that Redlock is designed for. */
import { checkApiContract } from "./checkers/api-contract.ts";
import { checkProgress } from "./checkers/progress.ts";
import { checkRecovery } from "./checkers/recovery.ts";
import { withoutDeadlines, withoutValues } from "../../checkers/unreported.ts";
import type { Client } from "../../clients/client.ts";
import { COORDINATOR, LIBRARIES } from "../../clients/libraries.ts";
import { DEFAULT_SYSTEM } from "../../model/system-name.ts";
import type { System } from "../system.ts";
import { STRATEGIES } from "./all-strategies.ts";
import { checkDanger } from "./checkers/danger.ts";
import { checkHygiene } from "./checkers/hygiene.ts";
import { COUNTER, replicaNames } from "./services.ts";
import { ALTERNATIVES, REDLOCK } from "./strategies/alternatives.ts";

const isMutant = ({ name }: Client): boolean => name.startsWith("mutant:");

export const REDIS: System = {
  name: DEFAULT_SYSTEM,
  clients: [REDLOCK, COORDINATOR, ...ALTERNATIVES, ...LIBRARIES, ...STRATEGIES.filter(isMutant)],
  topology: {
    clientChannels: ["client"],
    peerChannels: [],
    services: [COUNTER],
    nodeServices: replicaNames,
    hasLeader: false,
  },
  serverFaults: [
    "crash-node",
    "lose-power",
    "stall-node",
    "hold-sync",
    "jump-clock",
    "skew-clock",
    "exchange-node",
    "flush-node",
    "flush-scripts",
    "delete-key",
    "evict-key",
    "fail-over",
    "fail-back",
    "hold-replication",
    "rewind-counter",
  ],
  checkers: {
    danger: withoutValues(withoutDeadlines(checkDanger)),
    hygiene: withoutValues(withoutDeadlines(checkHygiene)),
    // These two derive their bounds from key lifetimes and assume that there are no elections.
    recovery: withoutDeadlines(checkRecovery),
    progress: withoutDeadlines(checkProgress),
    "redis:api": checkApiContract,
  },
  startLocal: async (context) => (await import("./start-servers.ts")).startProcesses(context),
  startDocker: async (context) => (await import("./start-servers.ts")).startContainers(context),
  prepareClient: async (init) => (await import("./client/prepare-client.ts")).prepareRedisClient(init),
  keyReader: (init) => async (key) => (await import("./observer/node-keys.ts")).readNodeKeys(init, key),
};
