/**
 * Judges the files of one Redlock together. Each file is first replayed as one server. That finds wrong commands, but
 * it cannot say who held the lock, so the holds are then built again from the votes of all servers (joined-holds.ts).
 */
import type { Redlock } from "../../replay/redlocks.ts";
import type { VoteLog } from "../../replay/vote-log.ts";
import { type Draft, merged } from "../finding.ts";
import { auditKinds, type KindAudit } from "../kind-audit.ts";
import { lateHoldersOf } from "../late-holders.ts";
import { gapFinding, notice } from "../warnings.ts";
import { Coverage } from "./coverage.ts";
import { joinedHolds } from "./joined-holds.ts";
import { JoinedKind, onServer, type ServerAudit } from "./joined-kind.ts";

export interface RedlockFacts {
  /** The audit assumes that these are all the servers. Times are on the clock of the first. */
  readonly files: readonly string[];
  readonly majority: number;
  /** How far the clock of each file is ahead of the first. */
  readonly clockOffsetsMs: readonly number[];
  /** The time that a majority of the files covers. A pass is only for that time. */
  readonly coveredMs: number;
  readonly earlyEnds: ReturnType<Coverage["earlyEnds"]>;
}

interface RedlockAudit {
  readonly kinds: readonly KindAudit[];
  /** The findings about the files themselves. */
  readonly gaps: readonly Draft[];
  readonly facts: RedlockFacts;
}

const TOO_LONG = notice("too-many-keys", "Some holds were not checked", {
  level: "undecided",
  count: 1,
  cause: "These files have too many attempts to join them all",
  fix: "Check a shorter capture",
});

export function auditRedlock(redlock: Redlock, log: VoteLog): RedlockAudit {
  const { servers, majority } = redlock;
  const files = servers.map(({ capture }) => capture.file);
  const parts = servers.flatMap((server) => auditKinds(server.capture).map((kind) => ({ ...kind, server })));
  const { joined, coverage } = joinKinds(redlock, log, parts);
  const local = parts
    .filter(({ name }) => !redlock.kinds.has(name))
    .map((part) => ({ ...part, findings: part.findings.map((finding) => onServer(finding, part.server)) }));
  const gaps = servers.flatMap(({ capture }) =>
    [...capture.gaps].map((gap) => gapFinding(gap, capture.file)),
  );
  const isTooLong = files.some((file) => log.overflowing.has(file));
  const clockOffsetsMs = servers.map(({ offsetMs }) => Math.round(offsetMs));
  const coveredMs = Math.round(coverage.coveredMs);
  return {
    kinds: [...joined, ...local],
    gaps: [...coverage.findings(), ...merged(gaps), ...(isTooLong ? [TOO_LONG] : [])],
    facts: { files, majority, clockOffsetsMs, coveredMs, earlyEnds: coverage.earlyEnds() },
  };
}

function joinKinds(
  redlock: Redlock,
  log: VoteLog,
  parts: readonly ServerAudit[],
): { readonly joined: readonly KindAudit[]; readonly coverage: Coverage } {
  const kinds = new Map<string, JoinedKind>();
  for (const name of redlock.kinds) {
    const own = parts.filter((part) => part.name === name);
    if (own.length > 0) kinds.set(name, new JoinedKind(redlock, own));
  }
  const records = redlock.servers.flatMap(({ capture }) => capture.records);
  const kindOf = new Map(records.map((record) => [record, kinds.get(record.name)]));
  const lateHolders = new Map(records.flatMap(lateHoldersOf).map((late) => [late.hold, late]));
  const coverage = new Coverage(redlock);
  for (const hold of joinedHolds({ redlock, log, lateHolders })) {
    const kind = kindOf.get(hold.deciding.record);
    if (kind === undefined) continue;
    kind.add(hold);
    coverage.noteUse(hold.deciding.begun.atMs);
    coverage.noteUse(hold.last.seen.atMs);
  }
  // The holds are built a second time, because all of them would not fit into memory.
  if ([...kinds.values()].some(({ hasExposedHold }) => hasExposedHold))
    for (const hold of joinedHolds({ redlock, log, lateHolders }))
      kindOf.get(hold.deciding.record)?.addRival(hold);
  return { joined: [...kinds.values()].map((kind) => kind.audit()), coverage };
}
