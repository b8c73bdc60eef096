/** The lab's end of hold.c: starts a command under it, gives it the list, and answers what the list does not. */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync } from "node:fs";
import type { Socket } from "node:net";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { getSystemErrorName } from "node:util";
import { InfrastructureError } from "../../../model/errors.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";
import { FOLDER_PREFIX } from "../paths.ts";
import { noteHold } from "../stalls/stall-watch.ts";
import { signalProcess } from "../supervisor/supervised.ts";
import { type ExitStatus, type StartedProcess, type StartOptions, startPlain } from "./started-process.ts";

export interface HeldConnect {
  /** The id of the thread that waits. */
  readonly thread: number;
  /** `host:port`, or a Unix socket as the caller has written it. Empty if the caller's memory cannot be read. */
  readonly address: string;
  /** The TCP listener at that address, as `socket:[inode]`. The inode is -1 if it is not on this machine. */
  readonly listener: string;
}

/** `entry` is an address or a listener. hold.c adds it to its list, and does not ask about it again. */
export type Decision =
  { readonly kind: "allow"; readonly entry?: string } | { readonly kind: "fail"; readonly errno: number };

interface Holding {
  readonly holdPath: string;
  /** The addresses that hold.c allows without asking. */
  readonly list: readonly string[];
  readonly decide: (connect: HeldConnect) => Promise<Decision>;
  readonly onClosedPort?: (address: string) => void;
}

/** The processes of hold.c that run. Each command and its orphans are the children of one. */
export const holders = new Set<number>();

const START_POLL_MS = 0.2;
/** `struct answer` in hold.c. */
const ANSWER = { bytes: 128, id: 0, error: 8, entry: 12 };

/**
 * The command leads a session of its own. The result has its id and its exit status, and not those of hold.c.
 * @throws InfrastructureError if the filter cannot be installed.
 */
export function startHeld(
  command: readonly string[],
  options: StartOptions,
  holding: Holding,
): StartedProcess {
  const channelIndex = options.stdio.length;
  const report = openNamelessFile();
  try {
    const holder = startPlain([holding.holdPath, String(channelIndex), ...command], {
      env: options.env,
      stdio: [...options.stdio, "pipe", report],
      detached: true,
    });
    const channel = holder.stdio[channelIndex];
    if (holder.pid === undefined || channel === undefined)
      throw new InfrastructureError(
        `${holding.holdPath} does not run. Set XDG_CACHE_HOME to a folder for programs.`,
      );
    // The holder exits with its last descendant, so an answer may find it gone.
    channel.on("error", () => undefined);
    channel.write(Buffer.concat(holding.list.map((entry) => answerBytes(0n, { kind: "allow", entry }))));
    const pid = commandIdIn(report);
    const exited =
      pid === undefined
        ? Promise.withResolvers<never>().promise
        : serve(channel, { pid, holder: holder.pid }, holding);
    // An orphan keeps the holder alive, but must not keep the lab alive.
    holder.unref();
    void exited.then(() => channel.unref());
    return { pid, stdio: holder.stdio.slice(0, channelIndex), exited };
  } finally {
    closeSync(report);
  }
}

function openNamelessFile(): number {
  const path = join(tmpdir(), FOLDER_PREFIX + randomUUID());
  const file = openSync(path, "wx+");
  unlinkSync(path);
  return file;
}

/** @returns `undefined` if the program is missing or not executable. */
function commandIdIn(report: number): number | undefined {
  const [pid, errno, failedStep] = awaitLine(report).split(" ");
  if (errno === "0") return Number(pid);
  if (failedStep === "exec") return undefined;
  const code = getSystemErrorName(-Number(errno));
  const why =
    code === "EBUSY"
      ? "Another program already filters these system calls, as WSL does with mirrored networking."
      : "It needs Linux 5.5 or newer, and a sandbox that allows seccomp and sock_diag.";
  throw new InfrastructureError(`The guard does not start: ${failedStep} failed with ${code}. ${why}`);
}

/** Blocks until the command runs, as `spawn` does. */
function awaitLine(file: number): string {
  const bytes = Buffer.alloc(64);
  const cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  for (const untilMs = performance.now() + PATIENCE_MS; performance.now() < untilMs;) {
    const text = bytes.toString("latin1", 0, readSync(file, bytes, { position: 0 }));
    if (text.endsWith("\n")) return text.slice(0, -1);
    Atomics.wait(cell, 0, 0, START_POLL_MS);
  }
  throw new InfrastructureError("The guard did not start its command in time.");
}

/** Answers for as long as any descendant lives. Resolves when the command itself has exited. */
function serve(
  channel: Socket,
  { pid, holder }: { readonly pid: number; readonly holder: number },
  { decide, onClosedPort }: Holding,
): Promise<ExitStatus> {
  const exit = Promise.withResolvers<ExitStatus>();
  let hasExited = false;
  holders.add(holder);
  const answer = async ([id = "", thread, listener = "", ...address]: readonly string[]): Promise<void> => {
    const fromNs = process.hrtime.bigint();
    const decision = await decide({ thread: Number(thread), listener, address: address.join(" ") });
    noteHold(pid, fromNs);
    channel.write(answerBytes(BigInt(id), decision));
  };
  const lines = createInterface({ input: channel }).on("error", () => undefined);
  lines.on("line", (line) => {
    const [kind, ...words] = line.split(" ");
    if (kind === "connect") return void answer(words);
    if (kind === "closed") return onClosedPort?.(words.join(" "));
    hasExited = true;
    exit.resolve(kind === "exit" ? Number(words[0]) : signalName(Number(words[0])));
  });
  // Someone has killed the holder, so the command can no longer connect.
  channel.once("close", () => {
    holders.delete(holder);
    if (!hasExited) signalProcess(-pid, "SIGKILL");
    exit.resolve("SIGKILL");
  });
  return exit.promise;
}

function answerBytes(id: bigint, decision: Decision): Buffer {
  const bytes = Buffer.alloc(ANSWER.bytes);
  bytes.writeBigUInt64LE(id, ANSWER.id);
  if (decision.kind === "fail") bytes.writeInt32LE(decision.errno, ANSWER.error);
  else bytes.write(decision.entry ?? "", ANSWER.entry);
  return bytes;
}

function signalName(signal: number): string {
  return Object.entries(constants.signals).find(([, number]) => number === signal)?.[0] ?? `signal ${signal}`;
}
