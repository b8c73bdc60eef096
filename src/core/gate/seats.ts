/** Keeps two nodes of one list from using the same server, whose vote would then count twice. */
import type { Seat, Seats } from "../../ports/node.ts";

/** One node's claim on its server. */
export class Seating {
  readonly #node: string;
  readonly #onContested: (server: string) => void;
  #seats: Seats = new Map();
  #seat: Seat | undefined;
  /** The seat before that, which stays in the map as one that was left. */
  #earlier: Seat | undefined;

  /** @param onContested stored with the seat, for the node that finds it taken. */
  constructor(node: string, onContested: (server: string) => void) {
    this.#node = node;
    this.#onContested = onContested;
  }

  /** Whether the node's open connection leads to this server. */
  isOn(server: string): boolean {
    return this.#seat?.isOpen === true && this.#seat.server === server;
  }

  /** Moves to the seats of a coordinator's nodes. @returns the seat of another node that has this one's server. */
  join(seats: Seats): Seat | undefined {
    if (seats === this.#seats) return undefined;
    if (this.#seat?.isOpen === true) this.#seats.delete(this.#seat.server);
    this.#seats = seats;
    return this.#seat?.isOpen === true ? this.take(this.#seat.server) : undefined;
  }

  /**
   * Claims a server. A seat that another node has just left is refused once too, because a command that is queued here
   * may have got a vote there.
   * @returns the other node's seat, if the claim is refused.
   */
  take(server: string): Seat | undefined {
    this.leave();
    if (this.#seat !== undefined && this.#seat.server !== server) {
      this.#free(this.#earlier);
      this.#earlier = this.#seat;
    }
    for (const own of [this.#seat, this.#earlier]) if (own?.server === server) this.#free(own);
    this.#seat = undefined;
    const other = this.#seats.get(server);
    if (other === undefined) {
      this.#seat = { node: this.#node, server, isOpen: true, onContested: () => this.#onContested(server) };
      this.#seats.set(server, this.#seat);
    } else if (!other.isOpen) this.#seats.delete(server);
    return other;
  }

  leave(): void {
    if (this.#seat !== undefined) this.#seat.isOpen = false;
  }

  #free(seat: Seat | undefined): void {
    if (seat !== undefined && this.#seats.get(seat.server) === seat) this.#seats.delete(seat.server);
  }
}
