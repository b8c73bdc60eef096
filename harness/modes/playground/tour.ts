/** The guided tour: our paraphrase of both articles, for each of Kleppmann's cases. */
import { type ArticleCase, KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import type { Lock, Values } from "./controls.ts";

interface Lesson {
  readonly argument: string;
  readonly failure: string;
  readonly answer: string;
  /** The label of the switch that selects the mitigated variant. */
  readonly fix: string;
  /** The difference to look for in the mitigated run. */
  readonly fixed: string;
  /** What our coordinator does in this case. */
  readonly coordinator: string;
  /** A follow-up experiment on the failing variant. */
  readonly question: string;
  readonly changes: Partial<Values>;
}

const HAS_TIME_CHECK =
  "Both locks check the elapsed time. To show the failure, we switch that check off in textbook Redlock.";

const LESSONS: Readonly<Record<string, Lesson>> = {
  S01: {
    argument:
      "A process can stop at any moment, for garbage collection or a page fault, and its lock expires meanwhile. Checking the time before the write does not help, because the pause can follow the check.",
    failure:
      "Client W1 takes the lock and is paused. Its keys expire, so W2 takes the lock and writes. W1 wakes up and overwrites W2's data.",
    answer:
      "This affects every lock that expires, not only Redlock. A resource that can check tokens could also do a check-and-set on the lock's random value.",
    fix: "Check fencing tokens",
    fixed: "W1 still wakes up and writes, but its token is older than W2's. The resource rejects its write.",
    coordinator: "Both locks fail here, because no lock can stop a paused client.",
    question: "What if the pause is shorter than the TTL?",
    changes: { pause: 500 },
  },
  S05: {
    argument:
      "The client need not pause at all. The network can hold its request until the lock has expired.",
    failure:
      "W1 sends its write while its lease is valid. The write arrives after W2 has taken the lock and written, and replaces the newer data.",
    answer:
      "As with a pause, a delay after the lock was acquired defeats every lock that expires. Redlock is no worse here than the others.",
    fix: "Check fencing tokens",
    fixed: "W1's write still arrives late, but its token is older than W2's. The resource rejects it.",
    coordinator: "Both locks fail here, because no lock can stop a write that is on its way.",
    question: "What if the write is only 50 ms late?",
    changes: { delay: 50 },
  },
  S07: {
    argument:
      "Redis expires keys by the wall clock, which NTP or an operator can step. One bad clock in five is enough to break the lock.",
    failure:
      "W1 can reach only A, B and C, and locks them. C's clock jumps and expires the key. W2 locks C, D and E, so both have a majority.",
    answer:
      "Redlock needs only clocks that run at about the right rate, and operators can avoid steps. Still, Redis should switch to a monotonic clock.",
    fix: "Check fencing tokens",
    fixed:
      "Both clients still hold the lock, so the violation remains. The data is safe, because the resource rejects W1's older token.",
    coordinator:
      "Our coordinator is a second fix, and needs no tokens. It notices the jump, and counts C's vote only after W1's lease has ended.",
    question: "What if a lock needs four votes of five?",
    changes: { quorum: 4 },
  },
  S14: {
    argument: "A node that restarts without its data forgets its vote, and can give it to a second client.",
    failure:
      "W1 locks A, B and C. C crashes and comes back empty. W2 locks C, D and E while W1 is still working.",
    answer:
      "Redlock allows two remedies: sync every write to disk, or keep a crashed node out until all its locks have expired.",
    fix: "Use the restart guard",
    fixed: "C is back but does not vote for one TTL. W2 has to wait, and the leases no longer overlap.",
    coordinator: "Our coordinator has the restart guard on by default, so C does not vote for one TTL.",
    question: "What if C stays down for a whole TTL?",
    changes: { restart: "delayed" },
  },
  S17: {
    argument: "Delaying a restart means measuring time, so that remedy depends on a clock too.",
    failure:
      "C crashes and should stay down for one TTL. Its clock jumps, so it returns early without W1's key and votes for W2.",
    answer:
      "The wait needs only a roughly correct clock, as before. It is also optional: a node that syncs every write to disk can restart at once.",
    fix: "Check fencing tokens",
    fixed:
      "C still returns early, and both clients hold the lock. The data is safe, because the resource rejects W1's older token.",
    coordinator:
      "Our coordinator is a second fix, and needs no tokens. It notices the restart, and keeps C from voting for one TTL.",
    question: "Do seven nodes help?",
    changes: { nodes: 7 },
  },
  S02: {
    argument: "A reply does not show its age. A client that pauses can read votes that have already expired.",
    failure:
      "The failing run removes Redlock's elapsed-time check. W1 is paused with five votes on their way. W2 takes the lock; W1 wakes up, counts the votes and enters too.",
    answer:
      "Redlock does not have this flaw. The client reads its clock before and after collecting votes, and gives up if the TTL is spent.",
    fix: "Check the elapsed time",
    fixed: "W1 wakes up, sees that its TTL is spent and gives up. Only W2 gets a lease.",
    coordinator: HAS_TIME_CHECK,
    question: "What if the pause is shorter than the TTL?",
    changes: { pause: 500 },
  },
  S06: {
    argument:
      "A slow network can have the same effect as a pause: the votes arrive after the keys have expired.",
    failure:
      "The failing run removes Redlock's elapsed-time check. A, B and C vote for W1, but their replies are slow. When they arrive, W2 has the lock and W1 enters too.",
    answer: "The elapsed-time check covers every delay during acquisition, whatever its cause.",
    fix: "Check the elapsed time",
    fixed: "W1 stops waiting when its TTL is spent. Only W2 gets a lease.",
    coordinator: HAS_TIME_CHECK,
    question: "What if the votes are only 300 ms late?",
    changes: { delay: 300 },
  },
};

/** The answers of `evaluate`. `situation` is a case of the shipped run, and the advice describes any of `candidates`. */
export const ANSWERS = [
  {
    situation: "If all effects are in one database",
    candidates: ["postgres-row-sync", "postgres-row-quorum"],
    advice:
      "Use a row lock in that database, with synchronous replication. You need no separate lock service.",
  },
  {
    situation: "If the resource can check a token",
    candidates: ["replicated"],
    advice:
      "Protect the data with tokens from the resource's own database. If reads check the token too, any lock is safe. With our example prices, managed Redis with a replica is the cheapest.",
  },
  {
    situation: "If the resource cannot check a token (an email, a payment API)",
    candidates: ["replicated"],
    advice:
      "No lease is safe, so use an idempotency key. With that in place, managed Redis with a replica is the cheapest lock at our example prices. Redlock on three servers is safer.",
  },
  {
    situation: "If a duplicate only wastes work",
    candidates: ["replicated"],
    advice:
      "At our example prices, use managed Redis with a replica. If downtime is cheap, leave out the replica. If it is expensive, or if you host Redis yourself, use Redlock on three servers.",
  },
] as const;

export type TourStep = ArticleCase & Lesson;

export const TOUR: readonly TourStep[] = KLEPPMANN_CASES.map((articleCase) => {
  const lesson = LESSONS[articleCase.scenario];
  if (lesson === undefined) throw new Error(`The tour has no lesson for ${articleCase.scenario}.`);
  return { ...articleCase, ...lesson };
});

/** A case, counted from 1, and the positions of its switches. */
export interface TourPlace {
  readonly step: number;
  readonly isFixed: boolean;
  /** Only the playground has this switch. */
  readonly lock?: Lock | undefined;
}

export const tourFragment = ({ step, isFixed, lock }: TourPlace): string =>
  `#case=${step}${lock === "coordinator" ? "&lock=coordinator" : ""}${isFixed ? "&fix=on" : ""}`;

/** Whether the case fails with this lock until its fix is on. Only the limits of every lease get past the coordinator. */
export const needsFix = ({ weakness }: TourStep, lock: Lock): boolean =>
  lock === "redlock" || weakness === "lease";

/** The variant that the playground runs. A fix other than fencing is part of the coordinator. */
export function tourVariant(step: TourStep, lock: Lock, isFixed: boolean): string {
  const isMitigated = needsFix(step, lock) ? isFixed : step.remedy !== "fencing";
  return isMitigated ? step.mitigatedVariant : step.failingVariant;
}
