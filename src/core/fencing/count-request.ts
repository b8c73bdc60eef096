import type { GuardTerms } from "../../ports/command.ts";
import type { Server } from "../guard/server.ts";

/** Sets the counter of fencing tokens to `max(counter, floor) + by`, if the guard allows a vote. */
export interface CountRequest {
  readonly server: Server;
  readonly terms: GuardTerms;
  readonly floor: number;
  readonly by: number;
}
