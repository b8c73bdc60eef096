/**
 * Says for each column what gives it two holders. The HTML report bundles this file.
 *
 * One Redis that loses its data broke in no random trial with a hold of 100 ms, because a restart takes longer than
 * that. With a hold of seconds it does break. So a cell never says how often: it says whether any trial broke the lock,
 * and the worst-case trial holds the lock through the fault.
 */
import { hasFollowers, missesPrimary, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { causesFailover, FAULT_TEXTS, type FaultName } from "../fault-list.ts";
import { unsafeFaults } from "../pricing/cell.ts";
import type { Comparison } from "../pricing/comparison.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { guardWaitMs, teamLease } from "../pricing/team-lease.ts";
import { duration } from "./phrases.ts";

/** Several faults break a lock in the same way. Any other fault stands for itself. */
type Mechanism = "lost-data" | "failover" | FaultName;

type Risk =
  | "no"
  | "no-failover"
  | "needs-delay"
  | "needs-setting"
  | "needs-one-primary"
  | "yes"
  | "unreplicated"
  | "bare-majority"
  | "unknown";

export interface SafetyRow {
  readonly mechanism: Mechanism;
  readonly label: string;
  readonly cells: readonly { readonly risk: Risk; readonly text: string }[];
}

type Locks = readonly CandidateResult[];

const USUAL_ROWS: readonly Mechanism[] = ["lost-data", "failover", "clock-jump", "holder-paused"];
const LOSES_DATA: readonly FaultName[] = ["empty-restart", "power-loss", "majority-lost"];

export function safetyRows({ columns, parameters }: Comparison, all: Locks): readonly SafetyRow[] {
  const hasReplica = columns.some(({ design }) => design === "primary-replica");
  const mechanismOf = (lock: CandidateResult, fault: FaultName): Mechanism => {
    // A provider answers an empty restart with a failover.
    const isFailover = causesFailover(fault) && (lock.isManaged === true || fault !== "empty-restart");
    if (hasReplica && hasFollowers(lock) && isFailover) return "failover";
    return LOSES_DATA.includes(fault) ? "lost-data" : fault;
  };
  const tried = columns.flatMap((own) => own.cells.map(({ fault }) => mechanismOf(own, fault)));
  const breaking = columns.flatMap((own) => unsafeFaults(own).map((fault) => mechanismOf(own, fault)));
  const shown = new Set([...USUAL_ROWS.filter((mechanism) => tried.includes(mechanism)), ...breaking]);
  return [...shown].map((mechanism) => ({
    mechanism,
    label: labelOf(mechanism),
    cells: columns.map((own) => {
      const cells = own.cells.filter(({ fault }) => [fault, mechanismOf(own, fault)].includes(mechanism));
      const risk = riskOf({ ...own, cells }, mechanism, all);
      return { risk, text: riskText(risk, own, parameters) };
    }),
  }));
}

/** The lock has only the cells of this mechanism. */
function riskOf(lock: CandidateResult, mechanism: Mechanism, all: Locks): Risk {
  const { cells, design, servers, name, search } = lock;
  if (mechanism === "failover" && !hasFollowers(lock)) return "no-failover";
  if (unsafeFaults(lock).length > 0) {
    if (mechanism === "failover" && design === "primary-replica") return "unreplicated";
    // One server's clock erases one key. That frees a majority only if the holder had no vote to spare.
    const isRedlock = design === "independent" && servers > 1 && name !== OWN_LOCK;
    return mechanism === "clock-jump" && isRedlock ? "bare-majority" : "yes";
  }
  const brokeAnother = cells.some(
    ({ fault, brokeControl }) => brokeControl || all.some((other) => unsafeFaults(other).includes(fault)),
  );
  // The row of a failover states its condition: that the old primary stops.
  const judged = cells.filter(({ fault }) => mechanism !== "failover" || !missesPrimary(lock, fault));
  const hasHeld =
    judged.length > 0 && judged.every(({ safety }) => safety === "held") && search?.bugs[0] === undefined;
  return brokeAnother && hasHeld ? conditionOf(lock, mechanism) : "unknown";
}

/** What a lock that held in the trials relies on. */
function conditionOf(
  { name, isManaged, settings, delaysEmptyRestart }: CandidateResult,
  mechanism: Mechanism,
): Risk {
  if (mechanism === "failover" && isManaged === true) return "needs-one-primary";
  if (mechanism === "lost-data" && name === "zookeeper-guarded") return "needs-setting";
  const delaysRestarts = settings.restartGuard === true || delaysEmptyRestart === true;
  return mechanism === "lost-data" && delaysRestarts ? "needs-delay" : "no";
}

function labelOf(mechanism: Mechanism): string {
  if (mechanism === "lost-data") return "lost data";
  return mechanism === "failover" ? "a failover" : FAULT_TEXTS[mechanism][0];
}

function riskText(risk: Risk, lock: CandidateResult, parameters: Parameters): string {
  const { ttlMs } = teamLease(parameters);
  const texts: Partial<Record<Risk, string>> = {
    "no-failover": "no failover",
    // Our coordinator waits for its maximum TTL. With another client, the operator delays the restart.
    "needs-delay": `no, if restarts wait ${duration(Math.max(ttlMs, guardWaitMs(lock, ttlMs)))}`,
    "needs-setting": "no, if empty servers cannot vote",
    "needs-one-primary": "no, if the old primary stops",
    unreplicated: "if replica lags",
    "bare-majority": `if the lock is on only ${lock.copies} servers`,
  };
  return texts[risk] ?? risk;
}
