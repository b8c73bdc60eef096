/**
 * Learns from the run which keys protect a resource. Such a key is called a *protector* here.
 *
 * During a section on `order:17`, an instance may hold `lock:17`, a heartbeat key, an idempotency key and another
 * task's lock. Only `lock:17` protects the section. If the other keys counted, they would hide work that was done
 * without the lock.
 *
 * So each pair of key and resource is reduced to a *relation*, such as "`lock:` followed by the resource's id". The
 * relations that best accompany a resource's sections are its protectors.
 *
 * A job's data accompanies the job just as well as its lock does. So each relation also has a *rank*, from how the
 * service uses its keys. A relation is no protector if one of a higher rank accompanies the same sections.
 */
import type { KeyKind } from "../../../evidence/traffic/key-kind.ts";
import { groupBy } from "../../../model/group-by.ts";
import type { ServiceLease } from "../watching/leases.ts";
import { HOLE, kindOfKey, kindOfResource, templateOf } from "../../../evidence/traffic/names.ts";
import type { ReportedSection } from "../watching/service-log.ts";

/** The leases that a section's instance may have had when it entered. */
export type Candidates = ReadonlyMap<ReportedSection, readonly ServiceLease[]>;

/**
 * The sections from which one set of protectors is learnt. They are those of one resource. Resources with fewer than
 * `GROUP_MIN` sections are pooled with those that have similar names.
 */
export interface Group {
  readonly name: string;
  readonly sections: readonly ReportedSection[];
  /** The relations of its protectors, best first. Empty if it is never locked. */
  readonly protectors: readonly string[];
  /** The leases of each other relation that could be the lock just as well as the best protector. */
  readonly alternatives: readonly (readonly ServiceLease[])[];
}

export interface Pair {
  readonly section: ReportedSection;
  readonly lease: ServiceLease;
}

interface Usage {
  readonly candidates: Candidates;
  /** The section that each lease fits best. */
  readonly fits: ReadonlyMap<ServiceLease, ReportedSection>;
  readonly byKey: ReadonlyMap<string, readonly ServiceLease[]>;
  readonly assumedLocks: ReadonlySet<KeyKind>;
}

/** How one relation accompanies the sections of a group. */
interface Relation extends Record<"score" | "steadyCount" | "misfitMs" | "rank", number> {
  readonly relation: string;
  readonly own: readonly Pair[];
  readonly reached: ReadonlySet<ReportedSection>;
}

const GROUP_MIN = 5;
/**
 * A lock that is held during this share of a resource's sections is an outer lock, such as one around a whole batch. It
 * protects those sections even if each also takes a lock of its own.
 */
const OUTER_SHARE = 0.9;
const WEIGHTS = { lock: 1, conditional: 0.4, other: 0.1 };
const RANKS = { named: 2, lock: 1, onlyCreated: 0 };

/**
 * The key's name, with the resource's id replaced by `HOLE` and any other id by `*`. `lock:17` for `order:17` and
 * `lock:18` for `order:18` have the same relation, because one line of the service's code produces both.
 */
export const relationOf = ({ lease, section }: Pair): string =>
  kindOfKey(templateOf(lease.key, section.resource));

/** @param assumedLocks these kinds rank as if `--lock-key` had named them. */
export function learnProtectors(
  candidates: Candidates,
  leases: readonly ServiceLease[],
  assumedLocks: ReadonlySet<KeyKind> = new Set(),
): readonly Group[] {
  const fits = new Map<ServiceLease, ReportedSection>();
  for (const [section, own] of candidates)
    for (const lease of own) {
      const best = fits.get(lease);
      if (best === undefined || misfitMs({ lease, section }) < misfitMs({ lease, section: best }))
        fits.set(lease, section);
    }
  const usage = { candidates, fits, byKey: groupBy(leases, ({ key }) => key), assumedLocks };
  const byResource = groupBy([...candidates.keys()], ({ resource }) => resource);
  const groups = groupBy([...candidates.keys()], ({ resource }) =>
    (byResource.get(resource)?.length ?? 0) < GROUP_MIN ? kindOfResource(resource) : resource,
  );
  return [...groups].map(([name, sections]) => {
    const relations = relationsOf(sections, usage);
    const protectors = protectorsOf(sections, relations, usage);
    return { name, sections, protectors, alternatives: alternativesTo(protectors[0], relations) };
  });
}

export function misfitMs({ lease: { fromMs, releasedMs }, section: { enter, leave } }: Pair): number {
  const atEndMs = leave === undefined || releasedMs === Infinity ? 0 : Math.abs(releasedMs - leave.afterMs);
  return Math.abs(enter.beforeMs - fromMs) + atEndMs;
}

/** The relations that accompany these sections and are not outranked, best first. */
function relationsOf(sections: readonly ReportedSection[], usage: Usage): readonly Relation[] {
  const pairs = sections.flatMap((section) =>
    (usage.candidates.get(section) ?? [])
      .map((lease) => ({ section, lease }))
      // The times are coarse, so a short section may also seem to touch the lease before or after its own. A lease
      // counts only if this section is its best fit, or if the two certainly overlap.
      .filter((pair) => usage.fits.get(pair.lease) === section || intersects(pair)),
  );
  const all = [...groupBy(pairs, relationOf)].map(([relation, own]) => ({
    relation,
    own,
    reached: new Set(own.map(({ section }) => section)),
    rank: own.reduce((rank, { lease }) => Math.max(rank, rankOf(lease.kind, usage)), RANKS.onlyCreated),
    ...rate(relation, own),
  }));
  const claims = all.filter((one) => isClaim(one) && mayExclude(one));
  const possible = all.filter((one) => !isBlind(one) || !claims.some((claim) => accompanies(claim, one)));
  const locks = possible.filter((one) => one.rank > RANKS.onlyCreated && mayExclude(one));
  return possible
    .filter((one) => !locks.some((lock) => outranks(lock, one)))
    .sort((left, right) => right.score - left.score || left.misfitMs - right.misfitMs);
}

/** A key with a TTL that only one instance can create. It is a lock even if it is left to expire. */
const isClaim = ({ own }: Relation): boolean =>
  own.every(({ lease }) => lease.creation === "conditional" && lease.hasTtl);

/** A plain SET keeps nobody out. So beside a claim, such a key is only a status, even if its owner is checked. */
const isBlind = ({ own, rank }: Relation): boolean =>
  rank !== RANKS.named && own.every(({ lease }) => lease.creation === "blind");

function rankOf(kind: KeyKind, { assumedLocks }: Usage): number {
  if (kind.isNamed || assumedLocks.has(kind)) return RANKS.named;
  return kind.isLock || kind.isOwnerChecked ? RANKS.lock : RANKS.onlyCreated;
}

/** A lower key that alone covers a section may be the lock of that section. Only `--lock-key` can rule that out. */
function outranks(lock: Relation, other: Relation): boolean {
  const share = lock.rank === RANKS.named ? OUTER_SHARE : 1;
  return lock.rank > other.rank && accompanies(lock, other, share);
}

/** Whether the relation accompanies this share of the other one's sections. */
function accompanies({ reached }: Relation, other: Relation, share = OUTER_SHARE): boolean {
  const sharedCount = [...other.reached].filter((section) => reached.has(section)).length;
  return sharedCount >= share * other.reached.size;
}

/** Whether two instances would use the same key. A key of one instance, such as its heartbeat, excludes nobody. */
function mayExclude({ relation, own }: Relation): boolean {
  const isShared = (pairs: readonly Pair[]): boolean =>
    new Set(pairs.map(({ lease }) => lease.worker)).size > 1;
  return relation.includes(HOLE) || [...groupBy(own, ({ lease }) => lease.key).values()].some(isShared);
}

function alternativesTo(
  protector: string | undefined,
  relations: readonly Relation[],
): Group["alternatives"] {
  const chosen = relations.find(({ relation }) => relation === protector);
  if (chosen === undefined || chosen.rank === RANKS.named) return [];
  return relations
    .filter((one) => one !== chosen && one.rank >= chosen.rank && mayExclude(one) && accompanies(one, chosen))
    .map(({ own }) => own.map(({ lease }) => lease));
}

/**
 * The relations that protect these sections, best first. After the best one, a further relation is added if most of its
 * sections have no protector yet. That happens if a second code path locks the same resource with another key.
 */
function protectorsOf(
  sections: readonly ReportedSection[],
  relations: readonly Relation[],
  usage: Usage,
): readonly string[] {
  const group = new Set(sections);
  const covered = new Set<ReportedSection>();
  const protectors: string[] = [];
  let hasLock = false;
  for (const { relation, own, reached, steadyCount } of relations) {
    const keys = new Set(own.map(({ lease }) => lease.key));
    const onKeys = [...keys].flatMap((key) => usage.byKey.get(key) ?? []);
    const forGroup = onKeys.filter((lease) => {
      const best = usage.fits.get(lease);
      return best !== undefined && group.has(best) && relationOf({ lease, section: best }) === relation;
    });
    const isUsual =
      relation.includes(HOLE) || 2 * steadyCount > group.size || 2 * forGroup.length > onKeys.length;
    const isFurther = 2 * [...reached].filter((section) => !covered.has(section)).length > reached.size;
    const isOuter =
      keys.size === 1 &&
      onKeys.some(({ kind, isRenewed }) => kind.isLock || isRenewed) &&
      reached.size >= OUTER_SHARE * group.size;
    if (!isOuter && !(isUsual && isFurther)) continue;
    // A service may take one lock around a batch, and set an idempotency key for each section. The idempotency key fits
    // each section better, but is no lock. So the outer lock goes first.
    const isLock = onKeys.some(({ kind }) => kind.isLock);
    if (isOuter && isLock && !hasLock) protectors.unshift(relation);
    else protectors.push(relation);
    hasLock ||= isLock;
    for (const section of reached) covered.add(section);
  }
  return protectors;
}

/**
 * Scores a relation as a protector. A real protector uses the same key whenever the resource is the same, so only the most used
 * key of each resource counts. Each lease on that key adds to the score, and adds most if the key is used like a lock.
 * The score doubles if the key contains the resource's id.
 */
function rate(
  relation: string,
  pairs: readonly Pair[],
): Record<"score" | "steadyCount" | "misfitMs", number> {
  const steady = [...groupBy(pairs, ({ section }) => section.resource).values()].flatMap((own) =>
    [...groupBy(own, ({ lease }) => lease.key).values()].reduce((most, each) =>
      each.length > most.length ? each : most,
    ),
  );
  const weightOf = ({ kind, creation }: ServiceLease): number =>
    kind.isLock || kind.isOwnerChecked
      ? WEIGHTS.lock
      : creation === "conditional"
        ? WEIGHTS.conditional
        : WEIGHTS.other;
  const weight = [...new Set(steady.map(({ lease }) => lease))].reduce(
    (sum, lease) => sum + weightOf(lease),
    0,
  );
  return {
    score: relation.includes(HOLE) ? 2 * weight : weight,
    steadyCount: new Set(steady.map(({ section }) => section)).size,
    misfitMs: pairs.reduce((ms, pair) => ms + misfitMs(pair), 0) / pairs.length,
  };
}

const intersects = ({ lease, section: { enter, leave } }: Pair): boolean =>
  lease.fromMs < (leave?.afterMs ?? Infinity) && enter.beforeMs < lease.releasedMs;
