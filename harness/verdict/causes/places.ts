/** Says where something happened, if there is more than one place. */
import type { History } from "../../model/history/history.ts";
import { listText } from "../../model/list-text.ts";

interface Place {
  readonly node: string;
  /** Set if the node has several servers, such as a primary and its replica. */
  readonly server?: string | undefined;
}

/** ` on A and B`, with its leading space. Empty if the run has only one server. */
export function onNodes({ header }: History, places: readonly Place[]): string {
  const names = [...new Set(places.map(({ node, server }) => server ?? node))].sort();
  return header.nodes.length === 1 && names.every((name) => name === header.nodes[0])
    ? ""
    : ` on ${listText(names)}`;
}
