/** Decides whether a chaos run that found no bug has shown enough to pass, and says what it lacked. */
import { type Remark, unchecked } from "../../../verdict/remarks.ts";
import { namesText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { shellWord } from "../../../runner/replay-command.ts";
import type { Pair } from "./protectors.ts";
import { isGranted, type ServiceLease } from "../watching/leases.ts";
import { kindOfKey, templateOf } from "../../../evidence/traffic/names.ts";
import type { Proof } from "./sections.ts";
import type { ChaosRecord } from "../watching/record.ts";

const NO_LOCK = "No lock appeared on the nodes";
const USE_OUR_NODES =
  "A lock is a key that is set conditionally, and then expires or is deleted by its creator. If the service has such a lock, point it at the lab's servers, for example through REDIS_URL or REDIS_URLS. If it has none, add one.";
const PASS_OUR_ADDRESS =
  "Make the lock use REDIS_URL or REDIS_URLS, or pass the lab's address in the variable that your lock reads: " +
  "`--env 'YOUR_NAME=${REDIS_URL}'`";
const WITH_LOAD = `sh -c 'while sleep 0.1; do curl -s -o /dev/null -X POST "http://127.0.0.1:$PORT/orders/1"; done & exec "$@"' sh`;
const MAKE_THEM_MEET = "To make them meet, give all instances the same few resources.";
const NAMES_MAX = 5;
/**
 * Two instances *meet* at a key if one asks for it while the other holds it. If they meet at less than this share of
 * the keys, that is taken for chance, and not for real competition.
 */
const CONTENDED_SHARE_MIN = 0.05;

export const blockedText = (key: string): string =>
  `${key} has no TTL, and the instance that set it has not deleted it. If it is your lock, it is blocked for ever, as happens after a crash or a timeout: give it a TTL.`;

interface Start {
  readonly command: readonly string[];
  /** A service that has printed an enter line does not lack load. */
  readonly hasLines: boolean;
  /** Names the instances that have sent no command, if there are any. */
  readonly silence: string | undefined;
  /** No instance has reached the lab's servers. */
  readonly areAllSilent: boolean;
}

/** For a service that reported critical sections, and sent the lab no command. */
export const LOCKS_ELSEWHERE = `${NO_LOCK}: the service locks elsewhere, or has no lock. It reported critical sections, but no instance sent a command to the lab's nodes. ${PASS_OUR_ADDRESS}`;

export function whyNoLock({ command, hasLines, silence, areAllSilent }: Start): string {
  const service = command.map(shellWord).join(" ") || "YOUR_COMMAND";
  const load = `put this after --, with your own path: \`${WITH_LOAD} ${service}\``;
  if (areAllSilent)
    return [
      `${NO_LOCK}: no instance has sent a command to the lab's Redis yet, so raise --timeout if the service starts slowly.`,
      USE_OUR_NODES,
      `If it connects only during HTTP requests, ${load}`,
    ].join(" ");
  return [
    hasLines
      ? `${NO_LOCK}.`
      : `${NO_LOCK}: an HTTP service needs requests, and the lab sends none. To send them, ${load}`,
    ...(silence === undefined ? [] : [silence]),
    USE_OUR_NODES,
    "Raise --timeout if the service starts slowly, locks on a schedule or quarantines new servers.",
  ].join(" ");
}

/**
 * Says why the lab could not follow the service's locks, if it could not. This reason is reported before any doubt
 * about the lines. Without leases, lines look late even if they are not, so that doubt would mislead.
 */
export function missingLocks({ leases, keyEvents }: ChaosRecord, { grants }: Proof): string | undefined {
  if (!leases.some(isGranted)) return `${NO_LOCK}. ${USE_OUR_NODES}`;
  const unattributed = leases.find(({ worker }) => worker === undefined);
  if (unattributed !== undefined)
    return `The lab cannot tell which instance set ${unattributed.key}. Connect only through the instance's own REDIS_URL or REDIS_URLS.`;
  const keys = new Set(leases.map(({ key }) => key));
  for (const event of keyEvents)
    if (event.kind === "key-changed" && event.to === "unknown" && keys.has(event.resource))
      return `The lab does not know what ${event.by?.command ?? "a command"} did to ${event.resource}, so it cannot follow that lock.`;
  const names = grants.neverLocked.map(({ name }) => name);
  if (names.length === 0) return undefined;
  return `No key guards the sections of ${namesText(names)}. If the service has a lock for them, add its key with --lock-key. Take the lock before the enter line and release it after the leave line. If another store holds that lock, print no lines for it.`;
}

export function missingCoverage(
  record: ChaosRecord,
  { certain, protectedPairs, lostLeave }: Proof,
): string | undefined {
  const { sections, events, pauses, verified } = record;
  if (record.isScripted !== true && !events.some(({ kind }) => kind === "fault-applied"))
    return "No fault was injected.";
  if (sections.length === 0) return verified === undefined ? withoutLines(record) : undefined;
  if (new Set(sections.map(({ worker }) => worker)).size === 1)
    return "Only one instance entered a critical section. Give every instance work.";
  const untested = protectedPairs.map((pairs) => whyUntested(pairs, record)).find(Boolean);
  if (untested !== undefined || verified !== undefined) return untested;
  // The lab may expire an orphaned key at the very end, to let an instance lock again. No line need follow that.
  const faultMs =
    events.findLast((event) => event.kind === "fault-applied" && event.faultKind !== "expire-early")?.atMs ??
    0;
  if (!certain.some(({ toMs }) => toMs > faultMs))
    return "The lines end before the last fault. Flush every line, or flush on SIGTERM.";
  const isInside = pauses.some(({ worker, fromMs, toMs }) => {
    const middleMs = (fromMs + toMs) / 2;
    return certain.some((one) => one.worker === worker && one.fromMs < middleMs && middleMs < one.toMs);
  });
  return pauses.length === 0 || isInside
    ? undefined
    : (lostLeave ??
        "No pause fell between an enter and a leave line. Raise --duration, or lengthen the critical section.");
}

/** Names the locks at which the instances did not compete. */
export function uncontendedLocks({ contested }: ChaosRecord, { protectedPairs }: Proof): readonly Remark[] {
  const lonely = [...Map.groupBy(protectedPairs.flat(), ({ lease }) => lease.kind)].flatMap(
    ([kind, pairs]) => {
      const { metCount, keyCount, isUsual } = contentionOf(pairs, contested);
      if (isUsual) return [];
      const except = metCount === 0 ? "" : `, except at ${metCount} of ${keyCount} keys`;
      return unchecked(
        "Contention",
        `No two instances met at ${kind.name}${except}, so each section was checked against its own lease. ${MAKE_THEM_MEET}`,
      );
    },
  );
  return lonely.slice(0, NAMES_MAX);
}

function contentionOf(
  pairs: readonly Pair[],
  contested: ReadonlySet<string>,
): { metCount: number; keyCount: number; isUsual: boolean } {
  const keys = new Set(pairs.map(({ lease }) => lease.key));
  const metCount = [...keys].filter((key) => contested.has(key)).length;
  return { metCount, keyCount: keys.size, isUsual: metCount >= CONTENDED_SHARE_MIN * keys.size };
}

function withoutLines({ leases }: ChaosRecord): string {
  const locks = leases.filter(isGranted);
  const bareCount = [...new Set(locks.map(({ kind }) => kind))].reduce(
    (sum, kind) => sum + kind.changes.bare,
    0,
  );
  const bare = bareCount === 0 ? "" : ` ${countText(bareCount, "delete")} had no owner check.`;
  const checked = `Only commands were checked, for a late holder that changes its successor's key: ${countText(locks.length, "lease")} on ${keysText(locks)}.${bare}`;
  return `${checked} To check for overlaps and for work without the lock, print and flush {"lock":"enter","resource":"NAME"} and {"lock":"leave","resource":"NAME"}, or pass --verify.`;
}

/**
 * Says why the run has not shown that these keys exclude a second instance, if it has not. The best proof is that
 * instances met at the keys. Otherwise the commands must show two things: the acquire is conditional, and every
 * instance would use the same key for the same resource. A queue's script needs no NX, because only one worker gets the job.
 */
function whyUntested(pairs: readonly Pair[], { contested, dequeued }: ChaosRecord): string | undefined {
  const leases = pairs.map(({ lease }) => lease);
  const keys = keysText(leases);
  if (2 * leases.filter(({ creation }) => creation === "blind").length > leases.length)
    return `${keys} is set without a condition, so two instances that ask at once both get it. Create it with SET NX.`;
  if (contentionOf(pairs, contested).isUsual) return undefined;
  const noContention = `No two instances met at ${keys}, and the commands do not show that`;
  if (leases.some(({ creation, key }) => creation !== "conditional" && !dequeued.has(key)))
    return `${noContention} the acquire is conditional. ${MAKE_THEM_MEET}`;
  return followsFromResource(pairs)
    ? undefined
    : `${noContention} the key follows from the resource alone. ${MAKE_THEM_MEET}`;
}

function followsFromResource(pairs: readonly Pair[]): boolean {
  const countOf = (own: readonly Pair[], partOf: (pair: Pair) => unknown): number =>
    new Set(own.map(partOf)).size;
  const workerOf = ({ lease }: Pair): unknown => lease.worker;
  const byResource = [...Map.groupBy(pairs, ({ section }) => section.resource).values()];
  if (byResource.some((own) => countOf(own, ({ lease }) => lease.key) > 1)) return false;
  if (byResource.some((own) => countOf(own, workerOf) > 1)) return true;
  // No resource was locked by two instances, so compare the keys' templates. A further id in the template may be the
  // instance's own, as in `lock:17:worker3`. The template counts only if it has no such id, or if two instances use it.
  const byTemplate = [...Map.groupBy(pairs, ({ lease, section }) => templateOf(lease.key, section.resource))];
  return (
    byTemplate.length === 1 &&
    byTemplate.every(([text, own]) => countOf(own, workerOf) > 1 || kindOfKey(text) === text)
  );
}

export function keysText(leases: readonly ServiceLease[]): string {
  const byKind = [...Map.groupBy(leases, ({ kind }) => kind)];
  return namesText(
    byKind.map(([{ name }, [first, ...others]]) =>
      first && others.every(({ key }) => key === first.key) ? first.key : name,
    ),
  );
}
