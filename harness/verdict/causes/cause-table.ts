/**
 * The table of causes, and the table of symptoms. Only this file and ratings.ts decide a severity.
 *
 * A *symptom* is what a checker reports, such as two overlapping leases. A *cause* is why that happened, such as a
 * release that does not check the owner. A *fact* is something that the history records, such as "W1's DEL removed W2's
 * key, and had not read it" (facts.ts). That fact is of the kind `change`, and it proves the cause `unchecked-delete`.
 *
 * Each cause has a row, with one rule for each kind of fact that can prove it. A rule returns the *observation*: the
 * sentence that the report prints. It returns nothing if the fact does not prove this cause. The first row that a fact
 * proves wins, so a narrow cause must stand before a wide one.
 *
 * It is better to name no cause than a wrong one, so every rule keeps to these:
 * - The cause is enough to explain the harm. Where that is a matter of milliseconds, overrun.ts does the sum.
 * - The observation names only commands, replies and calls that the history records.
 * - The fix is for the call that sent the command (purpose.ts). A row's `fix` must be something that every lock with
 *   this cause lacks. If locks differ in what they lack, the rule returns its own fix, or none.
 */
import { listText } from "../../model/list-text.ts";
import { wasReplaced } from "../redis/lost-support.ts";
import { changeOf, endingOf, isKeyEvent, isByRival } from "../../evidence/keys/key-change.ts";
import { writesOf } from "../../evidence/keys/key-writes.ts";
import { knownOf } from "../../evidence/known.ts";
import { type Hold, holdsByValue } from "../../evidence/leases/holds.ts";
import { renewalIn } from "../../evidence/leases/self-renewals.ts";
import { isTestOf } from "../../model/faults/fault.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { Allowance } from "../../model/plan/allowance.ts";
import type { LockPromise } from "../../model/plan/promises.ts";
import { type Severity, worstOf } from "../../model/severity.ts";
import { type Evidence, formatMs } from "../checker.ts";
import { lateHolderIn } from "../late-holders.ts";
import { findDangers } from "../redis/danger.ts";
import { neverReleases } from "../redis/leaks.ts";
import { hasLabTokens, LATE_TOKEN_FIX } from "../resource/lab-tokens.ts";
import * as claims from "./claims.ts";
import type { KnownRun } from "./claims.ts";
import { clockTakeoverText } from "./rules/client-clock.ts";
import { closedClient, RECONNECT, silentClientFix } from "./rules/closed-client.ts";
import { expiredCollection } from "./rules/collections.ts";
import * as expiries from "./rules/expiries.ts";
import * as facts from "./facts.ts";
import type { Facts } from "./facts.ts";
import { ignoredLoss } from "./rules/ignored-losses.ts";
import { longWaitText } from "./rules/long-waits.ts";
import * as down from "./rules/minority-failures.ts";
import * as seen from "./rules/observations.ts";
import * as outlived from "./rules/outlived-keys.ts";
import * as overrun from "./rules/overrun.ts";
import {
  bugIfPromised,
  lacksDeadline,
  limitUnder,
  lostDataUnder,
  lostServerUnder,
  ofLateGrant,
  ofMinority,
  type Rating,
  withGoodClock,
} from "./ratings.ts";
import { abandonedLease, ignoredRefusal, lingeringRenewal, stoppedRenewal } from "./rules/renewals.ts";
import { renewalMistake } from "./rules/renewed-deadlines.ts";
import * as lines from "./remedies/culprits.ts";
import type { FixPart } from "./remedies/fix-code.ts";
import { slowHeartbeat } from "./rules/slow-heartbeat.ts";
import * as section from "../service/section-facts.ts";
import { callMistake } from "./rules/unsupported-calls.ts";
import { grantFromMemory, isOwnDelete, ownDelete, sameValue } from "./rules/checked-deletes.ts";
import { lateRenewalFix, overwrite } from "./rules/overwrites.ts";
import { racingDelete, uncheckedDelete } from "./rules/unchecked-deletes.ts";
import { refusedAcquireExtends, uncheckedExtension } from "./rules/unchecked-extensions.ts";
import { blockedByOwnAttempts, citesUndisturbedCall, leftoverAttempt } from "./rules/failed-attempts.ts";
import { driftBeyondAllowance, expiryByFastClock } from "./rules/clock-drift.ts";
import type { Situation } from "../../model/faults/situations.ts";
import { unloadedScripts } from "../../evidence/lost-scripts.ts";

/** What a rule saw. If it is a plain sentence, the cause cites the events of the fact. */
export type Observation = string | seen.Observed;

/**
 * The fields of a row that are rules. Each is named after the kind of fact that it reads:
 * - `change`: a command changed a key wrongly.
 * - `loss`: a key ended during its lease.
 * - `fault`: a fault broke an assumption of Redlock.
 * - `minority`: a call succeeded without a quorum.
 * - `sharing`: two callers had one owner value.
 * - `evidence`: anything else that a checker reports.
 *
 * A service reports critical sections instead of calls, so it has its own kinds:
 * - `entry`: a section began without a valid lease. Its keys were too few (`minority-grant`), expired during the
 *   acquire (`expired-grant`), never existed (`unlocked-section`), or expired after a renewal (`stale-leader`).
 * - `lapse`: how a lease ended during a section.
 * - `overstay`: how long the section went on after that.
 * - `keys`: two holders locked different keys.
 * - `stuck`: a key without a TTL stayed with a paused holder.
 */
export type Rules = {
  readonly [Kind in keyof Facts]?: (fact: Facts[Kind], run: KnownRun) => Observation | false | undefined;
};

/** A cause that can be milder than a bug can show in a pass. The compiler then demands its words for the table of faults. */
export type CauseRow = CauseFields &
  (
    | { readonly severity?: undefined; readonly tolerated?: Tolerated }
    | {
        /** Default: a bug. */
        readonly severity: Rating;
        readonly tolerated: Tolerated;
      }
  );

/** What a pass says about a cause. The advice for a *late holder* depends on the lock, and not on the cause (harms.ts). */
export type Tolerated = {
  /** The fault that usually brings it about. A row names this one only if the record shows no other. */
  readonly fault: Situation;
} & (
  | { readonly harm: "late holder" }
  | {
      readonly harm: "two holders" | "calls hang" | "key is left";
      /** Follows `Missing safeguard:` or `Limit:`, in at most 23 characters. */
      readonly remedy: string;
      /** Another remedy, if the run calls for one. */
      readonly remedyIn?: (run: KnownRun) => string | undefined;
    }
);

const twoHolders = (fault: Situation, remedy: string): Tolerated => ({ fault, harm: "two holders", remedy });
const lateHolder = (fault: Situation): Tolerated => ({ fault, harm: "late holder" });

/** What the row of a cause and the row of a symptom can both say. */
export interface Traits {
  /** Its part in the cases of Kleppmann's article, if it has one. The report of those cases does not list it again. */
  readonly inArticle?: "cause" | "harm";
  /** Set if it is a call that waits too long, so that advice on timeouts covers it. */
  readonly isWait?: true;
}

interface CauseFields extends Rules, Traits {
  /**
   * Set if the cause is a fault that the published algorithm does not cover. The kind is the same for every lock, and
   * is not the severity: if a known defence is missing, a cause of the kind `limit` has the severity `safeguard`.
   */
  readonly kind?: "limit";
  /** The headline, in every mode: what the code does wrong. It must be true of every lock with this cause. */
  readonly mistake: string;
  readonly fix: string;
  /** The parts of the correct lock that `fix` prints. A rule with a fix of its own also chooses its own parts. */
  readonly parts?: readonly FixPart[];
  /** Finds the command whose line the finding shows. */
  readonly culprit?: lines.CulpritFinder;
  /** Set if no caller can make this mistake: it lies in the code that sends the commands and counts the replies. */
  readonly isOfSender?: true;
  /** How the audit of a capture words it, if a holder's commands show the mistake but it has done no harm yet. */
  readonly risk?: { readonly cause: string; readonly fix?: string };
  /** Whether the run shows that the fix is already in place. It is then not advised. */
  readonly hasFix?: (run: KnownRun) => boolean;
  /** What remains of the fix if the resource already checks fencing tokens. */
  readonly fixIfFenced?: string;
  /** Follows the row's fix if the lock has several nodes. */
  readonly quorumFix?: string;
  /** Follows the fix if the lock is behind an adapter. */
  readonly adapterFix?: string;
  /** Replaces the fix if the user's own code wraps the package of this name. Advice to change that package follows. */
  readonly wrapperFix?: (name: string) => string;
  /** The headline for the harm. Set it if the headline of the checker's evidence would be misleading for this cause. */
  readonly harm?: string;
  /**
   * Set if this cause can explain a part of the time by which a lease outlived its key. A report may then name it
   * together with the causes of the other parts (overrun.ts).
   */
  readonly isShare?: true;
  /** The causes and symptoms that follow from this cause. If this cause is a bug, they are not listed beside it. */
  readonly explains?: readonly string[];
  /** The causes that this one can produce in other runs. Beside it, they are shown as possible consequences. */
  readonly leadsTo?: readonly string[];
  /** Set if its only harm is a late holder, which fencing makes harmless. */
  readonly isLateness?: true;
  /** Set if `chaos --expire-early` cannot show this cause, because it needs a lease to run out on the holder's own clock. */
  readonly hiddenByEarlyExpiry?: "always" | "unless a lease ran out" | "unless the lock renews";
}

/** A rule that matches a fault which breaks one of these assumptions of Redlock. */
const breaking =
  (...assumptions: readonly Allowance[]): NonNullable<Rules["fault"]> =>
  ({ assumption, text }) =>
    assumptions.includes(assumption) && text;

const OVERLONG_LEASE_CAUSES = [
  "expired-extension",
  "lease-outlives-keys",
  "unnoticed-expiry",
  "shortened-expiry",
];

const MINORITY_FAILURE = {
  harm: "The lock failed although a majority was healthy",
  culprit: down.failedStep,
  explains: ["minority-failure", "slow-acquire", "no-progress"],
};

const NO_PROMISE_OF_LOSS =
  "If your lock does not promise to report a loss in time, leave validUntilMs out of the adapter's reply, because null makes that promise";

const ROWS = {
  "client-clock": {
    kind: "limit",
    mistake: "a client ends another's lease by its own wall clock",
    fix: "Let the server's expiry end a lease, or compare with its TIME; never compare one client's wall clock with another's",
    severity: () => "safeguard",
    tolerated: twoHolders("client-clock", "use the server's clock"),
    change: clockTakeoverText,
    loss: ({ key }, run) => clockTakeoverText(endingOf(run.history, key), run),
  },

  // Owner values.
  "volatile-counter": {
    kind: "limit",
    mistake: "the lock relies on a counter that Redis can lose",
    fix: "Keep the token counter on a server that loses no acknowledged write, or in the resource itself; make owner values random",
    severity: () => "safeguard",
    tolerated: twoHolders("lost-counter", "use a durable counter"),
    sharing: ({ holds: [{ value = "" }], isCounterReset }) =>
      isCounterReset && `a node lost its data, and the counter then repeated the owner value ${value}`,
    evidence: (evidence, run) =>
      isAboutForeignLockTokens(evidence, run) &&
      claims.lacksDurableCounter(evidence.holds, run) &&
      evidence.sentence,
  },
  "constant-value": {
    mistake: "different holders use the same owner value",
    fix: "Generate a random owner value for each attempt",
    parts: ["acquire"],
    culprit: lines.withRole(lines.acquire),
    risk: {
      cause:
        "Every attempt stores the same value, so no release can tell its own key from that of the next holder",
    },
    explains: ["shared-owner", "live-key-deleted", "reused-value", "unprotected-lease"],
    sharing: ({ holds: [one, other] }) =>
      one.worker !== other.worker &&
      `${one.worker} and ${other.worker} use the same owner value, ${JSON.stringify(one.value)}`,
    change: sameValue,
  },
  "shared-owner": {
    mistake: "callers in one process share an owner value",
    fix: "Generate a random owner value for each acquire; if callers in one process may share the lock, declare it re-entrant",
    wrapperFix: (name) =>
      `Do not share one lock object of ${name}, such as a Mutex, among callers, because it keeps the owner value. Create one in each call. If you do that already, the package must draw a new value for each acquire`,
    parts: ["acquire"],
    culprit: lines.withRole(lines.acquire),
    explains: ["live-key-deleted", "unprotected-lease"],
    sharing: seen.sharedOwner,
  },
  "unordered-tokens": {
    mistake: "the fencing tokens do not rise with each grant",
    fix: "Take the token from one counter, such as INCR, in the same script that grants the lock. Never expire or delete that counter",
    culprit: lines.withRole(lines.acquire),
    evidence: (evidence, run) =>
      isAboutForeignLockTokens(evidence, run) &&
      findDangers(run.history, evidence.holds).length === 0 &&
      evidence.sentence,
  },

  // Commands.
  "set-then-expire": {
    harm: "A key was created without an expiry",
    mistake: "the key is created first, and gets its expiry later",
    fix: "Set the value and the expiry in one command: SET key value NX PX ttl",
    parts: ["acquire"],
    culprit: lines.firstWrite,
    risk: {
      cause: "SETNX and EXPIRE are separate commands, so a crash between them blocks the lock for ever",
    },
    explains: ["unchecked-extension", "no-expiry", "no-recovery"],
    change: expiries.separateExpiry,
    evidence: (evidence, run) =>
      setsAnyExpiry(run.history) &&
      expiries.lostExpiry(evidence, run) === undefined &&
      expiries.endlessKey(evidence, run),
  },
  "no-expiry": {
    mistake: "the key is left without an expiry",
    fix: "Give every key an expiry, so that a crashed holder cannot block the lock: SET key value NX PX ttl",
    parts: ["acquire"],
    culprit: lines.firstWrite,
    risk: {
      cause: "The key never gets an expiry, so a holder that crashes blocks the lock for ever",
    },
    explains: ["no-recovery"],
    stuck: ({ key, worker, pausedMs }) =>
      `${key.resource} has no TTL, so a holder that crashes blocks it for ever. ${worker} was paused for ${Math.round(pausedMs / 1000)} s while it held the key, and no other instance took it over`,
    evidence: (evidence, run) =>
      evidence.code === "unexpiring-key"
        ? (expiries.lostExpiry(evidence, run) ?? expiries.endlessKey(evidence, run))
        : blockedByUnreadableKey(evidence, run),
  },
  "wrong-expiry": {
    mistake: "the key's expiry is not the TTL that was asked for",
    fix: "Set the requested TTL, and in the right unit: milliseconds for PX and PEXPIRE, seconds for EX and EXPIRE",
    culprit: lines.lastWrite,
    explains: [...OVERLONG_LEASE_CAUSES, "early-delete", "no-recovery", "no-verdict"],
    isShare: true,
    change: expiries.pastExpiry,
    loss: overrun.shortExpiry,
    evidence: (evidence, run) => expiredCollection(evidence, run) ?? expiries.wrongExpiry(evidence, run),
  },
  overwrite: {
    mistake: "the lock can overwrite the key of another holder",
    fix: "Create the key only with SET key value NX PX ttl, which leaves a live key alone",
    parts: ["acquire"],
    culprit: lines.lastWrite,
    risk: {
      cause:
        "A SET replaces the key, whoever holds it. If a holder is late, it replaces the key of the next holder",
      fix: "Change an existing key in a Lua script, and only if it still has this caller's value",
    },
    explains: ["lease-overlap", "no-verdict"],
    leadsTo: ["retaken-key"],
    change: overwrite,
    lapse: ({ how, hold, key, seqs }, { history }) =>
      how === "replaced" && {
        cause: `a SET replaced ${hold.worker}'s key on ${key.node}`,
        seqs,
        ...lateRenewalFix(history, endingOf(history, key)),
      },
  },
  "get-then-del": {
    mistake: "the lock checks the key and deletes it in separate commands",
    fix: "Compare and delete in one Lua script",
    parts: ["release"],
    culprit: lines.lastWrite,
    risk: {
      cause:
        "GET and DEL are separate commands. If the key expires between them, DEL removes the key of the next holder",
    },
    // If two callers share a connection, one may use up the record of the other's GET. That DEL then looks unchecked.
    explains: ["unchecked-delete"],
    change: racingDelete,
  },
  "unchecked-delete": {
    mistake: "the lock deletes the key without checking whose it is",
    fix: "Delete in a Lua script, and only if the key still has this caller's value",
    parts: ["release"],
    culprit: lines.lastWrite,
    risk: {
      cause:
        "The release never compares the key's value. If a holder is late, it removes the key of the next holder",
    },
    change: (change, run) => !facts.mayBeInjected(run.history, change.event) && uncheckedDelete(change, run),
  },
  "unchecked-extension": {
    mistake: "the lock sets the expiry without an atomic check of the owner",
    fix: "Extend in a Lua script, and only if the key still has this caller's value",
    hiddenByEarlyExpiry: "unless the lock renews",
    parts: ["extend"],
    culprit: lines.lastWrite,
    risk: {
      cause:
        "The expiry is changed without an atomic check of the owner. If a holder is late, it changes the key of the next holder",
    },
    explains: ["separate-check"],
    // A node with a rival's key confirms such a renewal too.
    leadsTo: ["minority-extension", "unnoticed-expiry"],
    change: uncheckedExtension,
    minority: (minority, run) => callMistake("misdirected", minority, run),
    evidence: prolongedByRefusedAcquire,
  },
  "reused-value": {
    isOfSender: true,
    mistake: "several attempts use one owner value",
    fix: "Generate a new owner value for each attempt, so that a late undo cannot delete a live key",
    culprit: lines.withRole(lines.acquire),
    severity: (cited, run) =>
      findDangers(run.history, cited.holds).length > 0 ? "bug" : bugIfPromised("cleanup")(cited, run),
    tolerated: twoHolders("slow-link", "new value per attempt"),
    change: (change, { history }) =>
      isOwnDelete(change) &&
      !isByRival(change) &&
      change.event.atMs < (change.hold?.granted.atMs ?? 0) &&
      `${facts.changeText(history, change)}, and a later attempt was granted with the same value`,
  },
  "live-key-deleted": {
    mistake: "the lock deletes a key whose holder is still working",
    fix: "Keep each value in its own handle, delete it only after its lease has ended, and never use it for a second attempt",
    culprit: lines.lastWrite,
    // If a lock deletes its key at once, the lab cannot measure its lease.
    leadsTo: ["expired-grant", "wrong-expiry"],
    change: ownDelete,
  },
  "retaken-key": {
    mistake: "the renewal takes an expired key again, and hides the loss",
    fix: "Renew only a key that still has this client's value, and report the loss if it is gone",
    parts: ["extend", "heartbeat"],
    culprit: lines.lastWrite,
    explains: OVERLONG_LEASE_CAUSES,
    evidence: ({ code, sentence }) => code === "retaken-key" && sentence,
  },
  "stopped-renewal": {
    mistake: "the lock does not renew its key in time, and the work goes on",
    fix: "Give each lease its own renewal timer and owner value. After an error, renew again or stop the work",
    culprit: lines.renewal,
    isLateness: true,
    evidence: stoppedRenewal,
    lapse: abandonedLease,
  },
  "renewal-after-release": {
    mistake: "the renewal goes on after the work has ended",
    fix: "Stop the renewal before sending the release, whether or not the release succeeds. A renewal that is still in flight must not schedule another",
    culprit: lines.lastWrite,
    explains: ["no-recovery", "missing-release", "hung-call"],
    evidence: lingeringRenewal,
  },
  "orphan-renewal": {
    mistake: "an acquire that gave up keeps renewing a key",
    fix: "When an acquire gives up, stop its attempts and its renewal, and release a key that it gets too late. Delete that key only if it has this attempt's value",
    culprit: lines.firstWrite,
    explains: ["no-recovery", "hung-call"],
    evidence: seen.orphanRenewal,
  },
  "late-attempt": {
    mistake: "an acquire that gave up goes on trying",
    fix: "Check the deadline in the retry loop, before each attempt. A timeout or Promise.race does not stop that loop. If an attempt succeeds too late, delete its key only if that key still has the attempt's value",
    culprit: lines.firstWrite,
    explains: ["no-recovery", "hung-call"],
    evidence: ({ code, sentence }) => code === "late-attempt" && sentence,
  },
  "missing-release": {
    mistake: "the key stays after the work has ended",
    fix: "Send the release to every node with the key and value of its acquire, and fall back to EVAL after NOSCRIPT",
    culprit: lines.withRole(lines.release),
    severity: (cited, run) =>
      neverReleases(run.history) || citesFailedJob(cited) ? "bug" : bugIfPromised("cleanup")(cited, run),
    tolerated: {
      fault: "errors",
      harm: "key is left",
      remedy: "retry the release",
      remedyIn: ({ history }) => (unloadedScripts(history).length > 0 ? "fall back to EVAL" : undefined),
    },
    evidence: unreleasedKey,
  },
  "missing-undo": {
    mistake: "a failed attempt leaves its key behind",
    fix: "Undo a failed attempt: send the release with its owner value to each node that you asked, even after a timeout or a broken connection",
    culprit: lines.firstWrite,
    severity: (cited, run) => (citesUndisturbedCall(cited) ? "bug" : bugIfPromised("cleanup")(cited, run)),
    tolerated: { fault: "slow-link", harm: "key is left", remedy: "undo a failed acquire" },
    evidence: (evidence, run) => blockedByOwnAttempts(evidence, run) ?? leftoverAttempt(evidence, run),
  },

  // Grants.
  "minority-grant": {
    mistake: "the acquire succeeds although Redis has not granted the lock",
    fix: "Count an error or a timeout as a refusal, require a majority of all configured nodes, and give every client the same node list. If the acquire fails, do not run the work",
    culprit: lines.withRole(lines.citedCall),
    severity: ofMinority,
    tolerated: twoHolders("replaced-server", "use one node list"),
    // If a second caller of a process is granted the lock without setting a key, it seems to share the first caller's
    // value. So `shared-owner` is only a symptom here.
    explains: ["shared-owner", "unprotected-lease", "lease-overlap"],
    leadsTo: [
      ...OVERLONG_LEASE_CAUSES,
      "old-vote",
      "unrenewed-expiry",
      "expired-grant",
      "validity-from-replies",
      // The undo of the attempt that failed then seems to delete a granted key.
      "reused-value",
      "live-key-deleted",
      "no-verdict",
    ],
    minority: (minority, run) =>
      minority.grant.kind === "acquire-granted" && callMistake("unsupported", minority, run),
    change: (change, run) => callMistake("unsupported", grantFromMemory(run.history, change), run),
    entry: (entry) =>
      hasTooFewVotes(entry) &&
      `${section.enteredText(entry)} with keys on ${listText(entry.voters)}; the quorum is ${entry.quorum}`,
  },
  "minority-extension": {
    mistake: "a renewal counts although Redis has not confirmed it",
    fix: "Report an extension as successful only if a majority of all configured nodes extended the key",
    culprit: lines.renewal,
    severity: ofMinority,
    tolerated: twoHolders("replaced-server", "use one node list"),
    leadsTo: OVERLONG_LEASE_CAUSES,
    evidence: (evidence, run) => !evidence.holds.some(lacksDeadline) && ignoredRefusal(evidence, run),
    loss: (loss, run) => renewalMistake("minority", loss, run),
    minority: (minority, run) => callMistake("unsupported", minority, run),
  },
  "expired-grant": {
    isOfSender: true,
    mistake: "the acquire does not check how long it took",
    fix: "Read the clock again after the replies, and fail the attempt if no validity remains",
    inArticle: "cause",
    hiddenByEarlyExpiry: "always",
    culprit: lines.withRole(lines.citedCall),
    severity: ofLateGrant,
    tolerated: twoHolders("slow-link", "refuse a late grant"),
    entry: ({ expired, ...entry }) =>
      expired !== undefined &&
      entry.wasRenewed !== true && {
        cause: `${section.enteredText(entry)} on a majority that included ${expired.node}'s vote from ${Math.round(entry.hold.granted.atMs - expired.fromMs)} ms earlier, which had expired`,
        seqs: entry.seqs,
        fix: "If the lock comes from a library, the defect is in that library. Give its Redis clients a command timeout well below the TTL, or replace redlock 5 with @redlock-lab/coordinator/drop-in, which also needs the setting restartGuard. In a lock of your own, read the clock again after the replies, and fail the attempt if no validity remains",
      },
    evidence: (evidence, run) => facts.isLate("acquire-granted", evidence, run) && evidence.sentence,
    loss: (loss) =>
      loss.outlivedBy === "silence" &&
      loss.key.toMs <= loss.hold.granted.atMs &&
      `${facts.expiredText(loss)}, before the grant at ${formatMs(loss.hold.granted.atMs)} ms`,
  },
  "expired-extension": {
    isOfSender: true,
    mistake: "an extension succeeds after the lease has ended",
    fix: "Fail an extension whose quorum arrives after the old deadline",
    culprit: lines.withRole(lines.citedCall),
    evidence: (evidence, run) => facts.isLate("extend-granted", evidence, run) && evidence.sentence,
  },

  // Leases that outlive their keys.
  "ignored-loss": {
    mistake: "the holder works on after it has lost its lock",
    fix: "Check the result of every renewal, and stop the work as soon as one is refused",
    hiddenByEarlyExpiry: "always",
    isLateness: true,
    culprit: lines.renewal,
    adapterFix: NO_PROMISE_OF_LOSS,
    leadsTo: ["unnoticed-expiry"],
    evidence: ({ code, holds, seqs }, run) => code === "unbacked-lease" && ignoredLoss(holds[0], seqs, run),
    loss: ({ outlivedBy, hold, seqs }, run) => outlivedBy === "silence" && ignoredLoss(hold, seqs, run),
    overstay: ({ hold, notice, ttlMs }) => {
      if (notice === undefined || notice.workedMs < ttlMs) return undefined;
      const { atMs, isRefusal, workedMs, seqs } = notice;
      const when = isRefusal ? "its renewal was refused" : "it woke up with an expired lock";
      const cause = `${hold.worker} worked for another ${Math.round(workedMs)} ms after ${when} at ${formatMs(atMs)} ms`;
      const fix =
        "Compare the clock with the lease's deadline before each step of the work, and stop once it has passed";
      return { cause, seqs, ...(!isRefusal && { fix }) };
    },
  },
  "unnoticed-expiry": {
    mistake: "the holder is not stopped when its key expires",
    fix: "Start a timer with each confirmed renewal, and stop the work when it runs out. An error or a timeout confirms nothing",
    hiddenByEarlyExpiry: "unless a lease ran out",
    quorumFix: "A renewal is confirmed only if a majority of all nodes renewed the key",
    parts: ["heartbeat"],
    culprit: lines.renewal,
    adapterFix: NO_PROMISE_OF_LOSS,
    // If the cause cites a grant, the lock itself claimed a lease beyond its key, which is a bug. A service shows only
    // that its work went on. Its lock may have reported the loss, so that is only a missing safeguard.
    severity: withGoodClock(({ events }) =>
      events.some(({ kind }) => kind === "acquire-granted") ? "bug" : "safeguard",
    ),
    tolerated: twoHolders("cut-link", "stop work on a loss"),
    evidence: (evidence, run) =>
      evidence.code === "unbacked-lease" &&
      evidence.holds.some(lacksDeadline) &&
      (ignoredRefusal(evidence, run) ?? evidence.sentence),
    loss: outlived.unnoticedExpiry,
    lapse: (lapse) =>
      section.isCutOff(lapse) &&
      lapse.lateMs >= lapse.ttlMs &&
      `${section.cutOffText(lapse)}; it worked for another ${lapse.lateMs} ms`,
  },
  "shortened-expiry": {
    mistake: "an extension shortens the key's expiry",
    fix: "Set the new expiry only if it is later than the current one",
    culprit: lines.lastWrite,
    loss: outlived.loweredExpiry,
  },
  "unrenewed-expiry": {
    mistake: "a call claims a new lease, but keeps the old expiry",
    fix: "Set the expiry again whenever an acquire succeeds, also on re-entry, or claim only the time that the key has left",
    culprit: lines.withRole(lines.citedCall),
    explains: ["lease-outlives-keys", "unprotected-lease", "lease-overlap"],
    leadsTo: ["minority-extension"],
    loss: outlived.keptExpiry,
    minority: (minority, run) => callMistake("unrenewed", minority, run),
  },
  "old-vote": {
    isOfSender: true,
    mistake: "the acquire counts a key of an earlier attempt",
    fix: "Use a new owner value for each attempt, and count only the keys that this attempt set",
    culprit: lines.withRole(lines.citedCall),
    isShare: true,
    loss: overrun.oldVote,
  },
  "validity-from-replies": {
    mistake: "the lease is counted from the reply, not from the request",
    fix: "Read the clock before each attempt sends its first command, and add the TTL minus drift to that time",
    culprit: lines.withRole(lines.lastWrite),
    explains: ["lease-outlives-keys", "unprotected-lease"],
    isShare: true,
    loss: (loss, run) => overrun.lateStart(loss, run) ?? renewalMistake("late-start", loss, run),
  },
  "lease-outlives-keys": {
    mistake: "the lock claims more time than its key has",
    fix: "Time the lease on a monotonic clock from before the first command, and subtract a drift allowance",
    culprit: lines.withRole(lines.lastWrite),
    severity: withGoodClock(),
    tolerated: twoHolders("client-clock", "use a monotonic clock"),
    explains: ["unprotected-lease"],
    evidence: ({ code, sentence }) => code === "unbacked-lease" && sentence,
    loss: (loss, run) => outlived.overclaim(loss, run) ?? renewalMistake("overclaim", loss, run),
  },
  "cached-error": {
    mistake: "the process keeps an old error, and never locks again",
    fix: "Do not keep a rejected promise, such as that of SCRIPT LOAD or of a connection. Clear it in a catch, so that the next call tries again",
    explains: ["no-recovery"],
    evidence: seen.cachedError,
  },
  "closed-client": {
    mistake: "the Redis client has stopped reconnecting",
    fix: RECONNECT,
    explains: ["no-recovery"],
    evidence: closedClient,
  },
  "undecided-vote": {
    isOfSender: true,
    mistake: "a call never returns if the votes are split",
    fix: "Fail the attempt as soon as a majority for it is impossible, or when every node has answered",
    culprit: lines.withRole(lines.openCall),
    explains: ["hung-call"],
    evidence: seen.undecidedCall,
  },
  "unbounded-wait": {
    mistake: "a call waits for Redis without a time limit",
    fix: "Give every command a timeout; with several nodes, ask them in parallel and stop once a quorum is reached or impossible",
    isWait: true,
    severity: bugIfPromised("time-limits"),
    tolerated: {
      fault: "slow-link",
      harm: "calls hang",
      remedy: "add a command timeout",
      remedyIn: ({ plan }) =>
        plan?.faults.every(({ fault }) => fault.kind === "errors") === true ? "limit the retries" : undefined,
    },
    evidence: (evidence, run) => {
      const cause = longWaitText(run, evidence);
      return cause !== undefined && { cause, seqs: evidence.seqs.slice(0, 1) };
    },
  },

  // Failures while only a minority is down.
  "unasked-server": {
    isOfSender: true,
    mistake: "the lock gives up before it has asked every server",
    fix: "Ask every server, and not only a majority. Count an error or a timeout as one no, and fail only if fewer than a majority of all servers said yes",
    ...MINORITY_FAILURE,
    evidence: down.unaskedServer,
  },
  "large-quorum": {
    mistake: "the lock demands more than a majority of its servers",
    fix: "Require Math.floor(n / 2) + 1 of the n servers, in the acquire and in the renewal. If the lock demands more on purpose, pass --accept large-quorum",
    ...MINORITY_FAILURE,
    evidence: down.largeQuorum,
  },
  "overcounted-time": {
    isOfSender: true,
    mistake: "the lock counts too much of its TTL as spent",
    fix: "Read the clock once before each attempt and once after its replies. Refuse only if ttl - elapsed - drift is 0 or less, with all three in milliseconds and a drift of about 1% of the TTL. If the lock keeps a larger margin on purpose, pass --accept overcounted-time",
    ...MINORITY_FAILURE,
    evidence: down.overcountedTime,
  },
  "aborted-round": {
    isOfSender: true,
    mistake: "an error or a timeout of one server fails the whole call",
    fix: "Give each server's command its own timeout and its own catch, and count a failure as one no, as in Promise.all(servers.map((server) => ask(server).catch(() => null))). Fail only if fewer than a majority said yes",
    ...MINORITY_FAILURE,
    evidence: down.abortedRound,
  },

  // Faults of the nodes.
  failover: {
    kind: "limit",
    mistake: "a failover loses a held key",
    fix: "Keep a promoted or replaced server from voting for the maximum TTL, or check fencing tokens",
    fixIfFenced: "Keep a promoted or replaced server from voting for the maximum TTL",
    hasFix: (run) => claims.hasGuard(run) && claims.isFenced(run),
    severity: lostServerUnder(),
    tolerated: twoHolders("failover", "use fencing tokens"),
    fault: breaking("fail-over", "exchange"),
    lapse: ({ how, hold, key }) =>
      how === "split"
        ? `node ${key.node} had two primaries during a failover, and only ${key.server ?? "one"} had ${hold.worker}'s key`
        : how === "failed-over" &&
          `node ${key.node} failed over to a replica that lacked ${hold.worker}'s key`,
    loss: (loss, { history }) =>
      wasReplaced(history, loss.key) && `node ${loss.key.node} changed servers and ${facts.lostText(loss)}`,
  },
  // On real servers, exchanging a node takes time. The history then shows a restart, and this row matches instead of
  // `failover`.
  "restarted-empty": {
    kind: "limit",
    mistake: "a restart loses a held key",
    fix: "Use appendfsync always, or keep a restarted node from voting for the maximum TTL",
    inArticle: "cause",
    hasFix: claims.hasGuard,
    severity: lostServerUnder("stale-disk"),
    tolerated: {
      fault: "empty-restart",
      harm: "two holders",
      remedy: "use appendfsync always",
      remedyIn: remedyBeyondFsync,
    },
    fault: (breach, run) =>
      breach.assumption === "stale-disk"
        ? { cause: breach.text, seqs: breach.seqs, fix: seen.WAIT_AFTER_RESTORE }
        : breaking("restart-empty", "power-loss")(breach, run),
    loss: seen.emptyRestart,
  },
  "key-removed": {
    kind: "limit",
    mistake: "Redis evicts or flushes a held key",
    fix: "Use dedicated nodes with maxmemory-policy noeviction, and never flush them or delete their keys",
    severity: rateRemoval,
    tolerated: twoHolders("lost-key", "never evict or flush"),
    fault: breaking("eviction", "flush"),
    loss: ({ hold, key: { node, end } }) =>
      (end.kind === "flushed" || end.kind === "evicted") &&
      `${hold.worker}'s key on ${node} was ${end.kind} during the lease`,
  },
  "clock-jump": {
    kind: "limit",
    mistake: "a jump of a server's clock expires a held key",
    fix: "Slew node clocks instead of stepping them, or check fencing tokens",
    inArticle: "cause",
    fixIfFenced: "Slew node clocks instead of stepping them",
    severity: limitUnder("clock-jump"),
    tolerated: twoHolders("clock-jump", "slew clocks, never step them"),
    fault: breaking("clock-jump"),
    loss: (loss) =>
      loss.key.end.kind === "expired-by-jump" &&
      `node ${loss.key.node}'s clock jumped by ${formatMs(loss.key.end.byMs)} ms, so it ${facts.lostText(loss)}`,
  },
  "clock-drift": {
    kind: "limit",
    mistake: "a server's fast clock expires a held key",
    fix: "Subtract a drift allowance that covers the clocks' rate error",
    severity: limitUnder("drift"),
    tolerated: twoHolders("fast-clock", "allow for more drift"),
    fault: driftBeyondAllowance,
    loss: expiryByFastClock,
  },

  // Holders that were late.
  "holder-paused": {
    kind: "limit",
    mistake: "a paused holder goes on after its lock has expired",
    fix: "Make the resource check fencing tokens; no lease can stop a paused client",
    inArticle: "cause",
    hasFix: claims.isFenced,
    severity: (cited, run) =>
      cited.events.some(({ kind }) => kind === "write-judged")
        ? "safeguard"
        : withGoodClock(limitUnder("suspend"))(cited, run),
    tolerated: lateHolder("long-pause"),
    fault: breaking("suspend"),
    lapse: (lapse) =>
      lapse.how === "expired" &&
      lapse.hindrance === "pause" &&
      `${lapse.hold.worker} was paused, and ${section.expiryText(lapse)}`,
    loss: ({ hold, key, outlivedBy }, run) => outlivedBy === "suspension" && pausedAt(key.toMs, hold, run),
    evidence: (evidence, run) => {
      const late = facts.lateWriteOf(run.history, evidence);
      if (late === undefined || !facts.wasPausedAt(run.history, late.hold, late.endMs)) return undefined;
      const { hold, endMs, seqs } = late;
      // If the lease has no deadline, `endMs` is the start of the pause, where the lab cuts such a lease off. The
      // sentence needs the time at which the key really expired, which is later.
      const expiredMs = hold.grant.deadlineMs === null ? facts.keyExpiryMs(run.history, hold) : endMs;
      const paused = expiredMs !== undefined && pausedAt(expiredMs, hold, run);
      return {
        cause: paused ? paused.cause : `${hold.worker} was paused during its lease, and wrote afterwards`,
        seqs,
      };
    },
  },
  // Only the audit of a capture reports this. It cannot tell slow work from a pause.
  "late-holder": {
    mistake: "a holder works on after its lock has expired",
    fix: "Renew the lock during the work, or choose a TTL above the longest hold. That does not help against a pause, so make the resource check fencing tokens",
  },
  "slow-heartbeat": {
    kind: "limit",
    mistake: "one failed renewal loses the lock",
    fix: "Renew every third of the TTL, and go on renewing after an error until the key expires",
    parts: ["heartbeat"],
    culprit: lines.renewal,
    severity: () => "safeguard",
    tolerated: twoHolders("errors", "renew at TTL/3 + retry"),
    evidence: slowHeartbeat,
  },
  "late-write": {
    kind: "limit",
    mistake: "a write arrives after its lock has expired",
    fix: "Make the resource check fencing tokens; a deadline check only narrows the window",
    inArticle: "cause",
    severity: () => "safeguard",
    tolerated: lateHolder("slow-write"),
    evidence: (evidence, { history }) => {
      const late = facts.lateWriteOf(history, evidence);
      if (late === undefined || late.endMs <= late.hold.granted.atMs) return undefined;
      const cause = `${late.hold.worker}'s write arrived ${formatMs(late.lateMs)} ms after its lease had ended`;
      return { cause, seqs: late.seqs };
    },
  },

  // Critical sections of a service.
  "expired-early": {
    kind: "limit",
    mistake: "a holder works on after the lab has expired its lock",
    fix: "Make the resource check fencing tokens; no lease can stop a holder that does not know of its loss",
    hasFix: claims.isFenced,
    severity: () => "limit",
    tolerated: lateHolder("long-pause"),
    lapse: ({ how, hold, key }) =>
      how === "expired-early" &&
      `the lab expired ${hold.worker}'s lock at ${formatMs(key.toMs)} ms, as if its TTL had run out`,
  },
  "holder-cut-off": {
    kind: "limit",
    mistake: "a holder that is cut off works on without its lock",
    fix: "Make the resource check fencing tokens; a holder that is cut off learns of its loss too late",
    hasFix: claims.isFenced,
    severity: () => "limit",
    tolerated: lateHolder("cut-link"),
    lapse: (lapse) =>
      // A library that cannot renew its lock may release it while the work goes on. During a link fault, that counts as
      // being cut off, and not as an early release.
      lapse.how === "released" && lapse.hindrance === "link"
        ? lapse.isRenewing && `while its link was faulty, ${section.releaseText(lapse)}`
        : section.isCutOff(lapse) && section.cutOffText(lapse),
  },
  "unlocked-section": {
    mistake: "the work runs without the lock",
    fix: "Enter only after a successful acquire, on every path: skip the work if it was refused, timed out or got an error",
    entry: (entry) =>
      entry.voters.length === 0 &&
      `${section.enteredText(entry)} without a grant from the nodes${section.obstaclesText(entry)}`,
    evidence: ({ code, sentence, seqs }) =>
      code === "unlocked-section" && {
        cause: sentence,
        seqs,
        fix: "Do not call the job from a catch that also receives the errors of the job or the release. To retry the job, await the retry before the release, or acquire the lock again",
      },
  },
  // This is the cause even if a fault hit one of the holders.
  "wrong-key": {
    mistake: "two holders lock different keys for one resource",
    fix: "Build the lock's key from the resource alone, in the same way in every instance",
    keys: ({ holds: [first, second], keys }) =>
      `${first.worker} locked ${keys[0]} and ${second.worker} locked ${keys[1]}, both for ${first.resource}`,
  },
  "early-release": {
    mistake: "the lock is released before the work has ended",
    fix: "Await the work before the release, and print the leave line between the two",
    lapse: (lapse) => lapse.how === "released" && section.releaseText(lapse),
  },
  // A leader is a holder that keeps renewing, and whose section never ends by itself, even while it is cut off.
  "stale-leader": {
    mistake: "a leader does not step down when it loses its lock",
    fix: "Step down one TTL after the last confirmed renewal was sent, even if later ones fail or hang",
    hiddenByEarlyExpiry: "unless a lease ran out",
    isLateness: true,
    overstay: ({ hold, key, besideMs, ttlMs }) =>
      besideMs !== undefined &&
      besideMs >= ttlMs &&
      `${hold.worker} lost its lock at ${formatMs(key.toMs)} ms, and stayed beside its successor for ${Math.round(besideMs)} ms`,
    // `expired-grant` has already matched if the key was never renewed.
    entry: ({ expired, ...entry }, { history }) =>
      expired !== undefined &&
      !history.header.fencing &&
      entry.hold.fencingToken === undefined && {
        cause: `${section.enteredText(entry)}, although its last renewal had expired at ${formatMs(expired.toMs)} ms`,
        seqs: [entry.hold.granted.seq, ...expired.seqs.slice(-1)],
      },
  },
  "short-ttl": {
    mistake: "the work takes longer than the lock lasts",
    fix: "Renew the lock during the work, or choose a TTL above the longest critical section",
    hiddenByEarlyExpiry: "always",
    isLateness: true,
    lapse: (lapse) =>
      lapse.how === "expired" && {
        cause: `${lapse.hold.worker} was running and connected, but ${section.expiryText(lapse)}, ${lapse.lateMs} ms before the end of its critical section`,
        seqs: lapse.seqs,
        ...(lapse.isRenewing && {
          fix: "Keep renewing until the work ends, well within the TTL, and from a thread that the work cannot block",
        }),
      },
  },
} satisfies Record<string, CauseRow>;

export type CauseCode = keyof typeof ROWS;

export const CAUSES: Readonly<Record<CauseCode, CauseRow>> = ROWS;

function remedyBeyondFsync(run: KnownRun): string | undefined {
  // The lock already has the usual defence.
  if (claims.hasGuard(run)) return "use fencing tokens";
  const restoresOlderData = run.plan?.faults.some(({ fault }) => "snapshotAgeMs" in fault) === true;
  return restoresOlderData ? "delay restarts by a TTL" : undefined;
}

/** If a lock gives some keys an expiry, then a key that never got one has missed a separate command. */
const setsAnyExpiry = (history: History): boolean =>
  eventsAmong(history, ["key-set", "key-raised"]).some(({ expiresInMs }) => expiresInMs !== null);

/**
 * The lock stayed blocked, and a key without an expiry was left. This rule is for keys that the lab cannot read, such
 * as sorted sets. A readable key is reported as `unexpiring-key`.
 */
function blockedByUnreadableKey(
  { code, sentence, seqs }: Evidence,
  { history }: KnownRun,
): Observation | undefined {
  if (code !== "no-recovery") return undefined;
  const key = eventsOf(history, "key-found").find(({ expiresInMs }) => expiresInMs === null);
  if (key === undefined || knownOf(history).hasReadableKeys) return undefined;
  return { cause: `${key.resource} has no expiry on ${key.node}: ${sentence}`, seqs: [...seqs, key.seq] };
}

/** W2's SETNX is refused, but W2 still sends its EXPIRE. So W2 prolongs the key that keeps it out. */
function prolongedByRefusedAcquire(evidence: Evidence, run: KnownRun): Observation | false | undefined {
  const { history } = run;
  const lastExtensions = facts.blockersOf(history, evidence).flatMap((key) => {
    const writesAfterCreation = writesOf(history, key).slice(1);
    return writesAfterCreation.slice(-1);
  });
  return lastExtensions.map((write) => refusedAcquireExtends(changeOf(history, write), run)).find(Boolean);
}

/** Whether the key remained because the job of a `withLock` threw, and not because of a fault. */
const citesFailedJob = ({ events: [first] }: claims.Cited): boolean =>
  first?.kind === "job" || first?.kind === "job-threw-at-once";

function unreleasedKey(evidence: Facts["evidence"], { history }: KnownRun): Observation | undefined {
  const { code, sentence, seqs } = evidence;
  const [event] = evidence.events;
  const [hold] = evidence.holds;
  if (event?.kind === "job-threw-at-once") return { cause: sentence, seqs, fix: seen.CALL_IN_TRY };
  if (code === "scriptless-release") return { cause: sentence, seqs, fix: seen.FALL_BACK_TO_EVAL };
  if (code === "missing-release") return { cause: sentence, seqs, ...seen.releaseFix(history, hold?.id) };
  if (code !== "leftover-key" || event?.kind !== "key-found") return undefined;
  const wasGranted = holdsByValue(history).has(event.value);
  if (!wasGranted) return undefined;
  const cause = `${hold?.worker ?? "a holder"}'s key on ${event.node} remained after its lease had ended`;
  return { cause, seqs, ...seen.releaseFix(history, hold?.id) };
}

/** Whether a section began after an attempt that got some votes, but no quorum. */
function hasTooFewVotes({ voters, quorum, expired, wasRenewed }: Facts["entry"]): boolean {
  if (voters.length === 0 || wasRenewed === true) return false;
  // Every `entry` lacks a valid lease. So if no key had expired, the votes were too few.
  return expired === undefined || voters.length < quorum;
}

/**
 * Rates a flush or an eviction. The same faults excuse both: `lostDataUnder` adds the clock faults itself. But only after
 * a flush does a lock without a restart guard lack a safeguard.
 */
function rateRemoval(cited: claims.Cited, run: KnownRun): Severity {
  const wasFlushed = cited.events.some((event) => event.kind === "key-deleted" && event.cause === "flushed");
  const rate = wasFlushed
    ? lostDataUnder("eviction", "flush")
    : limitUnder("eviction", "flush", "clock-jump", "drift");
  return rate(cited, run);
}

/**
 * Whether the evidence is about fencing tokens that a foreign lock issues itself. If the lab's own clients get bad
 * tokens, the scenario has arranged that, and no cause is needed.
 */
const isAboutForeignLockTokens = ({ code }: Facts["evidence"], run: KnownRun): boolean =>
  (code === "repeated-token" || code === "falling-token") && claims.isTextbook(run);

const pausedAt = (atMs: number, hold: Hold, { history }: KnownRun): Exclude<Observation, string> | false =>
  facts.wasPausedAt(history, hold, atMs) && {
    cause: `${hold.worker} was paused, and its lock expired at ${formatMs(atMs)} ms, during the pause`,
    seqs: [hold.granted.seq],
  };

/** The severities of violations whose cause has no row. */
export const UNNAMED = {
  unknown: "bug",
  /** The fault `delete-key`. */
  injected: "limit",
  /** A paused holder of a lock that has neither keys nor a deadline to check. */
  pausedWithoutDeadline: "safeguard",
} as const satisfies Record<string, Severity>;

/**
 * Whether fencing makes an overlap in a service harmless. It does so for a holder that is late. It does not excuse any
 * other bug, such as work without the lock.
 */
export function isFencedOff(cause: Rated | undefined, { header }: History): boolean {
  return header.fencing && (cause?.severity !== "bug" || CAUSES[cause.code].isLateness === true);
}

interface Rated {
  readonly code: CauseCode;
  readonly severity: Severity;
}

export const ofServiceOverlap = (cause: Rated | undefined, history: History): Severity =>
  isFencedOff(cause, history) ? "limit" : (cause?.severity ?? UNNAMED.unknown);

/**
 * Rates a stale write or a lost update of a service. If the writer had a fencing token, the store should have rejected
 * the write, so that is a bug. Otherwise the write takes the worst severity of its causes.
 * @param causes the severities that the writer's overlaps give it (`ofWriteIn`), and those of the late writes that it
 * follows from (setbacks.ts).
 */
export function ofServiceWrite(hold: Hold | undefined, causes: readonly Severity[]): Severity {
  if (hold === undefined || hold.fencingToken !== undefined) return "bug";
  return worstOf(causes) ?? UNNAMED.unknown;
}

/**
 * Rates a write that an overlap spoiled. A limit becomes a missing safeguard, because fencing would have prevented the
 * harm. After an early expiry it stays a limit: the holder may check its own deadline, which had not passed.
 */
export const ofWriteIn = (overlap: Severity, cause: CauseCode | undefined): Severity =>
  overlap === "limit" && cause !== "expired-early" ? "safeguard" : overlap;

const MISUSES: readonly CauseCode[] = ["unlocked-section", "wrong-key", "early-release", "short-ttl"];

/**
 * Whether a cause is probably a wrong diagnosis that a more frequent cause has produced.
 *
 * If a service's history does not record who sent each command, its sections were matched to leases by time alone. A
 * misuse of the lock, or a DEL without an owner check, then gives some sections the wrong lease. Those sections look
 * like a different misuse. So only the most frequent of these causes is named.
 */
export const isImitation = (code: CauseCode, countOf: (code: CauseCode) => number): boolean =>
  MISUSES.includes(code) && Math.max(...MISUSES.map(countOf), countOf("unchecked-delete")) > countOf(code);

/** A piece of evidence. `ofLeases` returns the worst severity among the reasons why its leases were unprotected. */
export type Symptom = Facts["evidence"] & { readonly ofLeases: () => Severity | undefined };

interface SymptomRow extends Traits {
  /** Set if the severity depends on whether the lock makes this promise, and not on the cause. */
  readonly promise?: LockPromise;
  readonly severity: Rating<Symptom>;
  /** Advice for a symptom without a proven cause. It names something that the history shows the lock to lack. */
  readonly fix?: (evidence: Evidence, run: KnownRun) => string;
  readonly culprit?: lines.CulpritFinder;
}

const broken = (promise: LockPromise): SymptomRow => ({ promise, severity: bugIfPromised(promise) });
const RATED_BY_LEASES: SymptomRow = { severity: ({ ofLeases }) => ofLeases() ?? "bug" };
const SLOW: SymptomRow = {
  promise: "progress",
  severity: (symptom, run) =>
    facts.isBlockedByLateKeys(run.history, symptom) ? "limit" : bugIfPromised("progress")(symptom, run),
};

const rateTokens: Rating = ({ holds }, run) => (claims.lacksDurableCounter(holds, run) ? "safeguard" : "bug");

const rateChange: Rating = ({ events }, run) => {
  const last = events.at(-1);
  return isKeyEvent(last) && clockTakeoverText(changeOf(run.history, last), run) ? "safeguard" : "bug";
};

/**
 * Rates a stale write or a lost update. Fencing would have stopped it, so without fencing it is at least a missing
 * safeguard. If the lab's own tokens fail to stop it, that is no bug of the lock.
 */
const rateWrite: Rating<Symptom> = (symptom, run) => {
  if (claims.isFenced(run) && !hasLabTokens(run.history))
    return symptom.ofLeases() ?? rateTokens(symptom, run);
  return symptom.ofLeases() === "bug" ? "bug" : "safeguard";
};

/** The symptoms, by the code of their evidence. Evidence whose code is not listed is a bug. */
export const SYMPTOMS: Readonly<Partial<Record<string, SymptomRow>>> = {
  "lease-overlap": { ...RATED_BY_LEASES, inArticle: "harm" },
  "unprotected-lease": RATED_BY_LEASES,
  "no-quorum": {
    // A deleted key explains an unprotected lease, but not an extension that succeeded without that key.
    severity: (symptom, run) =>
      isTestOf("lost-key", run.plan) ? "bug" : RATED_BY_LEASES.severity(symptom, run),
  },
  "late-grant": { severity: ofLateGrant },
  "section-overlap": {
    inArticle: "harm",
    // If a worker released the lock before the overlap began and went on working, that is its own bug. Otherwise the
    // overlap is as severe as whatever left the leases unprotected. If they were protected, a holder outlived its
    // lease, which no lock can prevent. But a lock that renews itself could have kept an undisturbed holder's lease.
    severity: (overlap, { history }) => {
      const { holds, fromMs, ofLeases } = overlap;
      if (holds.some(({ ending, believedUntil }) => ending === "released" && believedUntil.atMs <= fromMs))
        return "bug";
      const hasStoppedRenewing =
        lateHolderIn(overlap, history) === "undisturbed" && renewalIn(history) !== undefined;
      return ofLeases() ?? (hasStoppedRenewing ? "safeguard" : "limit");
    },
  },
  "stale-write": {
    inArticle: "harm",
    severity: rateWrite,
    fix: (_, run) => {
      if (hasLabTokens(run.history)) return LATE_TOKEN_FIX;
      return claims.isFenced(run) ? seen.NO_FIX : "Make the resource check fencing tokens";
    },
  },
  "lost-update": { severity: rateWrite, fix: (_, run) => (hasLabTokens(run.history) ? LATE_TOKEN_FIX : "") },
  "falling-token": { severity: (symptom, run) => symptom.ofLeases() ?? rateTokens(symptom, run) },
  "repeated-token": { severity: rateTokens },
  "foreign-change": {
    severity: (cited, run) =>
      cited.events.some((event) => facts.isInjected(event, run)) ? "limit" : rateChange(cited, run),
  },
  "overwritten-key": { severity: rateChange },
  "early-delete": { severity: rateChange },
  "leftover-key": broken("cleanup"),
  "missing-undo": broken("cleanup"),
  "scriptless-release": broken("cleanup"),
  "reused-value": broken("cleanup"),
  "late-call": { ...broken("time-limits"), fix: seen.lateCallFix, isWait: true },
  "slow-acquire": broken("time-limits"),
  "no-recovery": { severity: () => "bug", fix: silentClientFix },
  "late-recovery": SLOW,
  "no-progress": SLOW,
  "minority-failure": { severity: () => "bug", culprit: down.failedStep },
  "hung-call": { severity: () => "bug", fix: seen.lateCallFix, isWait: true },
  "aborted-run": {
    severity: () => "bug",
    fix: (_evidence, { history }) => seen.abortFix(history),
    culprit: lines.rejectedCommand,
  },
};
