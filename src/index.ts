/** The coordinator's public surface. */
export type { IoredisClient, NodeRedisClient } from "./arguments.ts";
export type {
  AcquireEvent,
  FindingEvent,
  HoldEvent,
  Observer,
  OrphanEvent,
  RedlockEvent,
} from "./diagnostics/events.ts";
export type { Finding, FindingCode } from "./diagnostics/findings.ts";
export type { HeldKey, HeldKeys, Inspection } from "./diagnostics/inspection.ts";
export type { Reconfiguration } from "./operations/reconfigure.ts";
export { RedlockError, type RedlockErrorCode, type RedlockErrorJson } from "./errors.ts";
export {
  createEtcdTokens,
  createZooKeeperTokens,
  type EtcdClient,
  type ZooKeeperClient,
} from "./fencing/consensus.ts";
export {
  createPostgresTokens,
  type FencedWrite,
  passPostgresFence,
  POSTGRES_FENCING_TABLES,
  type PostgresClient,
} from "./fencing/postgres.ts";
export { createRedisCounter, type RedisCounter } from "./fencing/redis-counter.ts";
export type { FencedLock, Lock, Release, ReleaseKind } from "./lock.ts";
export { createMemoryNodes, type MemoryNode } from "./memory-nodes.ts";
export type {
  AcquireOptions,
  FencedAcquireOptions,
  KeepAliveOptions,
  ReadyOptions,
  UsingOptions,
  RedlockOptions,
  RestartGuardOptions,
  InspectOptions,
} from "./options.ts";
export type { Vote } from "./ports/command.ts";
export type { TokenSource } from "./ports/effect.ts";
export type {
  GivenAs,
  NodeFacts,
  NodeReport,
  NodeLook,
  GuardReport,
  GuardReset,
  LockNode,
  NodeEvent,
} from "./ports/node.ts";
export { createNodes } from "./redis/create-nodes.ts";
export type {
  ClusterAddress,
  Credentials,
  CredentialsProvider,
  NodeAddress,
  NodeOptions,
  SentinelAddress,
  HostAndPort,
  NatMap,
} from "./redis/address/endpoint.ts";
export { Redlock } from "./redlock.ts";
export type { LockBody } from "./using.ts";
