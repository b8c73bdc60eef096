/**
 * Some candidates are settings of the same servers, such as one Redis with and without fsync. They share a column of the
 * decision's table. The HTML report bundles this file.
 */

/** The usual setting is first. */
const SAME_SERVERS = [
  ["single", "single-fsync", "single-guarded"],
  ["replicated", "replicated-guarded"],
  ["sentinel", "sentinel-wait"],
  ["redlock-3", "redlock-3-unguarded", "redlock-3-fsync"],
  ["redlock-5", "redlock-5-unguarded", "redlock-5-fsync"],
  ["zookeeper", "zookeeper-guarded"],
];

/** The candidate, and the other settings of its servers. */
export function settingsOf(name: string): readonly string[] {
  return SAME_SERVERS.find((names) => names.includes(name)) ?? [name];
}
