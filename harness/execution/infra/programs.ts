/** Finds the servers and the C compiler, including those that `scripts/set-up.sh` installed. */
import { execFile } from "node:child_process";
import { constants, existsSync } from "node:fs";
import { access, stat } from "node:fs/promises";
import { homedir } from "node:os";
import { delimiter, dirname, isAbsolute, join, relative } from "node:path";
import { InfrastructureError } from "../../model/errors.ts";
import { PATIENCE_MS } from "../../model/patience.ts";
import { cacheFolder } from "./paths.ts";

/** The servers of the systems that Redis is compared with. Each has its system's name. */
export const OPTIONAL_SERVERS = ["postgres", "etcd", "zookeeper"] as const;

export type OptionalServer = (typeof OPTIONAL_SERVERS)[number];

export type ProgramName = "redis-server" | "toxiproxy-server" | "C compiler" | OptionalServer;

export interface FoundProgram {
  readonly kind: "found";
  readonly name: ProgramName;
  readonly path: string;
  readonly version: string;
}

export interface MissingProgram {
  readonly kind: "missing";
  readonly name: ProgramName;
  /** Describes what is missing, without a full stop. */
  readonly reason: string;
  /** The command line, or the setting, that brings it. */
  readonly command: string;
}

export type Program = FoundProgram | MissingProgram;

/** The inputs of the search, replaceable in tests. */
export interface ProgramSearch {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly platform: NodeJS.Platform;
  readonly home: string;
  /** Searched after PATH, which may be incomplete outside a shell. */
  readonly usualFolders: readonly string[];
}

interface Sought {
  readonly name: ProgramName;
  /** The environment variable that names the user's own program and nothing else. */
  readonly variable?: string;
  readonly candidates: readonly string[];
  readonly versionArguments: readonly string[];
  readonly parseVersion: (output: string) => string | undefined;
  /** The reason why a version is unsupported, if any. */
  readonly whyNot: (version: string) => string | undefined;
  /** Absent for a server that the set-up script installs by name. */
  readonly homebrewCommand?: string;
}

/** Without this, etcd 3.4 refuses to start on arm64. */
export const ETCD_ENVIRONMENT = process.arch === "arm64" ? { ETCD_UNSUPPORTED_ARCH: "arm64" } : {};

/** The observer reads a command's effect from the notices right before it: an order that Redis has since version 7. */
export const REDIS_MAJOR_MIN = 7;
const TOXIPROXY_MINOR_MIN = 12;

/** Power loss truncates the append-only file, which must have the Redis 7 layout. */
export function findRedisServer(search: ProgramSearch = ownSearch()): Promise<Program> {
  return findProgram(search, {
    name: "redis-server",
    variable: "REDIS_SERVER",
    candidates: [
      ...onPath("redis-server", search),
      ...search.usualFolders.map((folder) => join(folder, "redis-server")),
      join(cacheFolder(search), "redis-server"),
      join(cacheFolder(search), "servers", "redis", "bin", "redis-server"),
      ...onPath("valkey-server", search),
    ],
    versionArguments: ["--version"],
    parseVersion: (output) => /\bv=([\d.]+)/.exec(output)?.[1],
    whyNot: (version) =>
      Number.parseInt(version, 10) < REDIS_MAJOR_MIN ? `older than ${REDIS_MAJOR_MIN}` : undefined,
    homebrewCommand: "brew install redis",
  });
}

export function findToxiproxyServer(search: ProgramSearch = ownSearch()): Promise<Program> {
  return findProgram(search, {
    name: "toxiproxy-server",
    variable: "TOXIPROXY_SERVER",
    candidates: [join(cacheFolder(search), "toxiproxy-server"), ...onPath("toxiproxy-server", search)],
    versionArguments: ["-version"],
    parseVersion: (output) => /\bversion (\S+)/.exec(output)?.[1],
    whyNot: (version) => (isToxiproxyNewEnough(version) ? undefined : `older than 2.${TOXIPROXY_MINOR_MIN}`),
    homebrewCommand: "brew install toxiproxy",
  });
}

/** `CC` is a hint: it is not ours alone, and may hold arguments. */
export function findCompiler(search: ProgramSearch = ownSearch()): Promise<Program> {
  return findProgram(search, {
    name: "C compiler",
    candidates: [
      // The set-up unpacks one only if the machine's is missing or has no headers.
      join(cacheFolder(search), "servers", "compiler", "bin", "cc"),
      ...[search.env["CC"] ?? "", "cc", "gcc", "clang"].flatMap((name) => onPath(name, search)),
    ],
    versionArguments: ["--version"],
    parseVersion: compilerVersion,
    whyNot: () => undefined,
    homebrewCommand: "xcode-select --install",
  });
}

/** The path of ZooKeeper is the folder of its jars; it runs on the `java` of the PATH. */
export async function findServer(
  name: OptionalServer,
  search: ProgramSearch = ownSearch(),
): Promise<Program> {
  const home = join(cacheFolder(search), "servers", name);
  const sought: Sought = {
    name,
    candidates: [join(home, "bin", name), ...onPath(name, search)],
    versionArguments: ["--version"],
    parseVersion: (output) => /\d+(?:\.\d+)+/.exec(output)?.[0],
    // PostgreSQL 14 added idle_session_timeout, the lease of an advisory lock.
    whyNot: (version) =>
      name === "postgres" && Number.parseInt(version, 10) < 14 ? "older than 14" : undefined,
  };
  if (name !== "zookeeper") return await findProgram(search, sought);
  const jars = join(home, "lib");
  const program = await findProgram(search, {
    ...sought,
    candidates: existsSync(jars) ? onPath("java", search) : [],
    versionArguments: ["-cp", join(jars, "*"), "org.apache.zookeeper.version.VersionInfoMain"],
  });
  return program.kind === "found" ? { ...program, path: jars } : program;
}

const foundServers = new Map<OptionalServer, FoundProgram>();

/**
 * Caches the result, because the search runs the program.
 * @throws InfrastructureError with the install command if the server is missing.
 */
export async function requireServer(name: OptionalServer): Promise<FoundProgram> {
  const program = foundServers.get(name) ?? requireProgram(await findServer(name));
  foundServers.set(name, program);
  return program;
}

/** @throws InfrastructureError if the program is missing. */
export function requireProgram(program: Program): FoundProgram {
  if (program.kind === "found") return program;
  throw new InfrastructureError(`${program.reason}. To get it: ${program.command}`);
}

export function ownSearch(): ProgramSearch {
  return {
    env: process.env,
    platform: process.platform,
    home: homedir(),
    usualFolders: ["/opt/homebrew/bin"],
  };
}

async function findProgram(search: ProgramSearch, sought: Sought): Promise<Program> {
  const { variable } = sought;
  const named = variable === undefined ? "" : (search.env[variable] ?? "");
  if (variable !== undefined && named !== "") return probeNamed(named, variable, sought);

  let unusable: string | undefined;
  for (const path of sought.candidates) {
    if (!(await isRunnable(path))) continue;
    const version = await readVersion(path, sought);
    const objection = version === undefined ? "does not report its version" : sought.whyNot(version);
    if (version !== undefined && objection === undefined) {
      return { kind: "found", name: sought.name, path, version };
    }
    unusable ??= `${path} ${version === undefined ? "" : `is version ${version}, `}${objection ?? ""}`;
  }
  const command = installCommand(search, sought);
  return { kind: "missing", name: sought.name, reason: unusable ?? `${sought.name} is not there`, command };
}

function installCommand({ platform }: ProgramSearch, { name, homebrewCommand }: Sought): string {
  if (platform === "win32") return "run the lab in WSL, because real servers need Linux or macOS";
  const setUp = setUpCommand(process.cwd(), import.meta.dirname);
  if (homebrewCommand === undefined) return `${setUp} ${name}`;
  return platform === "darwin" ? homebrewCommand : setUp;
}

/** The version of a program that the user named is not checked. */
async function probeNamed(path: string, variable: string, sought: Sought): Promise<Program> {
  const { name } = sought;
  const version = (await isRunnable(path)) ? await readVersion(path, sought) : undefined;
  if (version !== undefined) return { kind: "found", name, path, version };
  const reason = `${variable} names ${path}, which does not run as a ${name}`;
  return { kind: "missing", name, reason, command: `set ${variable} to the path of a ${name}, or unset it` };
}

async function isRunnable(path: string): Promise<boolean> {
  try {
    await access(path, constants.X_OK);
    return (await stat(path)).isFile();
  } catch {
    // Not there, or not ours to run: the same for a search.
    return false;
  }
}

function readVersion(path: string, { versionArguments, parseVersion }: Sought): Promise<string | undefined> {
  return new Promise((resolve) => {
    const env = { ...process.env, ...ETCD_ENVIRONMENT };
    execFile(path, versionArguments, { timeout: PATIENCE_MS, env }, (error, stdout) => {
      resolve(error === null ? parseVersion(stdout) : undefined);
    });
  });
}

/** The first version-like word outside brackets, which hold the packager's version. */
function compilerVersion(output: string): string {
  const firstLine = output.split("\n", 1)[0] ?? "";
  return /(?:^| )(\d+(?:\.\d+)+)(?= |$)/.exec(firstLine)?.[1] ?? firstLine.trim();
}

function isToxiproxyNewEnough(version: string): boolean {
  const parts = /^2\.(\d+)\./.exec(version);
  return parts !== null && Number(parts[1]) >= TOXIPROXY_MINOR_MIN;
}

function onPath(name: string, { env }: ProgramSearch): readonly string[] {
  if (name === "" || isAbsolute(name)) return name === "" ? [] : [name];
  const folders = (env["PATH"] ?? "").split(delimiter).filter((folder) => folder !== "");
  return folders.map((folder) => join(folder, name));
}

// The command line that installs what is missing, as the user has to type it where he is.

/** Compiled code lies one folder deeper than its source. */
const STEPS_MAX = 6;

/**
 * `bash scripts/set-up.sh` in a checkout, the path below `node_modules` in a project that installed the package.
 *
 * @param insideFolder any folder of the package.
 */
function setUpCommand(workingFolder: string, insideFolder: string): string {
  let folder = insideFolder;
  for (let step = 0; step < STEPS_MAX; step += 1) {
    const script = join(folder, "scripts", "set-up.sh");
    if (existsSync(script)) return `bash ${relative(workingFolder, script)}`;
    folder = dirname(folder);
  }
  return "bash scripts/set-up.sh";
}
