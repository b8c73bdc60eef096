/**
 * Joins the votes of a Redlock's servers into holds.
 *
 *     a.txt   x1 ██████████        y2 ████
 *     b.txt   x1 ██████████        y2 ████
 *     c.txt      z3 ████████████████████████
 *
 * Here x1 and y2 each had two votes of three, so they were holds. z3 had one vote, so it does not matter how long its
 * key stayed. A server whose file does not cover the time may have voted either way.
 */
import type { CapturedHold } from "../../replay/kind-record.ts";
import { covers, type Redlock, SPREAD_MS } from "../../replay/redlocks.ts";
import type { Position, Vote, VoteGroup, VoteLog } from "../../replay/vote-log.ts";
import type { LateHolder } from "../late-holders.ts";

/** A vote whose `seen` includes the commands that its owner sent after the end of the key. */
export interface JudgedVote extends Vote {
  readonly isRelease: boolean;
  /** What `seen` was for, if it came after the end of the key. */
  readonly lateAct?: LateHolder["act"];
  /** Why `seen` may not be a command of its owner. */
  readonly caveat: string | undefined;
}

/** One attempt on all servers. Its times are on the first server's clock. */
export interface JoinedHold {
  readonly key: number;
  readonly value: number;
  readonly votes: readonly JudgedVote[];
  /** Whether it had a majority. */
  readonly status: "held" | "possible" | "refused";
  /** The files that cover its time but have no trace of it, if it lasted like a hold and lacks a majority. */
  readonly silentFiles: readonly string[];
  /** The vote that made the majority, or that came closest to it. */
  readonly deciding: JudgedVote;
  /** The vote with the first release on any server. Without a release, that with the latest command. */
  readonly last: JudgedVote;
  /** When too few of its keys were left for a majority, unless it released earlier. */
  readonly expiresMs: number;
  /** The least time that a majority of its keys had left. */
  readonly leftMs: number;
}

export interface JoinInput {
  readonly redlock: Redlock;
  readonly log: VoteLog;
  readonly lateHolders: ReadonlyMap<CapturedHold, LateHolder>;
}

/** A caller may retry with one value for a long time. Its latest votes are those that can have won. */
const VOTES_PER_ATTEMPT_MAX = 200;

export function* joinedHolds({ redlock, log, lateHolders }: JoinInput): Generator<JoinedHold> {
  const offsetsMs = new Map(redlock.servers.map(({ capture, offsetMs }) => [capture.file, offsetMs]));
  for (const group of log.groups(offsetsMs)) {
    const judged = group.votes
      .flatMap((vote) => judgedVote(vote, vote.late && lateHolders.get(vote.late)) ?? [])
      .sort((left, right) => left.begun.atMs - right.begun.atMs);
    const attempts = attemptsOf(judged);
    for (const [index, attempt] of attempts.entries()) {
      const hold = join(group, attempt, redlock);
      yield mayHaveWaited(hold, attempts[index + 1]) ? { ...hold, status: "possible" } : hold;
    }
  }
}

/**
 * Whether a server ran the acquire only after the other keys had expired. Some clients wait for every server, and then
 * give up. Their undo looks like a late release.
 */
function mayHaveWaited(
  { status, votes, expiresMs, leftMs }: JoinedHold,
  next: readonly Vote[] = [],
): boolean {
  if (status !== "held" || leftMs !== Infinity) return false;
  const all = [...votes, ...next];
  return all.some((vote) => {
    const isAcquire = vote.answer !== "earlier" && (hasKey(vote) || vote.begun.line < vote.seen.line);
    const isFirstOfFile = all.find(({ record }) => record.file === vote.record.file) === vote;
    return isAcquire && isFirstOfFile && vote.begun.atMs > expiresMs;
  });
}

function judgedVote(vote: Vote, late: LateHolder | undefined): JudgedVote | undefined {
  if (late !== undefined) {
    const { at: first, repeated = first } = late.lateCommand;
    const at = late.act === "release" ? first : repeated;
    const seen: Position = { ...at, atMs: at.atMs + vote.seen.atMs - late.hold.seen.atMs };
    return {
      ...vote,
      seen,
      isRelease: late.act === "release",
      lateAct: late.act,
      caveat: late.commandCaveat,
    };
  }
  const role = typeof vote.act === "string" ? vote.act : vote.act.role;
  if (role !== "release" && role !== "renewal") return undefined;
  return { isRelease: role === "release", caveat: undefined, ...vote };
}

export const hasKey = ({ answer }: Vote): boolean => answer !== "refused" && answer !== "unlikely";

/** Splits the votes of one value, because a caller may use it again after a release or an expiry. */
function attemptsOf(votes: readonly JudgedVote[]): readonly (readonly JudgedVote[])[] {
  const attempts: JudgedVote[][] = [];
  for (const vote of votes) {
    const current = attempts.at(-1);
    if (current === undefined || isOver(current, vote)) attempts.push([vote]);
    else if (current.push(vote) > VOTES_PER_ATTEMPT_MAX) {
      const expendable = current.findIndex((one) => !hasKey(one));
      current.splice(Math.max(0, expendable), 1);
    }
  }
  return attempts;
}

function isOver(attempt: readonly JudgedVote[], next: JudgedVote): boolean {
  const { atMs } = next.begun;
  const isReleased = attempt.some(
    ({ isRelease, record, seen }) =>
      isRelease && (record.file === next.record.file || seen.atMs + SPREAD_MS < atMs),
  );
  const keys = attempt.filter(hasKey);
  const hasExpired = keys.length > 0 && keys.every(({ expiresMs }) => expiresMs < atMs);
  return isReleased || (hasKey(next) && next.answer !== "earlier" && hasExpired);
}

function join(
  { key, value, isLocal }: VoteGroup,
  votes: readonly JudgedVote[],
  { servers, majority }: Redlock,
): JoinedHold {
  const keys = votes.filter(hasKey);
  const supportOf = ({ begun }: Vote): readonly Vote[] => keys.filter((vote) => countsAt(vote, begun.atMs));
  const deciding =
    keys.find((vote) => supportOf(vote).length >= majority) ??
    (keys.length > 0 ? keys : votes).reduce((best, vote) =>
      supportOf(vote).length >= supportOf(best).length ? vote : best,
    );
  const support = supportOf(deciding);
  const last = votes.reduce(moreTelling);
  const isLasting = support.length > 0 && last.isRelease && last.seen.atMs - deciding.begun.atMs > SPREAD_MS;
  const silentFiles = isLasting && support.length < majority ? filesWithout(votes, servers, deciding) : [];
  const unknownCount = servers.filter((server) => {
    const own = votes.filter(({ record }) => record.file === server.capture.file);
    if (own.some((vote) => support.includes(vote))) return false;
    if (silentFiles.includes(server.capture.file)) return true;
    // A key that only one server has seen may be a lock of its own, with a name like that of the Redlock.
    return isLocal || !covers(server, deciding.begun.atMs) || own.some(({ answer }) => answer === "unlikely");
  }).length;
  const standingCount = support.filter(({ askedAgainMs }) => askedAgainMs === Infinity).length;
  const mayBeHeld = support.length >= majority || standingCount + unknownCount >= majority;
  const ofMajority = (read: (vote: Vote) => number): number =>
    reachedBy(majority - unknownCount, { votes: keys.length > 0 ? keys : votes, read });
  const latestExpiryMs = Math.max(...keys.map(({ expiresMs }) => expiresMs));
  return {
    key,
    value,
    votes,
    status: standingCount >= majority ? "held" : mayBeHeld ? "possible" : "refused",
    deciding,
    last,
    silentFiles,
    // A key that went out of sight may have been renewed like the others.
    expiresMs: ofMajority(({ ending, expiresMs }) => (ending === "unseen" ? latestExpiryMs : expiresMs)),
    leftMs: ofMajority(({ leftMs }) => leftMs),
  };
}

/** A server that refuses an attempt still gets its release. Without that, the client may not use this server at all. */
function filesWithout(
  votes: readonly Vote[],
  servers: Redlock["servers"],
  { begun }: Vote,
): readonly string[] {
  return servers
    .filter((server) => covers(server, begun.atMs))
    .map(({ capture }) => capture.file)
    .filter((file) => votes.every(({ record }) => record.file !== file));
}

/**
 * Whether a vote counts together with one that begins at this time. Some clients retry with the same value, and leave
 * the keys of the failed attempt. Such a key refuses its own owner, so it is no vote for the next attempt.
 */
function countsAt({ begun, ending, endMs, expiresMs, askedAgainMs }: Vote, atMs: number): boolean {
  const untilMs = ending === "released" || ending === "unseen" ? expiresMs : endMs;
  return begun.atMs <= atMs && atMs <= Math.min(untilMs, (begun.atMs + askedAgainMs) / 2);
}

/** The largest figure that so many servers reach. */
function reachedBy(
  serverCount: number,
  { votes, read }: { readonly votes: readonly Vote[]; readonly read: (vote: Vote) => number },
): number {
  const latest = new Map(votes.map((vote) => [vote.record.file, read(vote)]));
  const sorted = [...latest.values()].sort((left, right) => right - left);
  return sorted[Math.min(Math.max(serverCount, 1), sorted.length) - 1] ?? Infinity;
}

/** A holder has stopped by its first release. A slow or paused server only runs that release later. */
function moreTelling(one: JudgedVote, other: JudgedVote): JudgedVote {
  if (one.isRelease !== other.isRelease) return one.isRelease ? one : other;
  const [earlier, later] = one.seen.atMs <= other.seen.atMs ? [one, other] : [other, one];
  return one.isRelease ? earlier : later;
}

export const lengthOf = ({ deciding, last }: JoinedHold): number =>
  Math.max(0, last.seen.atMs - deciding.begun.atMs);
