/**
 * The `redis:api` checker: the promises of docs/reference/guarantees.md that only the public coordinator makes. They need the
 * plan and exact times, so they apply in whole-stack simulation, to plans that promise `api`.
 *
 * It does not check the time limits of the start-up probe, or of the first use of new nodes.
 */
import { type Checker, type Evidence, notApplicable, verdictFromEvidence } from "../checker.ts";
import { findAbort } from "../liveness/settling.ts";
import { type Breach, Client } from "./api/client.ts";
import {
  checkedWrites,
  deadlines,
  endsFirst,
  grants,
  promptCalls,
  releaseOutcomes,
  releases,
  renewals,
  renewalVotes,
  reseeds,
  signals,
  tokens,
  unsafeCalls,
} from "./api/leases.ts";
import { contendedWaits, errorCodes, timeouts, unusedKeys, waits } from "./api/attempts.ts";
import { handOffs, overtaking, queueOrder, succession, turns } from "./api/queue.ts";
import {
  conflicts,
  firstUse,
  guardFormat,
  lateConflicts,
  needlessQuarantines,
  quarantineLengths,
} from "./api/guard.ts";
import { longQuarantines, outages, replacedVotes } from "./api/failovers.ts";
import { consumedOnce, deliveries, restoredValues, senders, swaps } from "./api/transfers.ts";

export const NEEDS_EXACT_TIMES = "the API contract is checked only in simulation, where times are exact.";

interface Rule {
  readonly property: NonNullable<Evidence["property"]>;
  readonly check: (client: Client) => Iterable<Breach>;
  /**
   * The rule does not apply to the drop-in entry. That entry makes only the promises of redlock 5, and this is not one
   * of them.
   */
  readonly exceptDropIn?: true;
}

/** By the code of their evidence, safety first. */
const RULES: Readonly<Record<string, Rule>> = {
  "api-grant": { property: "safety", check: grants },
  "api-deadline": { property: "safety", check: deadlines },
  "api-renewal-vote": { property: "safety", check: renewalVotes, exceptDropIn: true },
  "api-replaced-vote": { property: "safety", check: replacedVotes },
  "api-call": { property: "safety", check: unsafeCalls },
  "api-signal": { property: "safety", check: signals, exceptDropIn: true },
  "api-release-order": { property: "safety", check: endsFirst, exceptDropIn: true },
  "api-remaining": { property: "safety", check: checkedWrites, exceptDropIn: true },
  "api-token": { property: "safety", check: tokens },
  "api-conflict": { property: "safety", check: conflicts },
  "api-late-conflict": { property: "safety", check: lateConflicts, exceptDropIn: true },
  "api-release-outcome": { property: "safety", check: releaseOutcomes, exceptDropIn: true },
  "api-guard-format": { property: "safety", check: guardFormat },
  "api-transfer-once": { property: "safety", check: consumedOnce },
  "api-transfer-swap": { property: "safety", check: swaps },
  "api-transfer-sender": { property: "safety", check: senders },
  "api-transfer-restored": { property: "safety", check: restoredValues },
  "api-transfer-failed": { property: "liveness", check: deliveries },
  "api-release": { property: "liveness", check: releases },
  "api-wait": { property: "liveness", check: waits, exceptDropIn: true },
  "api-error-code": { property: "liveness", check: errorCodes },
  "api-timeout": { property: "liveness", check: timeouts },
  "api-contended-wait": { property: "liveness", check: contendedWaits },
  "api-queue-order": { property: "liveness", check: queueOrder },
  "api-overtaking": { property: "liveness", check: overtaking },
  "api-succession": { property: "liveness", check: succession },
  "api-turn": { property: "liveness", check: turns },
  "api-hand-offs": { property: "liveness", check: handOffs },
  "api-prompt-call": { property: "liveness", check: promptCalls },
  "api-renewal": { property: "liveness", check: renewals },
  "api-reseed": { property: "liveness", check: reseeds },
  "api-quarantine": { property: "liveness", check: needlessQuarantines },
  "api-quarantine-length": { property: "liveness", check: quarantineLengths },
  "api-long-quarantine": { property: "liveness", check: longQuarantines },
  "api-outage": { property: "liveness", check: outages, exceptDropIn: true },
  "api-first-use": { property: "liveness", check: firstUse },
  "api-cleanup": { property: "liveness", check: unusedKeys },
};

export const checkApiContract: Checker = (history, _demands, plan) => {
  if (plan?.strategy !== "coordinator" || plan.asProcedures === true)
    return notApplicable("it needs a plan for the strategy coordinator");
  if (history.header.backend !== "simulated") return notApplicable(NEEDS_EXACT_TIMES);
  // If the run was aborted, its calls were cut short, and the liveness rules would blame them wrongly. `settling`
  // reports the abort. The safety rules still apply to what happened before it.
  const isAborted = findAbort(history) !== undefined;
  const rules = Object.entries(RULES).filter(([, { property }]) => !isAborted || property === "safety");
  const clients = plan.workers.map((worker) => new Client(worker, history, plan));
  const verdict = verdictFromEvidence(
    rules.flatMap(([code, { property, check, exceptDropIn }]) =>
      clients
        .filter(({ isDropIn }) => !isDropIn || exceptDropIn !== true)
        .flatMap((client) => [...check(client)])
        .map(([{ atMs, seq }, sentence]) => ({
          code,
          property,
          sentence,
          fromMs: atMs,
          toMs: atMs,
          seqs: [seq],
        })),
    ),
  );
  return isAborted && verdict.kind === "valid" ? notApplicable("the run was aborted") : verdict;
};

declare module "../../model/checker-name.ts" {
  interface CheckerIds {
    readonly redis: "redis:api";
  }
}
