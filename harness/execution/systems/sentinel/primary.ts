/** Decides which server the Sentinels take for the primary. */
import { majorityOf } from "../../../model/plan/lab-settings.ts";

/** One Sentinel's answer. Each failover raises the epoch. */
export interface PrimaryView {
  readonly epoch: number;
  readonly port: number;
}

/**
 * The port that a majority of all Sentinels name in the latest epoch, if there is one. Just after a failover, the
 * isolated Sentinel and one that has not heard the news yet may be a majority for the old primary.
 */
export function agreedPort(views: readonly PrimaryView[], sentinelCount: number): number | undefined {
  const latest = Math.max(...views.map(({ epoch }) => epoch));
  const ports = views.filter(({ epoch }) => epoch === latest).map(({ port }) => port);
  return ports.find((port) => ports.filter((other) => other === port).length >= majorityOf(sentinelCount));
}
