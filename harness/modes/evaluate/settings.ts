/**
 * Some candidates are settings of the same servers, such as one Redis with and without fsync. They share a column of the
 * decision's table. The HTML report bundles this file.
 */

/** The usual setting is first. */
const SAME_SERVERS = [
  ["single", "single-fsync", "single-guarded"],
  ["replicated", "replicated-guarded"],
  ["sentinel", "sentinel-wait"],
  ["redlock-5", "redlock-5-fsync"],
  ["zookeeper", "zookeeper-guarded"],
];

const FSYNC = "Set appendfsync always, and keep a server that lost its data down for one TTL.";
const GUARD = "The guard needs our Node.js client, and stops locking after each";

/** What a team must do to get the safety that the trials showed. */
export const SETTING_CONDITIONS: Readonly<Partial<Record<string, string>>> = {
  "single-fsync": FSYNC,
  "single-guarded": `${GUARD} restart.`,
  "replicated-guarded": `${GUARD} failover. A failover must stop the old primary and close its connections.`,
  "sentinel-wait": `Clients must send WAIT and check its count. ${FSYNC}`,
  "redlock-5-fsync": FSYNC,
  "zookeeper-guarded": "ZooKeeper's guard is off by default, so set zookeeper.db.autocreate=false.",
};

/** The candidate, and the other settings of its servers. */
export function settingsOf(name: string): readonly string[] {
  return SAME_SERVERS.find((names) => names.includes(name)) ?? [name];
}
