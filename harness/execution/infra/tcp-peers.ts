/** Finds the TCP servers that this process's children use. An address has the form `host:port`, as in a URL. */
import { spawnSync } from "node:child_process";
import { setImmediate } from "node:timers/promises";
import { PATIENCE_MS } from "../../model/patience.ts";
import { descendantsOf, procFile, socketsOf } from "./proc-files.ts";
import { signalProcess } from "./supervisor/supervised.ts";

const ROUNDS_MAX = 60;
const SEARCH_LIMIT_MS = 5_000;
/** After this many rounds that showed a new connection, more rounds would show the same servers. */
const SIGHTINGS_MAX = 4;
const NAP_MS = 0.02;
const MAPPED_IPV4 = Buffer.from("00000000000000000000ffff", "hex");

/**
 * Yields the peers of connections that the children hold while they do `work`. This process must lead its group.
 *
 * Linux does not say which process owned a closed connection. So a client that connects for each command must be seen
 * during a command, and that can take several rounds of work. If no process opened a connection in a round, nothing was
 * missed, and the search ends.
 */
export async function* peersUsedFor(work: (round: number) => Promise<void>): AsyncGenerator<string> {
  if (process.platform !== "linux") return yield* peersByLsof(process.pid);
  const untilMs = performance.now() + SEARCH_LIMIT_MS;
  const seen = new Set<string>();
  for (let round = 0, sightings = 0; round < ROUNDS_MAX; round++) {
    const countBefore = connectionCount();
    const peers = await watch(work(round), seen);
    const isQuiet = connectionCount() === countBefore;
    yield* peers;
    if (peers.length > 0) sightings += 1;
    if (isQuiet || sightings === SIGHTINGS_MAX || performance.now() > untilMs) return;
  }
}

/** Looks for sockets that are not in `seen` until the work has ended, and adds them. */
async function watch(work: Promise<void>, seen: Set<string>): Promise<readonly string[]> {
  const ended = work.then(() => true);
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const peers: string[] = [];
  do {
    for (const pid of descendantsOf(process.pid)) {
      if (socketsOf(pid).some((socket) => !seen.has(socket))) peers.push(...newPeersOf(pid, seen));
    }
    // On a busy machine, the scheduler runs a process more promptly if it sleeps often. A timer would sleep too long.
    Atomics.wait(cell, 0, 0, NAP_MS);
  } while (!(await Promise.race([ended, setImmediate(false)])));
  return peers;
}

/** The kernel's table takes milliseconds to read, so the process is paused before it can close a connection. */
function newPeersOf(pid: number, seen: Set<string>): readonly string[] {
  signalProcess(pid, "SIGSTOP");
  const sockets = socketsOf(pid).filter((socket) => !seen.has(socket));
  const tables = sockets.length === 0 ? [] : tablesOf(pid);
  signalProcess(pid, "SIGCONT");
  for (const socket of sockets) seen.add(socket);
  return serversIn(tables, sockets);
}

const tablesOf = (pid: number): readonly string[] =>
  ["tcp", "tcp6"].map((table) => procFile(pid, `net/${table}`));

/** A socket without a peer listens. The other sockets on its port lead to clients, and not to servers. */
function serversIn(tables: readonly string[], sockets: readonly string[]): readonly string[] {
  const rows = tables
    .flatMap((table) => table.split("\n").slice(1))
    .flatMap((row) => {
      const fields = row.trim().split(/\s+/);
      const [, local = "", peer = ""] = fields;
      return sockets.includes(`socket:[${fields[9]}]`) ? [{ port: local.split(":")[1], peer }] : [];
    });
  const listening = rows.filter(({ peer }) => peer.endsWith(":0000")).map(({ port }) => port);
  return rows.filter(({ port }) => !listening.includes(port)).map(({ peer }) => addressFromHex(peer));
}

/** The number of TCP connections that all processes have opened. */
function connectionCount(): string | undefined {
  const [names, values] = procFile(process.pid, "net/snmp").match(/^Tcp: .*/gm) ?? [];
  return values?.split(" ")[names?.split(" ").indexOf("ActiveOpens") ?? -1];
}

/** For example, `0100007F:18EB` is `127.0.0.1:6379`. An IPv4 address inside an IPv6 address is unwrapped. */
export function addressFromHex(field: string): string {
  const [hex = "", port = ""] = field.split(":");
  return `${hostText(Buffer.from(hex, "hex").swap32())}:${Number.parseInt(port, 16)}`;
}

function hostText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join(".");
  if (bytes.subarray(0, MAPPED_IPV4.length).equals(MAPPED_IPV4)) return hostText(bytes.subarray(-4));
  const groups = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return new URL(`tcp://[${groups}]`).hostname;
}

function peersByLsof(group: number): readonly string[] {
  const children = ["-g", String(group), "-p", `^${process.pid}`];
  const { stdout, error } = spawnSync("lsof", ["-a", ...children, "-iTCP", "-nP", "-Fn"], {
    encoding: "utf8",
    timeout: PATIENCE_MS,
  });
  if (error !== undefined) throw error;
  return stdout.match(/(?<=->)\S+/g) ?? [];
}
