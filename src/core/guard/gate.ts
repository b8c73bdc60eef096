/**
 * Start here to read the restart guard. The gate decides whether a node's reply is a vote. A client has one for each node.
 *
 * A reply of `OK` is not enough, because the server may have lost another client's key. So the gate reads the server's state
 * *behind* the commands of a write, on the same connection. Whatever the server lost before it ran them shows in that
 * reading. The gate then judges the whole write once, in this order:
 *
 * 1. Is the guard valid, and is there no quarantine? A script has checked that itself. guard-keys.ts does so for a plain `SET`.
 * 2. If the guard is missing or that of another process, the server was flushed or restarted. admission.ts quarantines it.
 * 3. Have all readings come? If not, no reply counts.
 * 4. Until when may the server have lost a key? Each cause answers with a time.
 * 5. For each reply, the rule in loss.ts says: count, count later or refuse.
 *
 * The gate does no I/O. It asks a `ServerPort`.
 */
import type { GuardTerms, NodeReply } from "../../ports/command.ts";
import { TokenCounter } from "../fencing/token-counter.ts";
import { type Future, launch, start, type Steps } from "../future.ts";
import { isLate } from "../votes.ts";
import { Admissions } from "./admission.ts";
import { afterWrite, type Ballot, mayHold, type Motion, type Voter } from "./ballot.ts";
import { ClockWatch } from "./clock-watch.ts";
import { Evictions } from "./evictions.ts";
import { GuardKeys } from "./guard-keys.ts";
import { quarantineMsOf } from "./guard-record.ts";
import { type Loss, ruleOn } from "./loss.ts";
import type { ServerPort } from "./server-port.ts";
import type { Server } from "./server.ts";
import type { Objection, SetupCheck, Setups } from "./setups.ts";

/** The fixed facts about a node, and whom the gate asks. */
export interface GateOptions {
  /** The option of that name. */
  readonly neverEvicts: boolean;
  readonly port: ServerPort;
  readonly setups: Setups;
}

/** The questions that were written behind a ballot. */
interface Readings {
  readonly clock: Future<void> | undefined;
  readonly evictions: Future<void> | undefined;
  readonly setups: SetupCheck | undefined;
}

/** What speaks against the replies of a write. */
type Verdict = Objection | readonly Loss[];

const NO_READINGS: Readings = { clock: undefined, evictions: undefined, setups: undefined };
/** The share of a round's remaining time for which its vote waits for an admission. */
const ADMISSION_SHARE = 0.75;
const PENDING = "its guard is still being checked, after which it may be quarantined";
const COMPARE_AGAIN_MS = 10;

/** The gate of one node. */
export class Gate {
  readonly clock: ClockWatch;
  readonly evictions: Evictions;
  readonly admissions: Admissions;
  readonly #guardKeys: GuardKeys;
  readonly #counter: TokenCounter;
  readonly #port: ServerPort;
  readonly #setups: Setups;

  constructor({ neverEvicts, port, setups }: GateOptions) {
    this.clock = new ClockWatch(port, setups.marginMs);
    this.evictions = new Evictions(port, neverEvicts);
    this.admissions = new Admissions(port, setups);
    this.#guardKeys = new GuardKeys(port);
    this.#counter = new TokenCounter(port, this.clock.own);
    this.#port = port;
    this.#setups = setups;
  }

  /** Call for the first command of a write that has this motion. The driver adds the voters. */
  open(motion: Motion): Ballot {
    const { server, terms, purpose } = motion;
    const nowMs = this.#port.nowMs();
    const clearance = this.#setups.clear(motion, nowMs) ?? this.#guardKeys.clear(motion);
    return { server, terms, purpose, clearance, clearedAtMs: nowMs, sentAtMs: nowMs, voters: [] };
  }

  /**
   * Call just before the write leaves, unless the ballot is `free`. Each voter with a reply is counted in the end.
   * @param answered ends when each voter has its reply, or has failed.
   */
  judge(ballot: Ballot, answered: Future<void>): void {
    const { clearance } = ballot;
    ballot.sentAtMs = this.#port.nowMs();
    if (clearance.kind === "admit") this.#admit(ballot, ballot.voters, NO_READINGS);
    else if (clearance.kind === "withheld") launch(this.#withhold(ballot, clearance.reply));
    else launch(this.#judgeReplies(ballot, answered));
  }

  *#judgeReplies(ballot: Ballot, answered: Future<void>): Steps<void> {
    const { server, terms } = ballot;
    const counting = this.#counter.countBehind(ballot);
    // The clock is read after the guard's keys, so that it shows a gain which has expired their quarantine.
    const guardKeys = this.#guardKeys.readBehind(ballot);
    const readings = {
      setups: this.#setups.prepare(ballot),
      clock: terms && this.clock.read(terms),
      evictions: terms && start(this.evictions.read(server)),
    };
    yield* answered;
    if (guardKeys !== undefined) yield* this.#guardKeys.check(ballot, guardKeys);
    if (counting !== undefined) yield* this.#counter.distribute(ballot, counting, readings.clock);
    const unadmitted = ballot.voters.filter(({ reply }) => refusedGuardIn(reply) !== undefined);
    const voters = ballot.voters.filter(({ reply }) => reply && refusedGuardIn(reply) === undefined);
    if (unadmitted.length > 0) this.#admit(ballot, unadmitted, readings);
    if (voters.length === 0) return;
    const claimsVote = voters.some(({ reply }) => isClaim(ballot, reply));
    const verdict = yield* this.#verdictOn(ballot, readings, claimsVote);
    for (const voter of voters)
      if (voter.reply !== undefined) this.#count({ ballot, voter }, voter.reply, verdict);
  }

  /** Reads without a command. Otherwise an idle client would date a loss from its next acquire, and wait long after it. */
  watch(server: Server, terms: GuardTerms, isIdle: boolean): void {
    this.clock.watch(terms, isIdle);
    if (this.evictions.mayEvict) start(this.evictions.read(server));
  }

  /** Whether the node may have lost a single key at any time, or may evict one. */
  isInDoubt(terms: GuardTerms): boolean {
    return (
      this.evictions.mayEvict || this.evictions.evictedAtMs > -Infinity || this.clock.hasEverGained(terms)
    );
  }

  *#verdictOn(ballot: Ballot, readings: Readings, claimsVote: boolean): Steps<Verdict> {
    try {
      const other = readings.setups && (yield* readings.setups(claimsVote));
      if (other?.cause === "objection") return other;
      if (readings.clock !== undefined) yield* readings.clock;
      if (readings.evictions !== undefined) yield* readings.evictions;
      return other === undefined ? this.#singleLosses(ballot) : [other, ...this.#singleLosses(ballot)];
    } catch (failure) {
      return { cause: "objection", reply: this.#port.replyTo(failure) };
    }
  }

  #singleLosses({ terms, sentAtMs }: Ballot): readonly Loss[] {
    if (terms === undefined) return [];
    // An evicted key may have been a quarantine, so the wait needs that margin too.
    const eviction = this.evictions.lossAt(sentAtMs, quarantineMsOf(terms) + this.#setups.marginMs);
    return [eviction, this.clock.loss(terms)].filter((loss) => loss !== undefined);
  }

  #count(cast: Cast, reply: NodeReply, verdict: Verdict): void {
    if ("cause" in verdict) {
      this.#cast(cast, reply.kind === "unknown" ? reply : { ...verdict.reply, mayHaveRun: mayHold(reply) });
    } else if (verdict.length === 0) this.#cast(cast, reply);
    else this.#rule(cast, reply, verdict);
  }

  #rule(cast: Cast, reply: NodeReply, losses: readonly Loss[]): void {
    const { ballot, voter } = cast;
    const nowMs = this.#port.nowMs();
    const vote = ruleOn(voter, reply, { nowMs, losses });
    // For half of the round, the clocks that a new client has not read yet may still show that this one is not ahead.
    const hasTime = 2 * nowMs < ballot.sentAtMs + voter.untilMs && this.#port.isOpenOn(ballot.server);
    if (isLate(vote) && this.clock.expectsOthers && hasTime)
      this.#port
        .pause(COMPARE_AGAIN_MS)
        .whenEnded(() => this.#count(cast, reply, this.#singleLosses(ballot)));
    else this.#cast(cast, vote);
  }

  #cast({ ballot, voter }: Cast, vote: NodeReply): void {
    voter.count(this.#setups.noteVote(ballot, voter, vote));
  }

  /** None of these voters gets a grant. Each waits for the admission only while its round has time. */
  #admit(ballot: Ballot, voters: readonly Voter[], readings: Readings): void {
    const admitted = start(this.#admitAndJudge(ballot, refusedGuardIn(voters[0]?.reply), readings));
    for (const voter of voters) launch(this.#awaitAdmission({ ballot, voter }, admitted));
  }

  *#admitAndJudge(ballot: Ballot, guard: string | undefined, readings: Readings): Steps<Admitted> {
    const reply = yield* this.admissions.voteFor(ballot, guard);
    // The new guard's quarantine may have to cover a promotion or an eviction too.
    return { reply, verdict: yield* this.#verdictOn(ballot, readings, isClaim(ballot, reply)) };
  }

  *#awaitAdmission(cast: Cast, admitted: Future<Admitted>): Steps<void> {
    const { untilMs, reply: own } = cast.voter;
    const mayHaveKey = own !== undefined && mayHold(own);
    // The admission takes further round trips. A command that is already late may as well wait for them.
    const waitMs = (untilMs - this.#port.nowMs()) * ADMISSION_SHARE;
    if (waitMs > 0 && !(yield* admitted.endsBefore(this.#port.pause(waitMs)))) {
      this.#cast(cast, { kind: "unknown", cause: PENDING, mayHaveRun: mayHaveKey });
      return;
    }
    const { reply, verdict } = yield* admitted;
    this.#count(cast, mayHaveKey ? afterWrite(reply) : reply, verdict);
  }

  /** A client that keeps a quarantine by itself writes nothing during it. The wait for an eviction must not begin only then. */
  *#withhold(ballot: Ballot, refusal: Future<NodeReply>): Steps<void> {
    const reply = yield* refusal;
    const needsCount = "leftMs" in reply && this.evictions.isUnread(ballot.server);
    const evictions = needsCount ? start(this.evictions.read(ballot.server)) : undefined;
    const verdict = yield* this.#verdictOn(ballot, { ...NO_READINGS, evictions }, false);
    for (const voter of ballot.voters)
      this.#count({ ballot, voter }, reply, "cause" in verdict ? [] : verdict);
  }
}

interface Cast {
  readonly ballot: Ballot;
  readonly voter: Voter;
}

interface Admitted {
  readonly reply: NodeReply;
  readonly verdict: Verdict;
}

/** The guard that a script has found invalid. It is empty if the server has none. */
function refusedGuardIn(reply: NodeReply | undefined): string | undefined {
  return reply?.kind === "refused" && reply.reason === "mismatched" ? reply.guard : undefined;
}

/** Whether the reply would count if nothing spoke against its server. Only a granted `trust` has vouched for the node. */
function isClaim({ purpose }: Ballot, reply: NodeReply | undefined): boolean {
  if (reply?.kind !== "refused") return reply?.kind === "granted";
  return purpose !== "trust" && reply.reason !== "mismatched";
}
