import type { AcquireCommand, GuardTerms } from "../../ports/command.ts";
import type { Replication, Server } from "./server.ts";
import { type GateOptions, VoteGate } from "./vote-gate.ts";

export const TTL_MS = 10_000;
export const TERMS: GuardTerms = { membership: '["A"]', longestLifetimeMs: TTL_MS, driftFactor: 0.01 };
export const ACQUIRE: AcquireCommand = {
  kind: "acquire",
  resource: "orders",
  value: "v1",
  ttlMs: TTL_MS,
  guard: TERMS,
};
export const MASTER: Replication = {
  id: "first",
  offset: 0,
  hasReplicas: false,
  isReplica: false,
  isReadOnly: false,
};

export function gateOf(changes: Partial<GateOptions> = {}): VoteGate {
  return new VoteGate({
    node: "A",
    givenAs: "server",
    wantsScripts: true,
    onContested: () => undefined,
    ...changes,
  });
}

export function guardOf(runId: string, durability = "volatile", membership = TERMS.membership): string {
  return `${runId} 1 ${membership} ${String(TTL_MS)} ${durability}`;
}

/** A plain master with a valid guard. */
export function serverOf(runId: string, changes: Partial<Server> = {}): Server {
  return {
    runId,
    identity: runId,
    keySpace: "0 ",
    guard: guardOf(runId, changes.durability),
    whyNoGuardKeys: undefined,
    durability: "volatile",
    isDeclaredDurable: false,
    replication: MASTER,
    ...changes,
  };
}
