/** The registry of systems and their clients. To add a system, add it to `SYSTEMS`. */
import type { Client } from "../../model/locks/client.ts";
import { adapterClientOf, isLockPath, isWholeStack, moduleClient } from "../../model/locks/libraries.ts";
import { UsageError } from "../../model/errors.ts";
import type { GroupKind } from "../../model/plan/run-plan.ts";
import { DEFAULT_SYSTEM } from "../../model/system-name.ts";
import { ETCD } from "./etcd/system.ts";
import { POSTGRES } from "./postgres/system.ts";
import { findStrategy } from "../clients/strategies/all-strategies.ts";
import type { Strategy } from "../clients/strategies/strategy.ts";
import { groupSystem } from "./redis/group/system.ts";
import { REDIS } from "./redis/system.ts";
import { SENTINEL } from "./sentinel/system.ts";
import type { System } from "./system.ts";
import { ZOOKEEPER } from "./zookeeper/system.ts";

export const SYSTEMS: readonly System[] = [REDIS, SENTINEL, POSTGRES, ETCD, ZOOKEEPER];

export const CLIENTS: readonly Client[] = SYSTEMS.flatMap(({ clients }) => clients);

export function findSystem(name: string = DEFAULT_SYSTEM): System | undefined {
  return SYSTEMS.find((system) => system.name === name);
}

/** @throws UsageError if the system is unknown, or the client belongs to another one. */
export function systemOf(plan: {
  readonly system?: string | undefined;
  readonly strategy?: string | undefined;
  readonly topology?: GroupKind | undefined;
}): System {
  if (plan.topology !== undefined) return groupSystem(plan.topology);
  const system = findSystem(plan.system);
  if (system === undefined) {
    const names = SYSTEMS.map(({ name }) => name).join(", ");
    throw new UsageError(`Unknown system ${JSON.stringify(plan.system)}. Use one of: ${names}.`);
  }
  const owner = ownerOf(plan.strategy) ?? system;
  if (owner === system) return system;
  throw new UsageError(
    `${JSON.stringify(plan.strategy)} is a client of ${owner.name}, not of ${system.name}. Try ${system.clients[0].name}.`,
  );
}

/** Completes a choice: a built-in client implies its system, and a system implies its default client. */
export function selectClient(
  system: string | undefined,
  strategy: string | undefined,
): { readonly system: string; readonly strategy: string } {
  const { name, clients } = systemOf({ system: system ?? ownerOf(strategy)?.name, strategy });
  return { system: name, strategy: strategy ?? clients[0].name };
}

function ownerOf(client: string | undefined): System | undefined {
  return SYSTEMS.find(({ clients }) => clients.some(({ name }) => name === client));
}

/**
 * @param name of a built-in client, or the path of a lock module.
 * @throws UsageError if there is no such client.
 */
export function clientOf(name: string): Client {
  const found = CLIENTS.find((client) => client.name === name) ?? adapterClientOf(name);
  if (found !== undefined) return found;
  if (isLockPath(name)) return moduleClient(name);
  const names = CLIENTS.map((client) => client.name).filter((known) => !/^mutant:|\+/.test(known));
  throw new UsageError(
    `There is no strategy ${JSON.stringify(name)}. There are: ${names.join(", ")}; ` +
      "variants and mutants, which `redlock-lab list --strategies` names; or a file, ./my-lock.ts.",
  );
}

/** Whether the simulator can run a client. @throws UsageError if there is no such client. */
export function isSimulated(name: string): boolean {
  return isWholeStack(name) || findStrategy(clientOf(name).name) !== undefined;
}

/**
 * @param remedy how the caller can switch to real workers.
 * @throws UsageError if the client is unknown or cannot be simulated.
 */
export function assertSimulated(
  name: string,
  remedy = `\`npx --no-install redlock-lab run --strategy ${name} --backend local\``,
): void {
  if (!isSimulated(name))
    throw new UsageError(`${name} cannot be simulated; real workers can run it: ${remedy}.`);
}

/** @throws UsageError if the client is unknown or is not built from procedures. */
export function simulatedStrategyOf(name: string): Strategy {
  const strategy = findStrategy(name);
  if (strategy !== undefined) return strategy;
  assertSimulated(name);
  throw new UsageError(
    `${name} needs whole-stack simulation: \`npx --no-install redlock-lab explore --strategy ${name}\`.`,
  );
}
