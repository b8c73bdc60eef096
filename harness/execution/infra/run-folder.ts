/** The temporary folder of one run. */
import { randomBytes } from "node:crypto";
import { mkdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { InfrastructureError } from "../../model/errors.ts";
import { FOLDER_PREFIX } from "./paths.ts";

export interface RunFolder {
  readonly path: string;
  /** Removes it with all that is in it. Never rejects; harmless when repeated. */
  readonly remove: () => Promise<void>;
}

/** Removes folders if the lab dies. */
export interface FolderLedger {
  readonly watchFolder: (path: string) => void;
  readonly forgetFolder: (path: string) => void;
}

const NAME_BYTES = 6;
const REMOVE_RETRIES = 10;

/** @throws InfrastructureError when the system's folder for temporary files cannot be written. */
export async function createRunFolder(ledger: FolderLedger, parent: string = tmpdir()): Promise<RunFolder> {
  const path = join(parent, `${FOLDER_PREFIX}${randomBytes(NAME_BYTES).toString("hex")}`);
  // Registered before it is created, so that a kill in between leaks nothing.
  ledger.watchFolder(path);
  try {
    await mkdir(path, { mode: 0o700 });
  } catch (cause) {
    ledger.forgetFolder(path);
    throw new InfrastructureError(
      `Cannot create a temporary folder in ${parent}; set TMPDIR to a folder that you can write.`,
      { cause },
    );
  }
  return { path, remove: () => remove(path, ledger) };
}

async function remove(path: string, ledger: FolderLedger): Promise<void> {
  try {
    await rm(path, { recursive: true, force: true, maxRetries: REMOVE_RETRIES });
    ledger.forgetFolder(path);
  } catch {
    // The supervisor still knows of it and tries again when the lab has ended.
  }
}
