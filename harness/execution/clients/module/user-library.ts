/** Resolves a library from the user's folder rather than the lab's. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { UsageError } from "../../../model/errors.ts";
import type { LockLibrary } from "../../../model/locks/libraries.ts";

type Class<Arguments extends readonly unknown[], Instance> = new (...given: Arguments) => Instance;

interface Sought {
  readonly library: LockLibrary;
  /** Whose class it is; default: the library's own package. */
  readonly package?: string;
  /** The name under which it is exported; without it, the package itself is the class. */
  readonly exported?: string;
}

const LEVELS_MAX = 10;

/**
 * The caller vouches for the shape of the class: it is that of the version that was asked for.
 *
 * @throws UsageError with the line that installs it: it is not there, or another version is.
 */
export function userClass<Arguments extends readonly unknown[], Instance>({
  library,
  package: name = library.package,
  exported,
}: Sought): Class<Arguments, Instance> {
  const loaded: unknown =
    library.loaded?.[name] ?? requireFrom(process.cwd())(userPackage(library, name).file);
  const found = exported === undefined ? loaded : exportOf(loaded, exported);
  if (isClass<Arguments, Instance>(found)) return found;
  throw new UsageError(`${library.name}: ${name} has no ${exported ?? "class"}. ${installLine(library)}`);
}

/** Finds a package and checks the library's major version. */
export function userPackage(
  library: LockLibrary,
  name: string = library.package,
): { readonly file: string; readonly version: string } {
  const file = resolveFrom(process.cwd(), name);
  if (file === undefined) {
    throw new UsageError(
      `${library.name} needs ${name}, which is not installed here. ${installLine(library)}`,
    );
  }
  const version = versionOf(file);
  if (name === library.package && Number(version.split(".")[0]) !== library.major) {
    throw new UsageError(
      `${library.name}: the ${name} that is installed here is ${version}. ${installLine(library)}`,
    );
  }
  return { file, version };
}

/** The version of a package in the user's project, if it is there. */
export function installedVersion(name: string): string | undefined {
  const file = resolveFrom(process.cwd(), name);
  return file === undefined ? undefined : versionOf(file);
}

function installLine({ install }: LockLibrary): string {
  return `Run \`npm install ${install.join(" ")}\`.`;
}

/** As a module in this folder would. */
const requireFrom = (folder: string): NodeJS.Require => createRequire(join(folder, "lock.js"));

function resolveFrom(folder: string, name: string): string | undefined {
  try {
    return requireFrom(folder).resolve(name);
  } catch {
    return undefined;
  }
}

/** Packages may not export their manifest, and may contain nested ones without a version. */
function versionOf(file: string): string {
  let folder = dirname(file);
  for (let level = 0; level < LEVELS_MAX; level++) {
    const path = join(folder, "package.json");
    const manifest: unknown = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined;
    if (typeof manifest === "object" && manifest !== null && "version" in manifest) {
      return String(manifest.version).replace(/^v/, "");
    }
    folder = dirname(folder);
  }
  return "of an unknown version";
}

function exportOf(loaded: unknown, name: string): unknown {
  const canExport = typeof loaded === "function" || (typeof loaded === "object" && loaded !== null);
  return canExport ? Reflect.get(loaded, name) : undefined;
}

function isClass<Arguments extends readonly unknown[], Instance>(
  found: unknown,
): found is Class<Arguments, Instance> {
  return typeof found === "function";
}
