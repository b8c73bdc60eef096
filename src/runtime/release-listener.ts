/** Wakes a waiter on release notifications. */
import { resourcesOf, type Target } from "../ports/command.ts";
import type { Mailbox, Waiter } from "../ports/effect.ts";
import type { LockNode } from "../ports/node.ts";

/**
 * Notifies once a quorum has published the same release. It subscribes on the first wait, because most acquires never
 * wait. It cannot hear a release that came before the subscription, so it also notifies once a quorum has subscribed.
 */
export class ReleaseListener implements Mailbox {
  isNotified = false;
  readonly #nodes: readonly LockNode[];
  readonly #target: Target;
  readonly #quorum: number;
  readonly #ends: (() => void)[] = [];
  #isListening = false;
  #waiter: Waiter | undefined;
  /** The latest value that each node published. */
  readonly #latestValues = new Map<LockNode, string>();
  /** The nodes that have confirmed the subscriptions since the last such notification. A reconnect confirms them again. */
  readonly #subscribed = new Set<LockNode>();

  constructor(nodes: readonly LockNode[], target: Target, quorum: number) {
    this.#nodes = nodes;
    this.#target = target;
    this.#quorum = quorum;
  }

  get waiter(): Waiter | undefined {
    return this.#waiter;
  }

  set waiter(waiter: Waiter | undefined) {
    this.#waiter = waiter;
    if (waiter !== undefined && !this.#isListening) this.#listen();
  }

  end(): void {
    for (const end of this.#ends.splice(0)) end();
  }

  #listen(): void {
    this.#isListening = true;
    const resources = resourcesOf(this.#target);
    for (const node of this.#nodes) {
      const onRelease = (value: string): void => this.#hear(node, value);
      const onSubscribed = (): void => this.#noteSubscribed(node);
      for (const resource of resources) {
        // A node confirms in order, so the last resource stands for all.
        const end = node.listen?.(
          resource,
          onRelease,
          resource === resources.at(-1) ? onSubscribed : undefined,
        );
        if (end !== undefined) this.#ends.push(end);
      }
    }
  }

  #noteSubscribed(node: LockNode): void {
    if (this.#subscribed.add(node).size < this.#quorum) return;
    this.#subscribed.clear();
    this.#notify();
  }

  #hear(node: LockNode, value: string): void {
    if (this.#latestValues.get(node) === value) return;
    this.#latestValues.set(node, value);
    const publishers = [...this.#latestValues.values()].filter((latest) => latest === value);
    // Notify once, exactly at the quorum.
    if (publishers.length === this.#quorum) this.#notify();
  }

  #notify(): void {
    this.isNotified = true;
    this.#waiter?.wake();
  }
}
