/** Builds the clock shim from its C source into the user's cache folder: once for each source and compiler. */
import { execFile } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { InfrastructureError, messageOf } from "../../../model/errors.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";
import { makeCacheFolder, packageFile } from "../paths.ts";

export type ClockShimUnsupported =
  | { readonly kind: "not-linux"; readonly sentence: string }
  | { readonly kind: "no-compiler"; readonly sentence: string };

const SOURCE = "harness/execution/infra/clock/clock-shim.c";
const FLAGS = ["-O2", "-fPIC", "-shared", "-Wall"];

/** Why this machine cannot have clock and power-loss faults; `undefined` if it can. */
export function whyNoClockShim(machine: {
  readonly platform: NodeJS.Platform;
  readonly compiler: string | undefined;
}): ClockShimUnsupported | undefined {
  if (machine.platform !== "linux") {
    return { kind: "not-linux", sentence: "clock and power-loss faults need Linux" };
  }
  if (machine.compiler === undefined) {
    return { kind: "no-compiler", sentence: "clock and power-loss faults need a C compiler" };
  }
  return undefined;
}

/**
 * @returns path of the shared object; an existing one is taken as it is.
 * @throws InfrastructureError when the source does not compile or the folder cannot be written.
 */
export async function buildClockShim(options: {
  readonly compiler: string;
  readonly cacheDir: string;
}): Promise<string> {
  const source = packageFile(SOURCE);
  const target = join(options.cacheDir, `clock-shim-${await fingerprint(source, options.compiler)}.so`);
  if (existsSync(target)) return target;

  const unfinished = `${target}.${randomUUID()}`;
  try {
    await makeCacheFolder(options.cacheDir);
    await compile(options.compiler, [...FLAGS, "-o", unfinished, source]);
    // The rename is atomic, so concurrent builds never expose a partial file.
    await rename(unfinished, target);
  } catch (error) {
    if (existsSync(unfinished)) await rm(unfinished);
    throw new InfrastructureError(
      `The clock shim cannot be built with ${options.compiler} into ${options.cacheDir}: ${firstLine(error)}.`,
      { cause: error },
    );
  }
  return target;
}

async function fingerprint(source: string, compiler: string): Promise<string> {
  const hash = createHash("sha256");
  hash.update(await readFile(source));
  hash.update(["", compiler, process.arch, ...FLAGS].join("\0"));
  return hash.digest("hex").slice(0, 16);
}

function compile(compiler: string, args: readonly string[]): Promise<void> {
  return new Promise((resolve, reject) => {
    execFile(compiler, args, { timeout: PATIENCE_MS }, (error, _stdout, stderr) => {
      if (error === null) resolve();
      else reject(new Error(stderr.trim() || error.message));
    });
  });
}

function firstLine(error: unknown): string {
  const message = messageOf(error);
  return (message.split("\n")[0] ?? message).replace(/\.$/, "");
}
