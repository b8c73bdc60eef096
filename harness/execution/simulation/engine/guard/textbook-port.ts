/**
 * Textbook Redlock is the shipped guard with two questions cut off, as a mutant is the shipped procedure with an effect
 * replaced. Its gate sees no clock and no eviction, so only the quarantine is left.
 */
import { Future, type ServerPort } from "../../../../../src/internal.ts";
import { VirtualPort } from "./virtual-port.ts";

export class TextbookPort extends VirtualPort {
  override readClock(): Future<undefined> {
    return answered(undefined);
  }

  override readGainRecord(): Future<undefined> {
    return answered(undefined);
  }

  override readEvictions(): ReturnType<ServerPort["readEvictions"]> {
    return answered({ count: 0, memory: { policy: "noeviction" } });
  }

  override readEvictionRecord(): Future<undefined> {
    return answered(undefined);
  }
}

function answered<Value>(value: Value): Future<Value> {
  const future = new Future<Value>();
  future.resolve(value);
  return future;
}
