/** The failure cases of Martin Kleppmann's "How to do distributed locking" (2016), in the article's order. */

export const ARTICLE_URL = "https://martin.kleppmann.com/2016/02/08/how-to-do-distributed-locking.html";
export const REPLY_URL = "http://antirez.com/news/101";

export interface ArticleCase {
  /** The failure that the article describes, paraphrased. */
  readonly claim: string;
  readonly name: string;
  /** What is at fault if the case does harm: every lease, Redis's expiry, the servers' set-up, or the lock's own code. */
  readonly weakness: "lease" | "redis" | "servers" | "lock";
  readonly remedy: "fencing" | "restart-delay" | "time-check";
  readonly scenario: string;
  /** The variant that reproduces the failure. */
  readonly failingVariant: string;
  /** The variant that applies the mitigation. */
  readonly mitigatedVariant: string;
  readonly mitigation: string;
  /** The variant of caller-fixes.ts that applies the mitigation around a user's lock. Default: `mitigatedVariant`. */
  readonly callerVariant?: string;
  /** A variant that is no fix. `run kleppmann` includes it, because programs read its result from JSON and JUnit. */
  readonly extraVariant?: string;
  /** The variant with textbook Redlock as it is: without fencing, and with each defence that matters in this case. */
  readonly textbookVariant: string;
}

/** The variants of coordinator-cases.ts. */
export const COORDINATOR_VARIANTS = { plain: "coordinator", fenced: "coordinator-fenced" } as const;

/** The runs in which a holder draws the lab's token after a pause. */
export const LATE_TOKEN = {
  scenario: "S01",
  writesChecked: "late-token",
  readsChecked: "late-token-fenced-reads",
} as const;

export const KLEPPMANN_CASES: readonly ArticleCase[] = [
  {
    claim: "The holder pauses beyond its lease, then writes.",
    name: "Paused holder",
    weakness: "lease",
    remedy: "fencing",
    scenario: "S01",
    textbookVariant: "plain",
    failingVariant: "plain",
    mitigatedVariant: "fenced",
    mitigation:
      "No lease can stop a paused client. Give each holder a rising number, its token, and make the storage reject older tokens.",
  },
  {
    claim: "The network delays the holder's write beyond the lease.",
    name: "Late write",
    weakness: "lease",
    remedy: "fencing",
    scenario: "S05",
    textbookVariant: "plain",
    failingVariant: "plain",
    mitigatedVariant: "fenced",
    mitigation: "Fencing tokens again. Checking the deadline does not help, because the write left in time.",
  },
  {
    claim: "A node's clock jumps forward, so a second client wins a quorum.",
    name: "Clock jump",
    weakness: "redis",
    remedy: "fencing",
    scenario: "S07",
    textbookVariant: "guarded-jump",
    failingVariant: "plain",
    mitigatedVariant: "fenced",
    mitigation:
      "Redlock assumes that node clocks do not jump. If one does, fencing still rejects the stale write.",
  },
  {
    claim: "A node crashes before persisting the key and restarts immediately.",
    name: "Node restart",
    weakness: "servers",
    remedy: "restart-delay",
    scenario: "S14",
    textbookVariant: "guarded",
    failingVariant: "plain",
    mitigatedVariant: "guarded",
    callerVariant: "kept-down",
    mitigation:
      "Keep a restarted node from voting for the maximum TTL, as our coordinator's restart guard does.",
  },
  {
    claim: "A clock jump cuts short the restart delay that should prevent case 4.",
    name: "Restart + jump",
    weakness: "redis",
    remedy: "fencing",
    scenario: "S17",
    textbookVariant: "guarded-jump",
    failingVariant: "wall-clock-delay",
    mitigatedVariant: "fenced",
    mitigation:
      "A jump shortens every wait that the server's clock measures. Fencing still rejects the stale write.",
    extraVariant: "guarded",
  },
  {
    claim: "A client pauses while acquiring and reads its grants after they expired.",
    name: "Paused acquire",
    weakness: "lock",
    remedy: "time-check",
    scenario: "S02",
    textbookVariant: "replies-first",
    failingVariant: "no-validity-check",
    mitigatedVariant: "replies-first",
    callerVariant: "timed",
    mitigation:
      "Already part of Redlock: the client checks the elapsed time after the replies. The failing variant removes that check.",
  },
  {
    claim: "The network delays the grants until after they expired.",
    name: "Late votes",
    weakness: "lock",
    remedy: "time-check",
    scenario: "S06",
    textbookVariant: "patient",
    failingVariant: "no-validity-check",
    mitigatedVariant: "patient",
    callerVariant: "timed",
    mitigation: "The client checks how long the acquire took, and gives up if no valid time is left.",
  },
];
