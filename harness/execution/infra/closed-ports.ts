/**
 * The connection guard refuses a local port that has no listener, and the run goes on. But a firewall rule can forward
 * such a port to a server, as Docker does without its proxy. The code then skips work, so the result must say so.
 */
import { namesText } from "../../model/list-text.ts";

export function closedPortNotes(addresses: Iterable<string>): readonly string[] {
  const all = [...new Set(addresses)].sort();
  if (all.length === 0) return [];
  return [
    `The lab refused your code's connections to ${namesText(all)}, where it saw no listener. If such a port is forwarded to a server, add --allow-server for it.`,
  ];
}
