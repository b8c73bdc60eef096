/** Tells the user why a node's guard is weaker than it could be. Nothing here decides a vote. */
import { isDurableGuard, type Server } from "../../core/guard/server.ts";
import { GUARD_KEY } from "../../core/guard/guard-record.ts";
import { FALLBACK_CHOICES } from "../../failures.ts";
import type { ServerConnection } from "../connection/handshake.ts";
import { failureText } from "../server-errors.ts";
import type { NodeLine } from "./node-line.ts";

const GUARDED_FROM_HERE =
  "the restart guard falls back to client-side tracking, so each newly seen server process (or connection) " +
  `is quarantined for one maximum TTL, and FLUSHALL is not detected. ${FALLBACK_CHOICES}`;

type GuardWarningsOptions = NodeLine & { readonly wantsScripts: boolean };

/** The warnings of one node. */
export class GuardWarnings {
  /** The server's error, once it has denied a script on this connection. */
  scriptDenial: string | undefined;
  readonly #options: GuardWarningsOptions;
  /** The connection whose guard was read for a downgrade since the guard last changed. */
  #downgradeCheckedOn: Server | undefined;

  constructor(options: GuardWarningsOptions) {
    this.#options = options;
  }

  /** Call when the guard cannot run on the server. */
  ofFallback({ runId, whyNoRunId, whyNoGuardKeys }: ServerConnection): void {
    if (runId === undefined) this.#once("run_id", `does not report its run_id (${whyNoRunId ?? "INFO"})`);
    if (whyNoGuardKeys !== undefined)
      this.#once("keys", `denies this user access to the guard keys (${whyNoGuardKeys})`);
    if (!this.#options.wantsScripts) this.#once("scripts", "has scripts turned off");
    const { scriptDenial } = this;
    if (scriptDenial === undefined) return;
    if (scriptDenial.startsWith("NOPERM"))
      this.#once("scripts", `denies scripts to this user (${scriptDenial})`);
    else this.#once("scripts", `cannot run scripts (${failureText(scriptDenial)})`);
  }

  /** Call after each handshake. */
  ofSettings({ isDeclaredDurable, whyNotDurable }: ServerConnection): void {
    if (whyNotDurable === undefined || !isDeclaredDurable) return;
    this.#options.warnOfRisk(
      `is declared durable but is not (${whyNotDurable}): after a restart it is quarantined for one maximum TTL. ` +
        "If its AOF is off, a restart with the AOF on could load an old file and lose locks unnoticed: " +
        "before you restore its settings, stop it and delete its AOF and RDB files, or keep it down for one maximum TTL",
    );
  }

  /** Call before a command that rewrites a durable guard unless the connection is durable too. */
  ofDowngrade(connection: Server & Partial<ServerConnection>): void {
    if (connection.mayDowngrade !== true || this.#downgradeCheckedOn === connection) return;
    this.#downgradeCheckedOn = connection;
    const { client, warn } = this.#options;
    const check = (guard: string | null): void => {
      if (!isDurableGuard(guard ?? "")) return;
      warn(
        `has a durable guard, which this client downgrades because it cannot confirm the settings (${connection.whyNotDurable ?? ""}): ` +
          "the node's next restart costs a quarantine. Correct the settings, or allow this user INFO and CONFIG GET",
      );
    };
    // The command behind it reports the same failure.
    client.get(GUARD_KEY).then(check, () => undefined);
  }

  /** Call before replacing a guard, if a majority of the guards is durable. */
  ofVolatileGuard({ isDeclaredDurable }: Server, replaced: string): void {
    if (isDeclaredDurable || isDurableGuard(replaced)) return;
    this.#options.warn(
      "gets a volatile guard among durable ones, so its next restart costs a quarantine: if it is durable too, give this client the durable option",
    );
  }

  /** Call when the guard may have been replaced. */
  noteGuardChange(): void {
    this.#downgradeCheckedOn = undefined;
  }

  #once(topic: string, reason: string): void {
    this.#options.warnOfRisk(`${reason}: ${GUARDED_FROM_HERE}`, topic);
  }
}
