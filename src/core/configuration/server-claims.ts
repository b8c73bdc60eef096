/** Keeps two nodes of one list from using the same server, whose vote would then count twice. */
import type { ServerClaim, ServerClaims } from "../../ports/node.ts";

/** Takes and gives up one node's claim on its server. */
export class ClaimHolder {
  readonly #node: string;
  readonly #onContested: (server: string) => void;
  #claims: ServerClaims = new Map();
  #claim: ServerClaim | undefined;
  /** The claim before that, which stays in the map as a closed one. */
  #earlier: ServerClaim | undefined;

  /** @param onContested stored with the claim, for the node that finds it taken. */
  constructor(node: string, onContested: (server: string) => void) {
    this.#node = node;
    this.#onContested = onContested;
  }

  /** Whether the node's open connection leads to this server. */
  isOn(server: string): boolean {
    return this.#claim?.isOpen === true && this.#claim.server === server;
  }

  /** Moves to the claims of a coordinator's nodes. @returns the claim of another node that has this one's server. */
  join(claims: ServerClaims): ServerClaim | undefined {
    if (claims === this.#claims) return undefined;
    if (this.#claim?.isOpen === true) this.#claims.delete(this.#claim.server);
    this.#claims = claims;
    return this.#claim?.isOpen === true ? this.take(this.#claim.server) : undefined;
  }

  /**
   * Claims a server. A server that another node has just left is refused once too, because a command that is queued here
   * may have got a vote there.
   * @returns the other node's claim, if this one is refused.
   */
  take(server: string): ServerClaim | undefined {
    this.leave();
    if (this.#claim !== undefined && this.#claim.server !== server) {
      this.#free(this.#earlier);
      this.#earlier = this.#claim;
    }
    for (const own of [this.#claim, this.#earlier]) if (own?.server === server) this.#free(own);
    this.#claim = undefined;
    const other = this.#claims.get(server);
    if (other === undefined) {
      this.#claim = { node: this.#node, server, isOpen: true, onContested: () => this.#onContested(server) };
      this.#claims.set(server, this.#claim);
    } else if (!other.isOpen) this.#claims.delete(server);
    return other;
  }

  leave(): void {
    if (this.#claim !== undefined) this.#claim.isOpen = false;
  }

  #free(claim: ServerClaim | undefined): void {
    if (claim !== undefined && this.#claims.get(claim.server) === claim) this.#claims.delete(claim.server);
  }
}
