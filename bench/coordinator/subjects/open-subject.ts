/** Opens a subject by its name. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { PeerName, Retry, SentinelGroup, Subject, SubjectName } from "../subject.ts";
import { openBatched } from "./open-batched.ts";
import { openDropIn, openOurs } from "./open-ours.ts";
import { openRaw } from "./open-raw.ts";

export interface SubjectSpec {
  readonly name: SubjectName;
  readonly urls: readonly string[];
  readonly group?: SentinelGroup | undefined;
  readonly retry: Retry;
  /** Where the other libraries are installed; empty where they are not wanted. */
  readonly peersFolder: string;
}

type Addresses = readonly (string | SentinelGroup)[];

export function openSubject({ name, urls, group, retry, peersFolder }: SubjectSpec): Promise<Subject> {
  const addresses = group === undefined ? urls : [group];
  switch (name) {
    case "ours":
    case "ours-unguarded":
    case "ours-fenced":
    case "ours-counter":
      return openOurs(addresses, retry, name);
    case "ours-acquire":
      return openOurs(addresses, retry, "ours");
    case "drop-in":
      return openDropIn(urls);
    case "raw":
    case "raw-corked":
      return openRaw(urls, retry, name === "raw-corked");
    case "raw-batched":
      return openBatched(urls);
    default:
      return openPeer(name, addresses, { retry, peersFolder });
  }
}

interface Peers {
  open(name: PeerName, addresses: Addresses, retry: Retry): Promise<Subject>;
}

async function openPeer(
  name: PeerName,
  addresses: Addresses,
  spec: Pick<SubjectSpec, "retry" | "peersFolder">,
): Promise<Subject> {
  const module: unknown = await import(pathToFileURL(join(spec.peersFolder, "peers.js")).href);
  if (!isPeers(module)) throw new Error("peers.js has no open");
  return await module.open(name, addresses, spec.retry);
}

function isPeers(module: unknown): module is Peers {
  return typeof module === "object" && module !== null && "open" in module;
}
