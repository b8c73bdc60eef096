/** Loopback addresses beyond 127.0.0.1. Linux has all of them; macOS has only those that the user adds. */
import { networkInterfaces } from "node:os";

interface Machine {
  readonly platform: NodeJS.Platform;
  /** Default: those of its network interfaces. */
  readonly addresses?: readonly string[];
}

/** The source address of the node with this index, from 0. */
export function nodeAddress(index: number): string {
  return `127.0.0.${index + 2}`;
}

/** The commands that add the addresses that this machine lacks for so many nodes. */
export function loopbackCommands(
  nodeCount: number,
  { platform, addresses }: Machine = { platform: process.platform },
): readonly string[] {
  if (platform === "linux" || platform === "win32") return [];
  const present =
    addresses ??
    Object.values(networkInterfaces()).flatMap((list = []) => list.map(({ address }) => address));
  return Array.from({ length: nodeCount }, (_, index) => nodeAddress(index))
    .filter((address) => !present.includes(address))
    .map((address) => `sudo ifconfig lo0 alias ${address}`);
}

/** The reason, with the remedy, why Sentinel cannot run in local processes; `undefined` if it can. */
export function whyNoSentinelAddresses(nodeCount: number): string | undefined {
  const commands = loopbackCommands(nodeCount);
  if (commands.length === 0) return undefined;
  return `Sentinel needs a loopback address for each node; use --backend docker, or run: ${commands.join(" && ")}`;
}
