/**
 * The results folder: an index, and a folder per run. A write error does not abort a long command; it is
 * reported at the end.
 */
import { closeSync, existsSync, openSync, readdirSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { writePage } from "./html-report.ts";
import { attempt, makeFolder, writeAttempts, writeRunFiles } from "./run-files.ts";
import { UsageError } from "../../model/errors.ts";
import type { Page } from "../html/page.ts";
import { type EarlierAttempt, RUN_FILES, runFolder, type RunResult } from "../../verdict/run-result.ts";

/** Where the files of a result go. A file for which it has no place is left out. */
export interface Destination {
  readonly write: (name: string, text: string) => void;
  readonly writeJunit: (build: () => string) => void;
  /** Returns the path of the page, if one was written. */
  readonly writePage: (build: () => Page) => string | undefined;
  /** The first write error. */
  readonly problem: string | undefined;
}

/** The options of `check`, which has no results folder, and writes only the files that they name. */
export class NamedFiles implements Destination {
  problem: string | undefined;
  readonly #pageFolder: string | undefined;
  readonly #junitFiles: readonly string[];

  constructor(pageFolder: string | undefined, junitFiles: readonly (string | undefined)[]) {
    this.#pageFolder = pageFolder;
    this.#junitFiles = junitFiles.filter((file) => file !== undefined);
  }

  /** There is no folder. */
  readonly write: Destination["write"] = () => undefined;

  writeJunit(build: () => string): void {
    const xml = this.#junitFiles.length > 0 ? build() : "";
    for (const file of this.#junitFiles) this.keep(() => attempt(file, () => writeInFolder(file, xml)));
  }

  writePage(build: () => Page): string | undefined {
    const folder = this.#pageFolder;
    return folder === undefined ? undefined : this.keep(() => writePage(folder, build()));
  }

  protected keep<Result>(write: () => Result): Result | undefined {
    try {
      return write();
    } catch (cause) {
      if (!(cause instanceof UsageError)) throw cause;
      this.problem ??= cause.message;
      return undefined;
    }
  }
}

/** Each command gets a folder whose name sorts by time. */
export function defaultResultsPath(nowMs: number): string {
  return join("redlock-lab-results", new Date(nowMs).toISOString().replaceAll(/[:.]/g, "-"));
}

export class ResultsFolder extends NamedFiles {
  readonly path: string;
  readonly #labVersion: string;
  readonly #firstMade: string | undefined;
  readonly #older: Set<string>;

  /** Creates the folder and checks that it and the JUnit file are writable, before any run starts. */
  constructor(
    { out, junit }: { readonly out?: string | undefined; readonly junit?: string | undefined },
    { version, nowMs }: { readonly version: string; readonly nowMs: () => number },
  ) {
    const path = out ?? defaultResultsPath(nowMs());
    super(path, [join(path, "junit.xml"), junit]);
    if (junit !== undefined) tryFile(junit);
    this.path = path;
    this.#labVersion = version;
    this.#firstMade = attempt(path, () => makeFolder(path));
    tryFolder(path);
    this.#older = new Set(readdirSync(path).filter((name) => existsSync(join(path, name, RUN_FILES.result))));
  }

  /** Counts the runs left by earlier commands. */
  get olderRunCount(): number {
    return this.#older.size;
  }

  override readonly write = (name: string, text: string): void => {
    this.keep(() => attempt(this.path, () => writeInFolder(join(this.path, name), text)));
  };

  /** Writes the files of one run, as soon as it is over. */
  writeRun(run: RunResult): void {
    this.#older.delete(runFolder(run));
    this.keep(() => writeRunFiles(join(this.path, runFolder(run)), run, this.#labVersion));
  }

  /** Writes the attempts that were repeated into a subfolder, for a run that has no result to keep. */
  writeAttempts(subfolder: string, earlier: readonly EarlierAttempt[]): void {
    this.keep(() => writeAttempts(join(this.path, subfolder), earlier));
  }

  /** Removes the folders that were created, if they are still empty. */
  abandon(): void {
    if (this.#firstMade !== undefined) removeIfEmpty(this.path, this.#firstMade);
  }
}

function writeInFolder(file: string, text: string): void {
  makeFolder(dirname(file));
  writeFileSync(file, text);
}

function tryFolder(path: string): void {
  const probe = join(path, ".redlock-lab-probe");
  attempt(path, () => {
    writeFileSync(probe, "");
    rmSync(probe);
  });
}

/** Leaves nothing behind: a CI system would take an empty file for a broken report. */
function tryFile(file: string): void {
  attempt(file, () => {
    const firstMade = makeFolder(dirname(file));
    const isNew = !existsSync(file);
    closeSync(openSync(file, "a"));
    if (isNew) rmSync(file);
    if (firstMade !== undefined) removeIfEmpty(dirname(file), firstMade);
  });
}

/** Removes empty folders from `path` up to `firstMade`. */
function removeIfEmpty(path: string, firstMade: string): void {
  let folder = resolve(path);
  while (folder.length >= resolve(firstMade).length) {
    try {
      rmdirSync(folder);
    } catch {
      // The folder is not empty.
      return;
    }
    folder = dirname(folder);
  }
}
