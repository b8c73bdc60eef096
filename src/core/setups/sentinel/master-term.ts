/**
 * A master's term: the time for which Sentinel has had one server as a node's master, as one client knows it.
 *
 * Suppose that Sentinel fails over from M to R, and back to M before it has demoted M. M lacks the locks that R has
 * granted, but it was never promoted, so nothing on M shows that. Only Sentinel's epoch for M has risen.
 *
 * The epoch also rises when a new Sentinel catches up from 0. But R can grant a lock only after most of the Sentinels have
 * switched to it, and each Sentinel says since when it has had its master. So a higher epoch is a failback only if a
 * Sentinel has switched to M after most of them had confirmed the lower epoch.
 */
import type { Epoch } from "../replicas/promotions.ts";
import { ReplicaProof } from "./replica-proof.ts";
import type { Confirmation, SentinelView } from "./sentinel-view.ts";
import type { Server } from "../../guard/server.ts";

/** The term of the latest master that the client has met. */
export class MasterTerm {
  /** When most of the Sentinels first confirmed the server. A quarantine that this client keeps by itself counts from then. */
  provenAtMs = Infinity;
  /** When this client noticed that the server had been replaced in between. */
  returnedAtMs = -Infinity;
  replicas = new ReplicaProof();
  #runId: string | undefined;
  #replicationId: string | undefined;
  #sentinels: SentinelView | undefined;
  /** The highest epoch so far, and when it was first confirmed. */
  #confirmed: Confirmation | undefined;
  /** The Sentinels have switched to this server again, and `note` has not reported that yet. */
  #isChosenAgain = false;

  /** @returns whether the server has returned without a promotion or a restart, which have quarantines of their own. */
  note(
    { runId, replicationId, isPromoted }: Pick<Epoch, "runId" | "replicationId" | "isPromoted">,
    sentinels: SentinelView,
    nowMs: number,
  ): boolean {
    const isNewProcess = runId !== this.#runId;
    const isNewStream = isNewProcess || replicationId !== this.#replicationId;
    if (sentinels !== this.#sentinels) this.#follow(sentinels);
    const hasReturned = this.#isChosenAgain && !isNewStream;
    if (hasReturned) this.returnedAtMs = nowMs;
    if (isNewProcess || this.#isChosenAgain || (isPromoted && isNewStream)) this.provenAtMs = Infinity;
    this.#isChosenAgain = false;
    if (isNewProcess) this.replicas = new ReplicaProof();
    if (isNewStream) {
      [this.#runId, this.#replicationId] = [runId, replicationId];
      this.#confirmed = undefined;
      this.#noteAnswers(sentinels);
    }
    return hasReturned;
  }

  noteProof(nowMs: number): void {
    this.provenAtMs = Math.min(this.provenAtMs, nowMs);
  }

  /** Whether this is the term of a connection's server. */
  isOf({ runId, replication }: Server): boolean {
    return runId !== undefined && runId === this.#runId && !replication.isReplica;
  }

  /** The Sentinels also answer while the client is idle. */
  #follow(sentinels: SentinelView): void {
    if (this.#sentinels !== undefined) this.#sentinels.onChange = undefined;
    this.#sentinels = sentinels;
    sentinels.onChange = () => this.#noteAnswers(sentinels);
    this.#noteAnswers(sentinels);
  }

  #noteAnswers(sentinels: SentinelView): void {
    const { epoch, confirmedAtMs } = sentinels;
    const earlier = this.#confirmed;
    this.replicas.noteConfirmation(confirmedAtMs);
    if (earlier !== undefined && sentinels.hasSwitchedSince(earlier)) {
      this.#isChosenAgain = true;
      this.#confirmed = { epoch, atMs: earlier.atMs };
    } else if (confirmedAtMs > -Infinity && epoch > (earlier?.epoch ?? -Infinity)) {
      this.#confirmed = { epoch, atMs: confirmedAtMs };
    }
  }
}
