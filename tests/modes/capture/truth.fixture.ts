/** Reads from the simulator's history what really happened to the lock. It shares no code with the audit. */
import type { Audit } from "../../../harness/modes/capture/audit/audit.ts";
import { type Case, isCorrect, isHealthy, type Recording, TTL_MS } from "./simulated-capture.fixture.ts";

interface Harm {
  readonly kind: "overlap" | "foreign-delete";
  /** It is a late holder or a foreign delete, and the files have the commands of both clients. */
  readonly isCaptured: boolean;
}

/** One call of a worker, from its acquire to its release. A time is infinite if that step never came. */
interface Turn {
  readonly worker: string;
  readonly fromMs: number;
  grantedMs: number;
  releasedMs: number;
  toMs: number;
}

const CLAIMS: Readonly<Record<string, Harm["kind"]>> = {
  "late-holder": "overlap",
  "two-majorities": "overlap",
  "unchecked-delete": "foreign-delete",
  "get-then-del": "foreign-delete",
  "forced-unlock": "foreign-delete",
};
/** A command arrives within this time, unless a fault holds it back. */
const DELIVERY_MS = 5;

/** How the audits of a recording differ from the truth, if they do. */
export function mistakeOf(given: Case, recording: Recording, audits: readonly Audit[]): string | undefined {
  const harms = harmsOf(recording);
  const invented = audits
    .flatMap(({ findings }) => findings)
    .find(
      ({ level, code }) =>
        (level === "bug" && isCorrect(given)) ||
        (level === "harm" && !harms.some(({ kind }) => kind === CLAIMS[code])),
    );
  if (invented !== undefined) return `false accusation: ${invented.code}`;
  if (audits.some(({ outcome }) => outcome !== "matched"))
    return isHealthy(given) ? "a healthy run did not pass" : undefined;
  const missed = harms.find(({ isCaptured }) => isCaptured);
  return missed && `false pass: ${missed.kind}`;
}

export function harmsOf(recording: Recording): readonly Harm[] {
  const turns = turnsOf(recording);
  return [...overlaps(recording, turns), ...foreignDeletes(recording, turns)];
}

function turnsOf({ events }: Recording): readonly Turn[] {
  const turns: Turn[] = [];
  for (const event of events) {
    if (!("worker" in event)) continue;
    const { kind, worker, atMs } = event;
    if (kind === "acquire-invoked")
      turns.push({ worker, fromMs: atMs, grantedMs: Infinity, releasedMs: Infinity, toMs: Infinity });
    const turn = turns.findLast((one) => one.worker === worker)!;
    if (kind === "acquire-granted") turn.grantedMs = atMs;
    if (kind === "release-invoked") turn.releasedMs = atMs;
    if (kind === "release-returned" || kind === "acquire-failed") turn.toMs = atMs;
  }
  return turns;
}

/** The nodes whose files span these turns, and have their releases. */
function nodesShowing({ files, commands }: Recording, turns: readonly Turn[]): readonly string[] {
  const hasRelease = (node: string, { worker, releasedMs }: Turn): boolean =>
    releasedMs === Infinity ||
    commands.some(
      (one) =>
        one.node === node &&
        one.sender.worker === worker &&
        one.atMs >= releasedMs &&
        one.atMs <= releasedMs + DELIVERY_MS,
    );
  return files
    .filter(({ node, fromMs, toMs }) =>
      turns.every(
        (turn) => fromMs <= turn.fromMs && turn.toMs + DELIVERY_MS <= toMs && hasRelease(node, turn),
      ),
    )
    .map(({ node }) => node);
}

function overlaps(recording: Recording, turns: readonly Turn[]): readonly Harm[] {
  return turns
    .filter(({ releasedMs }) => releasedMs < Infinity)
    .flatMap((holder) =>
      turns
        .filter(({ grantedMs }) => holder.grantedMs < grantedMs && grantedMs < holder.releasedMs)
        .map((rival) => {
          const isLate = holder.releasedMs > holder.grantedMs + TTL_MS && !deletesEarly(recording, holder);
          const isShown = 2 * nodesShowing(recording, [holder, rival]).length > recording.files.length;
          return { kind: "overlap", isCaptured: isLate && isShown };
        }),
    );
}

/** A delayed undo may remove the holder's own key. On the servers, that is a release followed by work outside the lock. */
const deletesEarly = ({ events }: Recording, { worker, grantedMs, releasedMs }: Turn): boolean =>
  events.some(
    (one) =>
      one.kind === "key-deleted" &&
      one.by?.worker === worker &&
      grantedMs <= one.atMs &&
      one.atMs < releasedMs,
  );

function foreignDeletes(recording: Recording, turns: readonly Turn[]): readonly Harm[] {
  const creators = new Map<string, Turn>();
  return recording.events.flatMap((event) => {
    if (event.kind !== "key-set" && event.kind !== "key-deleted") return [];
    const sender = turns.findLast(
      ({ worker, fromMs }) => worker === event.by?.worker && fromMs <= event.atMs,
    );
    if (sender === undefined || event.resource !== "orders") return [];
    if (event.kind === "key-set") creators.set(event.node, sender);
    const victim = creators.get(event.node);
    if (victim === undefined || victim.worker === sender.worker) return [];
    const { toMs } = recording.files.find(({ node }) => node === event.node)!;
    const isShown = nodesShowing(recording, [victim, sender]).includes(event.node);
    return { kind: "foreign-delete", isCaptured: isShown && event.atMs <= toMs };
  });
}
