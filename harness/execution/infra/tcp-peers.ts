/** Finds the TCP servers that this process's children use. An address has the form `host:port`, as in a URL. */
import { spawnSync } from "node:child_process";
import { readdirSync, readlinkSync } from "node:fs";
import { PATIENCE_MS } from "../../model/patience.ts";
import { descendantsOf, procFile } from "./proc-files.ts";

interface Connection {
  readonly local: string;
  readonly peer: string;
  readonly inode: string | undefined;
}

/** The peers of open connections. This process must lead its process group. */
export function connectedPeers(): readonly string[] {
  if (process.platform !== "linux") return peersByLsof();
  const files = new Set(descendantsOf(process.pid).flatMap(openFilesOf));
  return machineConnections().flatMap(({ inode, peer }) => (files.has(`socket:[${inode}]`) ? [peer] : []));
}

/**
 * The peers that got a new connection during `action`, from any process. Linux lists a closed connection for another
 * minute, so this also finds a client that connects for each command. Other systems give no result.
 */
export async function peersDialledDuring(action: () => Promise<void>): Promise<readonly string[]> {
  const before = new Set(machineConnections().map(({ local, peer }) => `${local} ${peer}`));
  await action();
  return machineConnections().flatMap(({ local, peer }) => (before.has(`${local} ${peer}`) ? [] : [peer]));
}

function machineConnections(): readonly Connection[] {
  const rows = ["tcp", "tcp6"].flatMap((table) => procFile(process.pid, `net/${table}`).split("\n").slice(1));
  return rows.flatMap((row) => {
    const fields = row.trim().split(/\s+/);
    const [, local, peer] = fields;
    if (local === undefined || peer === undefined || peer.endsWith(":0000")) return [];
    return [{ local, peer: addressFromHex(peer), inode: fields[9] }];
  });
}

/** For example, `0100007F:18EB` is `127.0.0.1:6379`. An IPv4 address inside an IPv6 address is unwrapped. */
export function addressFromHex(field: string): string {
  const [hex = "", port = ""] = field.replace(/^0{16}FFFF0000/, "").split(":");
  const bytes = Buffer.from(hex, "hex").swap32();
  const groups = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  const host = bytes.length === 4 ? bytes.join(".") : new URL(`tcp://[${groups}]`).hostname;
  return `${host}:${Number.parseInt(port, 16)}`;
}

function openFilesOf(pid: number): readonly string[] {
  const folder = `/proc/${pid}/fd`;
  const names = unlessGone(() => readdirSync(folder));
  return names.flatMap((name) => unlessGone(() => [readlinkSync(`${folder}/${name}`)]));
}

function unlessGone(read: () => readonly string[]): readonly string[] {
  try {
    return read();
  } catch {
    return [];
  }
}

function peersByLsof(): readonly string[] {
  const children = ["-g", String(process.pid), "-p", `^${process.pid}`];
  const { stdout, error } = spawnSync("lsof", ["-a", ...children, "-iTCP", "-nP", "-Fn"], {
    encoding: "utf8",
    timeout: PATIENCE_MS,
  });
  if (error !== undefined) throw error;
  return stdout.match(/(?<=->)\S+/g) ?? [];
}
