/**
 * A server's data folder on a loop-mounted ext4 image. Unsynced writes stay in the mounted file system's cache, so a
 * copy of the image holds what a disk holds after a power loss.
 *
 * The mount exists only in the private namespace of a keeper process, which ends when its pipe from the lab closes.
 * The kernel then unmounts the image and frees the loop device, even if the lab was killed.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rename, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { FOLDER_PREFIX } from "../infra/paths.ts";
import type { ServerCommand } from "../infra/server-process.ts";
import { InfrastructureError, messageOf } from "../../model/errors.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";

interface Keeper {
  readonly pid: number;
  readonly end: () => Promise<void>;
}

/** Sparse. etcd reserves 128 MB for its log. */
const SIZE = "512M";
const OPTIONS = { timeout: 60_000, env: { PATH: `${process.env["PATH"] ?? ""}:/usr/sbin:/sbin` } };
/** No periodic journal commit or inode initialisation may change the image while it is copied. */
const KEEP = `
mount -t ext4 -o loop,commit=600,noinit_itable "$1" "$2"
rm -rf "$2/lost+found"; chmod 700 "$2"; echo mounted; read -r _`;

const run = (program: string, ...args: string[]): Promise<unknown> =>
  promisify(execFile)(program, args, OPTIONS);

export class DiskImage {
  readonly #folder: string;
  readonly #image: string;
  #keeper: Keeper | undefined;
  #exists = false;

  /** @param folder the server's data folder. The image is stored beside it. */
  constructor(folder: string) {
    this.#folder = folder;
    this.#image = `${folder}.img`;
  }

  /** Mounts the image, and makes the command run in its namespace. A new image starts with the folder's files. */
  async enter(command: ServerCommand): Promise<ServerCommand> {
    if (!this.#exists) await this.#create();
    this.#keeper ??= await this.#mount();
    const { program, args, user } = command;
    const as = user === undefined ? [] : [`--setuid=${user.uid}`, `--setgid=${user.gid}`];
    const namespace = [`--target=${this.#keeper.pid}`, "--mount", ...as];
    return { ...command, program: "nsenter", args: [...namespace, program, ...args], user: undefined };
  }

  /** The folder as the server sees it, for the lab's process. */
  get path(): string {
    return this.#keeper === undefined ? this.#folder : `/proc/${this.#keeper.pid}/root${this.#folder}`;
  }

  async sync(): Promise<void> {
    await run("sync", "--file-system", this.path);
  }

  /** Discards unsynced writes. The server must have ended. */
  async losePower(): Promise<void> {
    await run("cp", "--sparse=always", this.#image, `${this.#image}.copy`);
    await this.close();
    await rename(`${this.#image}.copy`, this.#image);
  }

  /** The next start gets a new image. */
  forget(): void {
    this.#exists = false;
  }

  async close(): Promise<void> {
    const keeper = this.#keeper;
    this.#keeper = undefined;
    await keeper?.end();
  }

  async #create(): Promise<void> {
    await this.close();
    await rm(this.#image, { force: true });
    const { uid, gid } = await stat(this.#folder);
    const options = `root_owner=${uid}:${gid},lazy_journal_init,nodiscard`;
    await run("mkfs.ext4", "-q", "-b4096", "-N4096", "-E", options, "-d", this.#folder, this.#image, SIZE);
    this.#exists = true;
  }

  async #mount(): Promise<Keeper> {
    const args = ["--mount", "--propagation=private", "sh", "-ec", KEEP, "sh", this.#image, this.#folder];
    const child = spawn("unshare", args, { env: OPTIONS.env, detached: true });
    const complaint = text(child.stderr);
    const ended = once(child, "close").catch(String);
    const isMounted = await Promise.race([
      once(child.stdout, "data").then(() => true),
      ended.then(() => false),
    ]);
    if (!isMounted || child.pid === undefined)
      throw new InfrastructureError((await complaint).trim() || "unshare could not be started");
    const end = async (): Promise<void> => {
      child.kill("SIGKILL");
      await ended;
    };
    return { pid: child.pid, end };
  }
}

export function losesPower({ faults }: RunPlan): boolean {
  return faults.some(({ fault }) => fault.kind === "lose-power");
}

let probe: Promise<string | undefined> | undefined;

/** Why this process cannot mount an image, if it cannot. It tries once. */
export function whyNoDiskImages(): Promise<string | undefined> {
  return (probe ??= tryMount());
}

async function tryMount(): Promise<string | undefined> {
  const reason = "A power loss needs root on Linux, with loop devices, mkfs.ext4, unshare and nsenter";
  if (process.platform !== "linux" || process.getuid?.() !== 0) return `${reason}.`;
  const parent = await mkdtemp(join(tmpdir(), FOLDER_PREFIX));
  const folder = join(parent, "data");
  const disk = new DiskImage(folder);
  try {
    await mkdir(folder);
    const { program, args } = await disk.enter({
      program: "true",
      args: [],
      folder,
      logPath: "",
      environment: {},
    });
    await run(program, ...args);
    return undefined;
  } catch (cause) {
    return `${reason} (${messageOf(cause)}).`;
  } finally {
    await disk.close();
    await rm(parent, { recursive: true, force: true });
  }
}
