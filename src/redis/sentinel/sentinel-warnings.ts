/** Says how the configured list of Sentinels differs from the group that answers. Each text follows the node's name. */
import type { SentinelGroup } from "../../core/setups/sentinel/sentinel-group.ts";
import { REMEDY } from "../../core/setups/sentinel/sentinel-view.ts";
import { hostAndPortText, type SentinelPlace } from "../address/endpoint.ts";

const RISK = "During a failover or a partition, two clients can then hold a lock";
const REFUSAL = `${RISK}, so the restart guard keeps the node from voting`;

/** The client cannot show that it hears most of the group, although its Sentinels confirm the master. */
interface Risk {
  readonly message: string;
  /** The user has chosen it by an option, so the node still votes. */
  readonly isChosen: boolean;
}

/** @returns `undefined` if there is no such risk. */
export function riskOf(group: SentinelGroup, { dialsPeers }: SentinelPlace, nowMs: number): Risk | undefined {
  const recent = group.recentAnswers(nowMs);
  const peerCounts = recent.flatMap(({ peerCount }) => peerCount ?? []);
  if (recent.length > 0 && peerCounts.length === 0) {
    const message =
      "has Sentinels that do not tell this user how many they are, so the client cannot know whether it hears most of them. " +
      `${REFUSAL}. Allow +sentinel|master, +sentinel|sentinels and +sentinel|myid on each Sentinel`;
    return { message, isChosen: false };
  }
  if (group.confirmedAtMs(recent) === -Infinity) return undefined;
  if (!group.isMajority(recent) && !dialsPeers) {
    const message =
      "has updateSentinels: false, so this client asks only the listed Sentinels, which are no majority of the group. Those Sentinels may miss a failover. " +
      `${RISK}. List each Sentinel, or remove that option from the ioredis client`;
    return { message, isChosen: true };
  }
  if (!group.isMajority(recent)) {
    const hidden = group.unheardPeers(nowMs).filter((peer) => group.isHidden(peer));
    const message =
      `has Sentinels that this client cannot reach (${addressesText(hidden)}), and the others may miss a failover. ` +
      `${REFUSAL}. If those Sentinels are down, start them. If they run, list a reachable address for each Sentinel, or set natMap`;
    return { message, isChosen: false };
  }
  const knownCount = 1 + Math.min(...peerCounts);
  const isListShort = knownCount > group.size && recent.every(({ peers }) => peers === undefined);
  if (!isListShort || 2 * recent.length > knownCount) return undefined;
  const message =
    `has ${knownCount} Sentinels, but this client hears ${recent.length} and cannot ask for the other addresses. So it may follow a Sentinel that is out of date. ` +
    `${REFUSAL}. List each Sentinel, or allow +sentinel|sentinels and +sentinel|myid on them (Redis 6.2 or newer)`;
  return { message, isChosen: false };
}

/** The risk, and the addresses that do not answer. A Sentinel may only be restarting, so only `probe()` reports those. */
export function problemsOf(group: SentinelGroup, place: SentinelPlace, nowMs: number): readonly string[] {
  const listed = place.sentinels.map(hostAndPortText);
  const recent = group.recentAnswers(nowMs);
  const answering = recent.map(({ address }) => address);
  const dead = listed.filter((address) => !answering.includes(address));
  const unheard = group
    .unheardPeers(nowMs)
    .filter((peer) => !listed.includes(peer.address) && (place.dialsPeers || !group.isHidden(peer)));
  const risk = riskOf(group, place, nowMs);
  const problems = risk === undefined ? [] : [risk.message];
  if (recent.length > 0 && group.confirmedAtMs(recent) === -Infinity) {
    problems.push(
      `has ${group.size} Sentinels for all that this client knows, and no majority of them answers. The node stops voting once a replica is missing. ${REMEDY}`,
    );
  }
  if (dead.length > 0) {
    problems.push(
      `lists Sentinels that do not name its master (${dead.join(", ")}). A new client can start only while a listed Sentinel does. Check that they run, and check their addresses, their password and the master's name`,
    );
  }
  if (risk === undefined && unheard.length > 0) {
    problems.push(
      `has Sentinels that remember peers which do not answer this client (${addressesText(unheard)}). ` +
        "Those peers still count when a majority is needed. If they were removed, run SENTINEL RESET on each remaining Sentinel, 30 s apart",
    );
  }
  return problems;
}

function addressesText(peers: readonly { readonly address: string }[]): string {
  return [...new Set(peers.map(({ address }) => address))].sort().join(", ");
}
