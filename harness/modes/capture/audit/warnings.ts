/** The findings that accuse nobody: holds that came close to failing, and places where the capture shows too little. */
import { durationText } from "../../../model/time-text.ts";
import { type KindRecord, TIGHT_SHARE } from "../replay/kind-record.ts";
import type { Gap } from "../replay/steps.ts";
import { CAUSES } from "../../../verdict/causes/cause-table.ts";
import type { CaptureCode } from "./codes.ts";
import { type Draft, type Place, told, who } from "./finding.ts";
import type { LateHolder } from "./late-holders.ts";

/** An operator or a start-up script may clear a lock so many times. */
const STRAYS_MAX = 10;

export function notice(
  code: CaptureCode,
  title: string,
  rest: Pick<Draft, "count" | "cause"> & Partial<Draft>,
): Draft {
  return { code, level: "warning", title, fix: "", story: [], ...rest };
}

export function warnings(record: KindRecord, late: readonly LateHolder[]): readonly Draft[] {
  const { unexplained, unmatchedRuns, skipped, isPassedOn, forcedUnlocks } = record;
  const shortened = record.releasesByShortening ? undefined : unexplained.get("shortened");
  // A holder that only read its key, or only asked for it again, has not shown that it was still working.
  const judged = new Set(late.map(({ hold }) => hold));
  const silent = [...record.late.withRival, ...record.late.alone].filter((hold) => !judged.has(hold));
  const expired = [
    unexplained.get("expired"),
    shortened,
    ...silent.map(({ begun }) => ({ count: 1, first: begun })),
  ];
  const unmatched = [...unmatchedRuns].flatMap(([{ role }, tally]) =>
    role === "renewal" || (role === "release" && record.rollbacks.count === 0) ? [tally] : [],
  );
  // The deletes of refused callers and of their victims have a finding of their own.
  const hasSecondDeletes = [...record.intrusions.values()].some(
    ({ first }) => first.basis === "second-delete",
  );
  const strays = hasSecondDeletes ? undefined : unexplained;
  const tallies = {
    unreleased: expired,
    "unmatched-release": [...unmatched, strays?.get("surplus")],
    "handed-over": [isPassedOn || forcedUnlocks.size > 0 ? undefined : strays?.get("handed-over")],
    "unknown-state": [unexplained.get("contradiction"), unexplained.get("lost")],
  };
  return [
    ...unjudgedCommands(record),
    ...stuckKey(record),
    ...manyStrays(record),
    ...tightHold(record),
    ...UNEXPLAINED.flatMap(({ code, title, cause, fix }) => {
      const found = tallies[code].flatMap((tally) => tally ?? []);
      const [{ first } = {}] = found;
      if (first === undefined) return [];
      const count = found.reduce((sum, tally) => sum + tally.count, 0);
      return notice(code, title, {
        count,
        cause,
        fix,
        story: [told(first, `${first.command} on ${record.kindName}`)],
      });
    }),
    ...tooMany(skipped.count + record.late.unlistedCount),
  ];
}

export function tooMany(missedCount: number): readonly Draft[] {
  if (missedCount <= 0) return [];
  const cause = `This lock had too many keys or late holders at once, so ${missedCount} of them were not followed`;
  const fix = "Check a shorter capture";
  return [
    notice("too-many-keys", "Some holds were not checked", { level: "undecided", count: 1, cause, fix }),
  ];
}

/** Any of these commands may have hit a holder at the same address, and was then taken for that holder's release. */
function manyStrays({ strayCount, begunCount, unexplained, kindName }: KindRecord): readonly Draft[] {
  const { count = 0, first } = unexplained.get("surplus") ?? {};
  if (first === undefined || Math.min(count, strayCount) <= Math.max(STRAYS_MAX, begunCount)) return [];
  return [
    notice("stray-deletes", "Most deletes belong to no hold", {
      level: "undecided",
      count,
      cause: `Clients deleted ${kindName} far more often than they took it. The capture cannot show whether such a delete removed a holder's key`,
      fix: CAUSES["unchecked-delete"].fix,
      story: [told(first, `${first.command} finds no key`)],
    }),
  ];
}

function stuckKey({ stuck, kindName }: KindRecord): readonly Draft[] {
  if (stuck === undefined) return [];
  const { count, first, lastMs } = stuck;
  return [
    notice("stuck-key", "The lock may be stuck", {
      level: "undecided",
      count: 1,
      cause: `Clients asked for ${kindName} ${count} times in ${durationText(lastMs - first.atMs)}. Nobody released the key or gave it an expiry, so its holder may have crashed`,
      fix: "If this key is a lock, run TTL on it. If the answer is -1 and its holder is gone, delete the key. With any other answer, the lock frees itself. Always acquire with SET key value NX PX ttl",
      story: [told(first, `${first.command}: the first of these attempts`)],
    }),
  ];
}

export const UNRELEASED = {
  code: "unreleased",
  title: "A hold used all of its TTL, and was not released",
  cause:
    "The key expired, and no later command is known to be its holder's. The holder may have crashed, left the key on purpose, or gone on working without the lock",
  fix: "",
} as const;

const UNEXPLAINED = [
  UNRELEASED,
  {
    code: "unmatched-release",
    title: "A release or a renewal did not find its key",
    cause:
      "Its acquire is not in the capture. A hold may have begun earlier and outlasted its TTL, or a caller releases without having the lock",
    fix: "",
  },
  {
    code: "handed-over",
    title: "A client without a hold removed the key",
    cause:
      "It may be an operator, a worker to which the lock was passed, a caller that releases after a refused attempt, or a late holder from before the capture",
    fix: "",
  },
  {
    code: "unknown-state",
    title: "A key was lost or changed during its hold",
    cause:
      "The commands show that the key was not as its holder had left it, as after an eviction or a flush. That hold was not checked",
    fix: "Check that maxmemory-policy is noeviction, and that nothing flushes this server",
  },
] as const;

/** The commands after which the replay cannot follow a hold. */
const UNJUDGED_COMMANDS = [
  {
    code: "unknown-command",
    title: "The lab cannot judge a command on this key",
    causeOf: (command: string): string =>
      `The lab does not know what ${command} does to a key, so the holds that it touched were not checked`,
    fix: "If another tool sends that command, capture again while that tool is not running",
  },
  {
    code: "renamed-key",
    title: "A rename may have removed or replaced a holder's key",
    causeOf: (command: string): string =>
      `A client used ${command} to rename this key, or another key onto it, during a hold. If that succeeded, the holder lost its key and may have worked on without the lock. That hold was not checked`,
    fix: "Do not rename a lock's key, or give its name to another key, while the lock is in use. Then capture again",
  },
] as const;

function unjudgedCommands({ unexplained, kindName }: KindRecord): readonly Draft[] {
  return UNJUDGED_COMMANDS.flatMap(({ code, title, causeOf, fix }) => {
    const { count = 0, first } = unexplained.get(code) ?? {};
    if (first === undefined) return [];
    const story = [told(first, `${first.command} on ${kindName}`)];
    return notice(code, title, { level: "undecided", count, cause: causeOf(first.command), fix, story });
  });
}

function tightHold({ tightCount, closest, kindName }: KindRecord): readonly Draft[] {
  if (tightCount === 0 || closest === undefined) return [];
  const { at, begun } = closest;
  const story = [told(begun, "takes the lock"), told(at, `${at.command}: still in time`)];
  return [{ ...nearExpiry({ ...closest, key: kindName }, tightCount), story }];
}

export function nearExpiry(
  { at, key, ttlMs, leftMs }: { at: Place; key: string; ttlMs: number; leftMs: number },
  count: number,
): Draft {
  return notice("near-expiry", `A holder used over ${TIGHT_SHARE * 100}% of its TTL`, {
    count,
    cause: `${who(at)} had ${durationText(leftMs)} left of a TTL of ${durationText(ttlMs)} on ${key}`,
    fix: "Choose a longer TTL, or renew the lock earlier",
  });
}

const GAPS = {
  restart: {
    level: "warning",
    title: "The capture was interrupted",
    what: "MONITOR starts again, or the server's clock goes back",
    fix: "If these are several servers, give each its own file",
  },
  damage: {
    level: "undecided",
    title: "The capture is damaged",
    what: "a command is cut off or cannot be read",
    fix: "Capture again, with the output of one redis-cli in each file",
  },
  "no-caller": {
    level: "undecided",
    title: "The capture does not show who ran a script",
    what: "a script's call has no EVAL or FCALL before it",
    fix: "If you have filtered the file, as with grep, pass all of it. Early versions of Redis 7.0 do not show FCALL, so upgrade such a server",
  },
  filtered: {
    level: "undecided",
    title: "The capture seems to be filtered",
    what: "a script runs, but no lua line in the file shows what a script did",
    fix: "Pass the whole output of redis-cli, without a filter such as grep",
  },
  mixed: {
    level: "undecided",
    title: "The file mixes several servers",
    what: "the prefix names another pod or file",
    fix: "Give each server its own file, and pass all the files",
  },
} as const;

/** @param file is named if the audit has several. */
export function gapFinding(
  [kind, { count, line }]: readonly [Gap["kind"], { count: number; line: number }],
  file?: string,
): Draft {
  const { level, title, what, fix } = GAPS[kind];
  const cause = `At line ${line}${file === undefined ? "" : ` of ${file}`}, ${what}. The holds that were open there were not checked`;
  return notice(`capture-${kind}`, title, { level, count, cause, fix });
}
