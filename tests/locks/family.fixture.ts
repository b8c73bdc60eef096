/**
 * A family of locks: each design, with each bug or oddity that applies to it. family-lock.fixture.ts has their code.
 * To add a bug, give it a branch there and a row here. List the causes that are right for it, whatever the lab says today.
 */
import { RandomStream } from "../../harness/model/random-stream.ts";
import type { CauseCode } from "../../harness/verdict/causes/cause-table.ts";

const CHOICES = {
  nodes: [1, 3, 5],
  api: ["withLock", "pair"],
  renew: ["none", "timer", "extend"],
  /** How the holder learns that its lease is over. */
  tells: ["none", "signal", "deadline"],
  release: ["lua", "sha", "watch"],
  /** A patient lock retries for three TTLs, and the others for half a TTL. */
  retry: ["none", "fixed", "backoff", "patient"],
  ttlMs: ["asked", 1_000, 5_000, 30_000],
  timeouts: [true, false],
  /**
   * When a timer renews: after a share of the TTL, at a fixed interval, after a share but at least a second, or with one
   * ticker for all locks. A lock that takes its TTL from the caller is meant for 30 s.
   */
  heartbeat: ["share", "fixed", "floor", "ticker"],
  /**
   * What a timer does after a failed renewal. A lock that `gives-up` tells its holder at once. If it has no way to tell,
   * it waits for its next beat.
   */
  afterFailure: ["next-beat", "retry", "back-off", "reconnect", "gives-up"],
} as const;

export type Design = { readonly [Name in keyof typeof CHOICES]: (typeof CHOICES)[Name][number] };

export const PLAIN_DESIGN: Design = {
  nodes: 1,
  api: "pair",
  renew: "none",
  tells: "none",
  release: "lua",
  retry: "none",
  ttlMs: "asked",
  timeouts: false,
  heartbeat: "share",
  afterFailure: "next-beat",
};

interface Row {
  /** The designs that it applies to. A choice that is not named is free. */
  readonly needs?: { readonly [Name in keyof Design]?: readonly Design[Name][] };
  /** The search must show one of these, and no other. Without any, the lock must pass. */
  readonly causes?: readonly (CauseCode | "aborted-run")[];
  /** The probes must find that the lock leaves a key behind in this way. */
  readonly lacks?: "missing-undo" | "missing-release";
}

const QUORUM = { nodes: [3, 5] } as const;
const TIMER = { renew: ["timer"] } as const;
/** The trait sets the interval, as a share of the TTL. */
const OWN_INTERVAL = { ...TIMER, heartbeat: ["share"] } as const;
const EXTENDS = { renew: ["extend"] } as const;
const RENEWS = { renew: ["timer", "extend"] } as const;
const TELLS = { tells: ["signal", "deadline"] } as const;
const TIMES_OUT = { timeouts: [true] } as const;
const GIVES_UP = { retry: ["fixed", "backoff"] } as const;
/** A signal does not show which renewal the lock believed in, so the lab may see only that it aborted late, or never. */
const MISCOUNTED = ["minority-extension", "unnoticed-expiry", "ignored-loss"] as const;

const ROWS = {
  correct: {},

  // Bugs of the acquire
  "set-then-expire": { causes: ["set-then-expire"] },
  "check-then-set": { causes: ["overwrite"] },
  "error-is-vote": { causes: ["minority-grant"] },
  "quorum-of-answers": { needs: { ...QUORUM, ...TIMES_OUT }, causes: ["minority-grant"] },
  "deadline-from-reply": { needs: TELLS, causes: ["validity-from-replies", "unnoticed-expiry"] },
  "owner-is-process": { causes: ["shared-owner", "reused-value"] },
  "owner-is-time": { causes: ["constant-value", "shared-owner"] },
  "undo-by-del": { causes: ["unchecked-delete"] },
  "keeps-polling": { needs: GIVES_UP, causes: ["orphan-renewal", "late-attempt", "missing-undo"] },
  "wait-falls-through": { needs: GIVES_UP, causes: ["minority-grant"] },
  /** Its first call loads a script, and it keeps that promise even if it rejects. */
  "first-call": { needs: { release: ["sha"] }, causes: ["cached-error"] },

  // Bugs of the renewal
  "renew-unchecked": { needs: RENEWS, causes: ["unchecked-extension", "shortened-expiry"] },
  "renew-set-xx": { needs: RENEWS, causes: ["overwrite", "unchecked-extension", "shortened-expiry"] },
  "renew-too-short": { needs: RENEWS, causes: ["wrong-expiry"] },
  "renew-too-long": { needs: RENEWS, causes: ["wrong-expiry"] },
  "renew-retakes": { needs: { ...TIMER, tells: ["none"], release: ["lua"] }, causes: ["retaken-key"] },
  "renew-zero-is-ok": { needs: { ...RENEWS, ...TELLS }, causes: MISCOUNTED },
  "renew-error-is-ok": { needs: { ...RENEWS, ...TELLS }, causes: MISCOUNTED },
  "renew-one-vote": { needs: { ...RENEWS, ...TELLS, ...QUORUM }, causes: MISCOUNTED },
  "extend-ignores-reply": {
    needs: { ...EXTENDS, tells: ["none"] },
    causes: ["minority-extension", "expired-extension"],
  },
  /** Its signal aborts after three failed renewals, however long they take. */
  "three-strikes": {
    needs: { ...TIMER, tells: ["signal"], afterFailure: ["next-beat"] },
    causes: ["unnoticed-expiry"],
  },
  /** Its first failed renewal is its last, and the holder does not learn of that. */
  "dies-at-error": {
    needs: { ...TIMER, tells: ["none"], afterFailure: ["next-beat"] },
    causes: ["stopped-renewal"],
  },
  "shared-timer": { needs: { ...TIMER, tells: ["none"] }, causes: ["stopped-renewal"] },
  "no-renewal-after-wait": {
    needs: { ...TIMER, retry: ["patient"], tells: ["none", "signal"] },
    causes: ["stopped-renewal"],
  },
  /** A renewal is sent again after NOSCRIPT, and arrives behind the release. The process then crashes. */
  "renewal-overtaken": { needs: { ...OWN_INTERVAL, release: ["sha"] }, causes: ["aborted-run"] },

  // Bugs of the release
  "get-then-del": { causes: ["get-then-del"] },
  "del-if-time-left": { causes: ["unchecked-delete"] },
  /** It releases with the owner value of its process's latest holder. */
  "owner-in-map": { causes: ["shared-owner", "live-key-deleted"] },
  "stop-after-release": { needs: TIMER, causes: ["renewal-after-release"] },
  "no-finally": { needs: { api: ["withLock"] }, causes: ["missing-release", "renewal-after-release"] },
  "no-await": { needs: { api: ["withLock"] }, causes: ["live-key-deleted"] },

  // Missing safeguards
  "no-undo": { needs: { ...TIMES_OUT, nodes: [1] }, lacks: "missing-undo" },
  "no-script-fallback": { needs: { release: ["sha"] }, lacks: "missing-release" },

  // Oddities, which are no bugs
  "lazy-load": { needs: { release: ["sha"] } },
  "minimum-ttl": { needs: { ttlMs: ["asked"] } },
  /** It stops renewing two TTLs after the grant. */
  cap: { needs: TIMER },
  "cap-from-call": { needs: { ...TIMER, retry: ["patient"] } },
  "slow-renewer": { needs: OWN_INTERVAL },
  /** Its first failed renewal is its last, and its lease ends at the deadline. */
  "stops-on-error": { needs: { ...TIMER, ...TELLS } },
  /** A timer releases after one TTL. */
  "auto-release": { needs: { renew: ["none"] } },
  /** This is a mistake, but it looks like `auto-release`. So it gets only a note. */
  "interval-is-ttl": { needs: OWN_INTERVAL },
  /** An early release keeps the key for 70% of the TTL. */
  "at-least": { needs: { renew: ["none"] } },
  /** It sends nothing while half of the TTL is left. */
  "extend-lazy": { needs: { ...EXTENDS, tells: ["deadline"] } },
  /** Only its deadline or its signal shows that an extension failed. */
  "extend-void": { needs: { ...EXTENDS, ...TELLS } },
  "extend-retakes-in-lease": { needs: { ...EXTENDS, tells: ["deadline"], nodes: [1] } },
} as const satisfies Record<string, Row>;

export type Trait = keyof typeof ROWS;
export const TRAITS: Readonly<Record<Trait, Row>> = ROWS;

export interface Member extends Design {
  readonly trait: Trait;
}

/**
 * Each trait has its own random stream, so a new row changes no other draw.
 * @param wanted narrows the choices, as far as the trait allows.
 */
export function drawMember(trait: Trait, seed: string, wanted: Row["needs"] = {}): Member {
  const random = RandomStream.fromSeed(seed).fork(trait);
  const choices = Object.entries({ ...CHOICES, ...TRAITS[trait].needs });
  const design = choices.map(([name, allowed]: [string, readonly unknown[]]) => {
    const narrowed = allowed.filter((value) => wanted[name as keyof Design]?.some((one) => one === value));
    const values = narrowed.length > 0 ? narrowed : allowed;
    return [name, values[random.below(values.length)]];
  });
  return { trait, ...(Object.fromEntries(design) as Design) };
}
