/** Simulated sources of fencing tokens, each with its own failure mode. */
import type { TokenSourceKind } from "../../../model/plan/lab-settings.ts";
import type { LabCommand } from "../../clients/strategies/lab-effect.ts";
import type { Link } from "./network/link.ts";
import type { SideChannel } from "./network/side-channel.ts";

/** `settle` is not called if no token arrives. */
export type IssueToken = (resource: string, settle: (token: bigint) => void) => void;

export interface TokenParts {
  readonly counter: TokenCounter;
  readonly line: SideChannel;
  readonly links: readonly Link[];
  readonly quorum: number;
}

export function tokenSourceOf(kind: TokenSourceKind, parts: TokenParts): IssueToken {
  const { counter, line } = parts;
  switch (kind) {
    case "counter":
    case "replicated-counter":
      return (resource, settle) => line.ask(() => counter.next(resource), settle);
    case "quorum":
      throw new Error("the coordinator draws these tokens by itself");
    case "node-counters":
      return (resource, settle) => countOnNodes(parts, resource, (highest) => settle(BigInt(highest)));
    case "raised-counters":
      return (resource, settle) =>
        countOnNodes(parts, resource, (highest) => {
          const raise: LabCommand = { kind: "raise-counter", resource, to: highest };
          askQuorum(parts, raise, () => settle(BigInt(highest)));
        });
  }
}

/** Increments a counter on each node; the token is the maximum over a quorum. */
function countOnNodes(parts: TokenParts, resource: string, settle: (highest: number) => void): void {
  askQuorum(parts, { kind: "increment", resource }, (counts) => settle(Math.max(...counts)));
}

function askQuorum(
  { links, quorum }: TokenParts,
  command: LabCommand,
  settle: (counts: readonly number[]) => void,
): void {
  const counts: number[] = [];
  for (const link of links) {
    link.send(command, {
      onReply: (reply) => {
        if (reply.kind !== "counted") return;
        counts.push(reply.count);
        if (counts.length === quorum) settle(counts);
      },
    });
  }
}

/** A token counter outside the lock nodes. A failover can lose its latest increments. */
export class TokenCounter {
  readonly #last = new Map<string, bigint>();

  next(resource: string): bigint {
    const token = (this.#last.get(resource) ?? 0n) + 1n;
    this.#last.set(resource, token);
    return token;
  }

  /** Fails over to a replica that lacks the last `lostCount` increments of each resource. */
  rewind(lostCount: number): void {
    for (const [resource, last] of this.#last) {
      this.#last.set(resource, last > BigInt(lostCount) ? last - BigInt(lostCount) : 0n);
    }
  }
}
