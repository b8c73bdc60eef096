/** A user's elector, inside its own process: starts it, watches its flag, and stops it. */
import { messageOf } from "../../../model/errors.ts";
import { pollPauseMs } from "../../../model/locks/leader-polls.ts";
import type { ElectorUnderTest } from "../lock-under-test.ts";

export interface CampaignOrder {
  readonly name: string;
  readonly ttlMs: number;
}

export type CampaignReport =
  /** `asksServer`: the flag's answer took a round trip. */
  | { readonly kind: "elected"; readonly asksServer: boolean }
  /** `lastLedNs` is the `hrtime` at which the flag was last asked for and true. */
  | { readonly kind: "deposed"; readonly lastLedNs: bigint }
  /** It could not start. */
  | { readonly kind: "failed"; readonly error: string }
  | { readonly kind: "stopped"; readonly error?: string };

/** A flag that is a promise counts as false once it has been pending for this many polls. */
const PENDING_POLLS_MAX = 5;

/** A promise that needs no server resolves sooner than this. */
const ROUND_TRIP_NS = 100_000n;

/** Redis says yes with 1 or "OK". Any other truthy value, such as "follower", would make a follower seem to lead. */
const isYesOrNo = (flag: unknown): boolean => !flag || flag === true || flag === 1 || flag === "OK";

const notAFlag = (flag: unknown): string =>
  typeof flag === "function"
    ? "isLeader returned a function. Call it: isLeader: () => election.isLeader()"
    : `isLeader returned a value of type ${typeof flag}. It must return true or false, or a promise of that`;

export class Campaign {
  readonly #report: (report: CampaignReport) => void;
  readonly #ttlMs: number;
  readonly #beganMs = performance.now();
  #elector: ElectorUnderTest | undefined;
  #state: "following" | "leading" | "deposed" | "over" = "following";
  #lastLedNs = 0n;
  #asksServer = false;
  /** Set while a promise of the flag is pending. */
  #pendingPollCount: number | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    elector: Promise<ElectorUnderTest>,
    order: CampaignOrder,
    report: (report: CampaignReport) => void,
  ) {
    this.#report = report;
    this.#ttlMs = order.ttlMs;
    this.#start(elector, order.name).catch((error: unknown) => this.#fail(error));
  }

  /** Call around each event of the process. A flag that asks a server is only polled. */
  readPlainFlag(): void {
    if (!this.#asksServer && this.#pendingPollCount === undefined) this.#read();
  }

  async stop(): Promise<void> {
    // The flag may have turned false since the last poll.
    if (this.#state === "leading") this.readPlainFlag();
    this.#end();
    try {
      await this.#elector?.stop();
      this.#report({ kind: "stopped" });
    } catch (error) {
      this.#report({ kind: "stopped", error: messageOf(error) });
    }
  }

  /** `start` may return at once, after the first election, or never. */
  async #start(made: Promise<ElectorUnderTest>, name: string): Promise<void> {
    const elector = await made;
    const starting = elector.start(name);
    this.#elector = elector;
    this.#poll();
    await starting;
    this.readPlainFlag();
  }

  #poll(): void {
    if (this.#pendingPollCount === undefined) this.#read();
    else if (++this.#pendingPollCount >= PENDING_POLLS_MAX) this.#note(false);
    if (this.#state === "over") return;
    const pauseMs = pollPauseMs(this.#ttlMs, performance.now() - this.#beganMs);
    this.#timer = setTimeout(() => this.#poll(), pauseMs);
  }

  #read(): void {
    if (this.#elector === undefined || this.#state === "over") return;
    const askedNs = process.hrtime.bigint();
    try {
      const flag: unknown = this.#elector.isLeader();
      if (typeof flag === "object" && flag !== null) this.#await(flag, askedNs);
      else this.#note(flag, askedNs);
    } catch (error) {
      this.#fail(error);
    }
  }

  #await(flag: object, askedNs: bigint): void {
    this.#pendingPollCount = 0;
    void Promise.resolve<unknown>(flag)
      .catch(() => false)
      .then((answer) => {
        this.#pendingPollCount = undefined;
        this.#asksServer = process.hrtime.bigint() - askedNs > ROUND_TRIP_NS;
        this.#note(answer, askedNs);
      });
  }

  #note(flag: unknown, askedNs = 0n): void {
    if (!isYesOrNo(flag)) return this.#fail(notAFlag(flag));
    const isLeader = Boolean(flag);
    if (isLeader) this.#lastLedNs = askedNs;
    if (isLeader && (this.#state === "following" || this.#state === "deposed")) {
      this.#state = "leading";
      this.#report({ kind: "elected", asksServer: this.#asksServer });
    } else if (!isLeader && this.#state === "leading") {
      this.#state = "deposed";
      this.#report({ kind: "deposed", lastLedNs: this.#lastLedNs });
    }
  }

  /** An error ends the application's start, or its work as the leader. */
  #fail(error: unknown): void {
    if (this.#state === "following") {
      this.#end();
      this.#report({ kind: "failed", error: messageOf(error) });
    } else this.#note(false);
  }

  #end(): void {
    this.#state = "over";
    clearTimeout(this.#timer);
  }
}
