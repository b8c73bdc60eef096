/**
 * Start here to read `harness/execution/infra/guard`. It lets the code under test reach only the servers on a list.
 *
 * Suppose that a thread of a service connects to 10.0.0.5:5432. The kernel passes that call to hold.c, which has the
 * list. If the address is there, the call goes on. If it is not, hold.c asks this file, because a listed host name may
 * lead there, or the listener may be the code's own. Otherwise the call fails, and the run ends with a question to the
 * user. The lab never contacts a server to learn what it is.
 *
 * It guards against accidents, and is no sandbox: code that wants to get past it can.
 */
import { getServers } from "node:dns";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { resolve } from "node:path";
import { StoppedCodeError } from "../../../model/errors.ts";
import { UnnamedServerError } from "../../../model/unnamed-server-error.ts";
import { allDescendantsOf, procFile, procLink, socketsOf } from "../proc-files.ts";
import { addressText } from "../resp/server-address.ts";
import type { ServerSet } from "../server-set.ts";
import { serversOfOtherProtocols } from "../variable-servers.ts";
import { GUARD_OFF_ADVICE, type GuardSupport } from "./guard-support.ts";
import { type Decision, type HeldConnect, holders, startHeld } from "./held-process.ts";
import { type StartedProcess, type StartOptions, startPlain } from "./started-process.ts";

export interface Guarded extends Pick<UnnamedServerError, "subject" | "dataName"> {
  readonly support: GuardSupport;
  /** The lab's servers, and those that the user has named. They may grow while the code runs. */
  readonly permitted: () => ServerSet;
  /** Called for each call that the guard refuses. The run then has no verdict, and the caller must end the code. */
  readonly onStop: (error: StoppedCodeError) => void;
  /** Receives each unlisted local address that was refused because nothing listens there. The run goes on. */
  readonly closedPorts?: Set<string>;
}

/** The C library looks up hosts and users there, and writes to the system's log. */
const SYSTEM_SOCKET =
  /^(\/var)?\/run\/(systemd|nscd|nslcd|avahi-daemon|samba\/winbindd)\/|^\/var\/lib\/sss\/pipes\/|^\/dev\/log$/;
const DNS_PORT = 53;
const REFUSED: Decision = { kind: "fail", errno: constants.errno.ECONNREFUSED };

/** Starts a command in a session of its own: under the guard, if that is on. */
export function startGuarded(
  command: readonly string[],
  options: StartOptions,
  guarded: Guarded,
): StartedProcess {
  const { support } = guarded;
  if (support.kind !== "on") return startPlain(command, { ...options, detached: true });
  const nameServers = getServers().map((host) => addressText({ host, port: DNS_PORT }));
  const inherited = serversOfOtherProtocols(options.env).with(nameServers);
  const listed = (): ServerSet => inherited.with(guarded.permitted().addresses);
  const decide = async (call: HeldConnect): Promise<Decision> => {
    const decision = call.address === "" ? undefined : await decisionOn(call, listed());
    if (decision === undefined) guarded.onStop(errorFor(call, guarded));
    return decision ?? REFUSED;
  };
  const onClosedPort = (address: string): void => {
    if (!listed().has(address)) guarded.closedPorts?.add(address);
  };
  const list = listed().known().addresses;
  return startHeld(command, options, { holdPath: support.holdPath, list, decide, onClosedPort });
}

/** @returns `undefined` if the call would reach a server that nobody has named. */
async function decisionOn(call: HeldConnect, listed: ServerSet): Promise<Decision | undefined> {
  const address = addressOf(call);
  if (listed.has(address) || SYSTEM_SOCKET.test(address)) return { kind: "allow", entry: address };
  if (isUnixSocket(address)) return decisionOnUnixSocket(address, call.thread);
  if (isOwn(call.listener)) return { kind: "allow", entry: call.listener };
  return (await listed.leadsTo(address)) ? { kind: "allow", entry: address } : undefined;
}

/** hold.c has refused a stale file. Any other file counts as a server, because the table lacks listeners in containers. */
function decisionOnUnixSocket(address: string, thread: number): Decision | undefined {
  if (address.startsWith("/") && !existsSync(address)) return { kind: "fail", errno: constants.errno.ENOENT };
  const rows = procFile(thread, "net/unix").matchAll(/^(?:\S+ +){6}(\d+) (.+)$/gm);
  const sockets = [...rows].filter(([, , name = ""]) => addressOf({ address: name, thread }) === address);
  if (sockets.some(([, inode]) => isOwn(`socket:[${inode}]`))) return { kind: "allow" };
  return address.startsWith("@") && sockets.length === 0 ? REFUSED : undefined;
}

const isUnixSocket = (address: string): boolean => /^[/@]/.test(address);

/** Completes the relative path of a Unix socket with the caller's working folder. */
function addressOf({ address, thread }: Omit<HeldConnect, "listener">): string {
  if (isUnixSocket(address) || /:\d+$/.test(address)) return address;
  return resolve(procLink(thread, "cwd"), address);
}

/** Whether the lab, the test's process or any guarded process has this socket. It then holds none of the user's data. */
function isOwn(socket: string): boolean {
  const processes = [process.pid, ...[...holders].flatMap(allDescendantsOf)];
  return processes.some((pid) => socketsOf(pid).includes(socket));
}

function errorFor(call: HeldConnect, { subject, dataName }: Guarded): StoppedCodeError {
  if (call.address !== "") return new UnnamedServerError({ subject, dataName, addresses: [addressOf(call)] });
  return new StoppedCodeError(
    `${subject} tried to connect to an address that the lab cannot read, so the lab stopped it. That happens if a process changes its user, or the system forbids ptrace. ${GUARD_OFF_ADVICE}`,
  );
}
