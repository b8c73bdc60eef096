/** The faults that every candidate faces, in words. The HTML report bundles this file. */

export const FAULT_NAMES = [
  "none",
  "server-killed",
  "two-servers-lost",
  "empty-restart",
  "power-loss",
  "minority-partition",
  "isolated-leader",
  "majority-lost",
  "slow-network",
  "clock-jump",
  "holder-paused",
  "holder-killed",
] as const;

export type FaultName = (typeof FAULT_NAMES)[number];

/** The phrase completes "under ...". */
export const FAULT_TEXTS: Readonly<Record<FaultName, readonly [phrase: string, description: string]>> = {
  none: ["no fault", "Nothing goes wrong."],
  "server-killed": ["a server crash", "One server is killed, and restarts after the lease has ended."],
  "two-servers-lost": ["two crashes", "Two servers are killed, and restart after the lease has ended."],
  "empty-restart": ["an empty restart", "One server restarts without its data."],
  "power-loss": ["a power loss", "All servers lose their unsynced data and restart."],
  "minority-partition": ["a partition", "One client and a minority of the servers are cut off."],
  "isolated-leader": ["an isolated server", "One server loses all traffic, from clients and from its peers."],
  "majority-lost": ["a lost majority", "A majority of the servers is killed and restarts."],
  "slow-network": ["a slow network", "Replies on all links are delayed."],
  "clock-jump": ["a clock jump", "One server's clock jumps ahead."],
  "holder-paused": ["a paused holder", "The client that holds the lock freezes for longer than its lease."],
  "holder-killed": ["a killed holder", "The client that holds the lock is killed."],
};

/** The heading of a fault's column. */
export function faultLabel(fault: FaultName): string {
  return withoutArticle(FAULT_TEXTS[fault][0]);
}

export function withoutArticle(phrase: string): string {
  return phrase.replace(/^an? /, "");
}

/** The faults that last until something is repaired. */
export const REPAIRED: readonly FaultName[] = [
  "server-killed",
  "two-servers-lost",
  "minority-partition",
  "isolated-leader",
  "majority-lost",
];

/** No lock is expected to break or stop under the other two. */
export function needsControl(fault: FaultName): boolean {
  return fault !== "none" && fault !== "slow-network";
}

/** A provider answers these by promoting the replica. */
export function causesFailover(fault: FaultName): boolean {
  return fault === "server-killed" || fault === "empty-restart" || fault === "isolated-leader";
}

export function hitsHolder(fault: FaultName): boolean {
  return fault === "holder-paused" || fault === "holder-killed";
}
