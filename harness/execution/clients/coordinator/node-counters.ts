/**
 * Fencing tokens from counters on the nodes of the lock, which is not what the coordinator advises: the twin of the
 * simulated ones (harness/execution/simulation/engine/token-source.ts).
 */
import type { TokenSource } from "../../../../src/internal.ts";
import type { LabNode, OtherCommand } from "./lab-node.ts";

export interface CountersOptions {
  readonly quorum: number;
  /** The highest number is written back to a quorum before it is used. */
  readonly raises: boolean;
}

/** Never settles without a quorum; the caller has its own timeout. */
export function nodeCounters(nodes: readonly LabNode[], { quorum, raises }: CountersOptions): TokenSource {
  const ask = (command: OtherCommand): Promise<number> => highestOfQuorum(nodes, command, quorum);
  return {
    next: async (resource) => {
      const highest = await ask({ kind: "increment", resource });
      if (raises) await ask({ kind: "raise-counter", resource, to: highest });
      return BigInt(highest);
    },
  };
}

function highestOfQuorum(nodes: readonly LabNode[], command: OtherCommand, quorum: number): Promise<number> {
  return new Promise((resolve) => {
    const counts: number[] = [];
    for (const node of nodes) {
      node.send(command, Infinity, (reply) => {
        if (reply.kind === "counted" && counts.push(reply.count) === quorum) resolve(Math.max(...counts));
      });
    }
  });
}
