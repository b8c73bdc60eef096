/** A client is the code that takes the lock. Plans and the command line select it by name, as `strategy`. */
import type { LabSettings } from "../plan/lab-settings.ts";

export interface Client {
  /** Unique across systems. The name of a mutant starts with `mutant:`. */
  readonly name: string;
  /** One sentence. */
  readonly summary: string;
  /** Set if the client always uses this many Redis masters. */
  readonly nodeCount?: number;
  /** Adapts the settings of a scenario that was written for another client. */
  readonly settings?: (scenario: LabSettings) => LabSettings;
}
