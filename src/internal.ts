/** The one non-public module that the lab imports. It is not part of the package's API. */
export type { AcquireOutcome, AcquireRequest } from "./core/acquisition.ts";
export { survey } from "./core/configuration/guard-survey.ts";
export { commandOf, sendOf } from "./core/effects.ts";
export { Future, start } from "./core/future.ts";
export { purposeOf, type Voter } from "./core/guard/ballot.ts";
export { RECORD_TTL_MS } from "./core/guard/evictions.ts";
export { Gate } from "./core/guard/gate.ts";
export type { GuardChange } from "./core/guard/guard-admission.ts";
export { canBePlain } from "./core/guard/guard-keys.ts";
export type { ClockReading } from "./core/guard/server-clock.ts";
export { CLOSED, type ServerPort } from "./core/guard/server-port.ts";
export type { Server } from "./core/guard/server.ts";
export type { Replication } from "./core/setups/replicas/replication.ts";
export { OtherSetups } from "./core/setups/other-setups.ts";
export type { SetupPort } from "./core/setups/setup-port.ts";
export { extend, type ExtendOutcome } from "./core/extend.ts";
export { renew, type RenewalEnd } from "./core/renew.ts";
export {
  CLOCK_KEY,
  EVICTIONS_KEY,
  GUARD_KEY,
  GUARD_KEYS,
  type GuardRecord,
  QUARANTINE_KEY,
  REPLICATION_KEY,
  recordFromText,
  recordText,
  termsText,
  TOKENS_KEY,
} from "./core/guard/guard-record.ts";
export { Lease } from "./core/lease.ts";
export { acquireQueued, releaseQueued } from "./core/queue/queueing.ts";
export { type Held, release, type ReleaseOutcome } from "./core/release.ts";
export { NOT_WAITED_FOR } from "./core/votes.ts";
export { Round } from "./core/round.ts";
export { backoffMs } from "./core/timeouts.ts";
export { majorityOf, deadlineOf, type Rules } from "./core/rules.ts";
export { SuspendWatch } from "./core/suspend-watch.ts";
export { undo } from "./core/undo.ts";
export { Waiters } from "./core/queue/waiters.ts";
export { checkNodes } from "./diagnostics/findings.ts";
export { RedlockError } from "./errors.ts";
export { codeOfExtension } from "./failures.ts";
export type { ReleaseKind } from "./lock.ts";
export { type RedlockOptions, rulesFrom, assertTtl } from "./options.ts";
export {
  type AcquireCommand,
  type DeleteCommand,
  type EndConnectionCommand,
  type ExtendCommand,
  type GuardCommand,
  type GuardTerms,
  type GuardVerdict,
  type LockCommand,
  resourcesOf,
  type SentCommand,
  FOREIGN,
  GRANTED,
  HELD,
  MISSING,
  type NodeReply,
  type Vote,
} from "./ports/command.ts";
export type {
  DetachedResult,
  Effect,
  Mailbox,
  Procedure,
  ReplyRecord,
  Resumption,
  SendAll,
  Waiter,
  TokenSource,
  MonotonicClock,
} from "./ports/effect.ts";
export type { GuardReport, NodeFacts, LockNode } from "./ports/node.ts";
export { ReconnectPauses, CONNECTION_OPTIONS } from "./redis/connection/connection-policy.ts";
export { endpointFromEntry, readAddress } from "./redis/address/parse-endpoint.ts";
export {
  SCRIPT_FOREIGN,
  SCRIPT_GRANTED,
  SCRIPT_HELD,
  SCRIPT_MISMATCHED,
  SCRIPT_MISSING,
  SCRIPT_QUARANTINED,
} from "./redis/commands/scripts.ts";
export { type AdmitArguments, admitArgumentsOf } from "./redis/commands/wire.ts";
export { factsFromAnswers, replicationFrom } from "./redis/server-info.ts";
export { replyFromWire } from "./redis/commands/replies.ts";
export { Driver } from "./runtime/driver.ts";
export type { World } from "./runtime/run.ts";
export { SURVEY_LIMIT_MS } from "./runtime/survey-guards.ts";
export { validitySignal } from "./validity-signal.ts";

interface Runtime {
  readonly openClient: typeof import("./redis/connection/client.ts").openClient;
  readonly RedisNode: typeof import("./redis/redis-node.ts").RedisNode;
  readonly systemClock: typeof import("./runtime/system.ts").systemClock;
  readonly systemWorld: typeof import("./runtime/system.ts").systemWorld;
}

/** Loads the parts that need ioredis or Node.js. They are not exported statically, so that the simulator avoids them. */
export async function loadRuntime(): Promise<Runtime> {
  const { openClient } = await import("./redis/connection/client.ts");
  const { RedisNode } = await import("./redis/redis-node.ts");
  const { systemClock, systemWorld } = await import("./runtime/system.ts");
  return { openClient, RedisNode, systemClock, systemWorld };
}
export { LABEL_MAX_LENGTH } from "./core/owner-value.ts";
