/** Paths of the package's files, the cache and the run folders. */
import { existsSync } from "node:fs";
import { access, constants, mkdir } from "node:fs/promises";
import { createRequire, findPackageJSON } from "node:module";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import { InfrastructureError } from "../../model/errors.ts";

// Finds files of this package from wherever the code runs: from its TypeScript sources under a test runner, or
// compiled from `dist`. Child processes are always compiled JavaScript (a wrapper that compiles on the fly
// would be a process of its own, and signals would hit it instead).

/** The folder that holds the package's package.json. */
export function packageRoot(): string {
  const manifest = findPackageJSON(import.meta.url);
  if (manifest === undefined)
    throw new InfrastructureError("redlock-lab has no package.json; install it again.");
  return dirname(manifest);
}

/** The package knows itself by its name, compiled or not. */
export function packageVersion(): string {
  const manifest: unknown = createRequire(import.meta.url)("redlock-lab/package.json");
  const hasVersion = typeof manifest === "object" && manifest !== null && "version" in manifest;
  return hasVersion ? String(manifest.version) : "unknown";
}

/** @param path relative to the package, `harness/execution/infra/clock/clock-shim.c`. */
export function packageFile(path: string): string {
  return requireFile(join(packageRoot(), path), "install the package again");
}

/** @param path of the source relative to the package, `harness/execution/infra/supervisor/supervisor-main.ts`. */
export function compiledFile(path: string): string {
  return requireFile(join(packageRoot(), "dist", path.replace(/\.ts$/, ".js")), "run `npm run build`");
}

/**
 * The bundle of an entry point, which starts much faster than its compiled file.
 *
 * @param path of a source that scripts/build-bundles.js lists, `harness/modes/explore/threads/explore-thread.ts`.
 */
export function bundledFile(path: string): string {
  return compiledFile(join("bundled", basename(path)));
}

function requireFile(path: string, remedy: string): string {
  if (existsSync(path)) return path;
  throw new InfrastructureError(`${path} is missing: ${remedy}.`);
}

export interface CachePlace {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly home: string;
}

export function cacheFolder({ env, home }: CachePlace = { env: process.env, home: homedir() }): string {
  return join(env["XDG_CACHE_HOME"] || join(home, ".cache"), "redlock-lab");
}

/** Makes the cache folder. @throws Error with a remedy if it cannot be written. */
export async function makeCacheFolder(path: string): Promise<void> {
  try {
    await makeFolder(path);
    await access(path, constants.W_OK);
  } catch (cause) {
    const code = cause instanceof Error && "code" in cause ? String(cause.code) : String(cause);
    throw new Error(
      `the cache folder cannot be written (${code}), so set XDG_CACHE_HOME to a writable folder`,
      { cause },
    );
  }
}

/** Level by level: asked for all levels below /proc at once, Node.js never comes back. */
export async function makeFolder(path: string): Promise<void> {
  if (existsSync(path)) return;
  if (dirname(path) !== path) await makeFolder(dirname(path));
  try {
    await mkdir(path);
  } catch (error) {
    // Another lab may have been faster.
    if (!existsSync(path)) throw error;
  }
}

/** How temporary folders of runs begin; nothing else is ever removed by the supervisor. */
export const FOLDER_PREFIX = "redlock-lab-";
