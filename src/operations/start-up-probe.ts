/** Schedules probes: at first use, and again until every node has answered. */
import type { MembershipConflicts } from "../core/configuration/membership-conflicts.ts";
import { isOfEarlierProcess, recordFromText } from "../core/guard/guard-record.ts";
import { misuse } from "../errors.ts";
import type { MonotonicClock } from "../ports/effect.ts";
import type { LockNode, NodeReport } from "../ports/node.ts";
import { type Finding, checkNodes } from "../diagnostics/findings.ts";

interface StartUpProbeOptions {
  readonly nodes: readonly LockNode[];
  readonly clock: MonotonicClock;
  readonly quorum: number;
  /** Whether the first use starts a probe. */
  readonly isAutomatic: boolean;
  /**
   * Whether a quorum of the nodes has voted before. It is read only if the probe is not automatic. A replica among such
   * nodes then causes a warning instead of a refusal.
   */
  readonly isInUse?: () => boolean;
  /** The timeout of that probe, in milliseconds. */
  readonly firstLimitMs: number;
  /** Learns the nodes' guards, so that a slow node's conflict is known before the first quorum. */
  readonly conflicts?: MembershipConflicts | undefined;
  /** Called once per finding. */
  readonly emit: (finding: Finding) => void;
}

/** The retry interval for unanswered or refused nodes. */
const PAUSE_MS = 1000;
const NOT_ASKED = "the node does not support probing";

/** The probe of one coordinator. */
export class StartUpProbe {
  /** When the findings were last brought up to date. */
  probedAtMs = -Infinity;
  readonly #options: StartUpProbeOptions;
  readonly #reports = new Map<string, NodeReport>();
  readonly #reportedKeys = new Set<string>();
  #first: Promise<void> | undefined;
  #isWaitedFor: boolean;
  #nextAtMs = 0;
  #hasAskedAgain = false;
  /** Slow nodes may still answer the first probe. */
  #isFirstRound: boolean;
  /** The first probe found a quorum and no refusal. A node that later rejoins as a replica does not block acquisition. */
  #areInUse = false;
  #refusals: readonly Finding[] = [];
  /** A probe has refused the nodes. Later calls then probe again even if that is not automatic, so that the refusal can end. */
  #hasRefused = false;
  /** The nodes to probe again. */
  #open: readonly LockNode[];

  constructor(options: StartUpProbeOptions) {
    this.#options = options;
    this.#open = options.nodes.filter(canBeAsked);
    this.#isWaitedFor = options.isAutomatic && this.#open.length > 0;
    this.#isFirstRound = this.#isWaitedFor;
  }

  /** Whether the nodes are refused only because of replicas that reject writes. A further probe may find masters. */
  get seesOnlyReplicas(): boolean {
    if (this.#refusals.length === 0 || this.#isWaitedFor) return false;
    return this.#refusals.every(({ code, nodes: [node = ""] }) => {
      const report = this.#reports.get(node);
      return code === "replica" && !(report?.kind === "told" && report.facts.isReadOnly === false);
    });
  }

  /**
   * Call before each acquire, and await the promise that it returns during the first probe.
   * @throws RedlockError `misuse` if the nodes are refused, now or through the promise.
   */
  check(): Promise<void> | undefined {
    if (this.#isWaitedFor) {
      this.#first ??= this.#askFirst();
      return this.#first;
    }
    if (this.#isDue) {
      this.#nextAtMs = this.#options.clock.nowMs() + PAUSE_MS;
      void this.askOpen();
    }
    this.throwIfRefused();
    return undefined;
  }

  /**
   * Call after a guard mismatch, whose real cause may be a duplicate server. The first call gives unanswered nodes
   * another second.
   * @throws RedlockError `misuse` as `check` does.
   */
  async checkAgain(): Promise<void> {
    if (this.#options.isAutomatic && !this.#hasAskedAgain && this.#open.length > 0) {
      this.#hasAskedAgain = true;
      await this.askOpen();
    }
    this.throwIfRefused();
  }

  /** Probes all nodes and returns the findings. Never rejects. */
  async run(limitMs: number): Promise<readonly Finding[]> {
    await this.#ask(this.#options.nodes, limitMs);
    return this.#evaluate();
  }

  async #askFirst(): Promise<void> {
    await this.#ask(this.#options.nodes, this.#options.firstLimitMs);
    const isHeard = this.#awaitSlowNodes();
    // An attempt would fail while too few nodes are connected.
    if (this.#thereCount < this.#options.quorum) await isHeard;
    this.#isWaitedFor = false;
    this.#nextAtMs = this.#options.clock.nowMs() + PAUSE_MS;
    this.#evaluate();
    this.throwIfRefused();
  }

  /** Resolves when a quorum has answered, or no further node will. */
  #awaitSlowNodes(): Promise<void> {
    const late = this.#options.nodes.filter(({ name }) => {
      const report = this.#reports.get(name);
      return report?.kind === "unreached" && report.isUnderWay === true;
    });
    let leftCount = late.length;
    this.#isFirstRound = leftCount > 0;
    return new Promise((resolve) => {
      if (leftCount === 0) resolve();
      for (const node of late) {
        void this.#ask([node], PAUSE_MS).then(() => {
          leftCount -= 1;
          this.#isFirstRound = leftCount > 0;
          if (leftCount === 0) this.#evaluate();
          if (leftCount === 0 || this.#thereCount >= this.#options.quorum) resolve();
        });
      }
    });
  }

  /** The number of nodes that have answered or cannot be probed. */
  get #thereCount(): number {
    const isThere = (node: LockNode): boolean =>
      !canBeAsked(node) || this.#reports.get(node.name)?.kind === "told";
    return this.#options.nodes.filter(isThere).length;
  }

  /** @throws RedlockError `misuse` if the latest probe has refused the nodes. */
  throwIfRefused(): void {
    if (this.#refusals.length === 0) return;
    throw misuse(this.#refusals.map(({ message }) => message).join("; "));
  }

  get #isDue(): boolean {
    if (!this.#options.isAutomatic && !this.#hasRefused) return false;
    return this.#open.length > 0 && this.#options.clock.nowMs() >= this.#nextAtMs;
  }

  #noteOpen(): void {
    const { nodes } = this.#options;
    const isOpen = (node: LockNode): boolean =>
      canBeAsked(node) && this.#reports.get(node.name)?.kind !== "told";
    this.#open = this.#refusals.length > 0 ? nodes : nodes.filter(isOpen);
  }

  /** Probes the nodes again that have not answered, or all if they are refused. Never rejects. */
  async askOpen(): Promise<void> {
    await this.#ask(this.#open, PAUSE_MS);
    this.#evaluate();
  }

  async #ask(nodes: readonly LockNode[], limitMs: number): Promise<void> {
    const answers = await Promise.all(nodes.map(async (node) => await node.askFacts?.(limitMs)));
    for (const report of answers.filter((answer) => answer !== undefined)) {
      this.#reports.set(report.node, report);
      if (report.kind !== "told") continue;
      const guard = recordFromText(report.facts.guard ?? "");
      if (guard !== undefined && !isOfEarlierProcess(guard, report.facts.runId))
        this.#options.conflicts?.noteGuard(report.node, guard.terms.membership);
    }
    this.#noteOpen();
  }

  readonly #evaluate = (): readonly Finding[] => {
    const { nodes, quorum, isAutomatic, isInUse } = this.#options;
    this.#areInUse ||= !isAutomatic && isInUse?.() === true;
    const reports = nodes.map(
      ({ name }): NodeReport =>
        this.#reports.get(name) ?? { kind: "unreached", node: name, cause: NOT_ASKED },
    );
    const areDuplicatesMuted = nodes.every((node) => "join" in node);
    const findings = checkNodes(reports, this.#areInUse ? quorum : undefined, areDuplicatesMuted);
    this.probedAtMs = this.#options.clock.nowMs();
    this.#refusals = findings.filter(({ severity }) => severity === "refusal");
    this.#hasRefused ||= this.#refusals.length > 0;
    this.#areInUse ||= !this.#isFirstRound && this.#refusals.length === 0 && this.#thereCount >= quorum;
    this.#noteOpen();
    for (const finding of findings) this.#reportOnce(finding);
    return findings;
  };

  /** Skips unreachable nodes, which votes and `node-away` already report. */
  #reportOnce(finding: Finding): void {
    const key = `${finding.code} ${finding.message}`;
    if (finding.code === "unreached" || this.#reportedKeys.has(key)) return;
    this.#reportedKeys.add(key);
    this.#options.emit(finding);
  }
}

/** Custom and in-memory nodes may have no server. */
function canBeAsked(node: LockNode): boolean {
  return "askFacts" in node;
}
