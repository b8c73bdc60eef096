/**
 * The results folder: an index, and a folder per run. A write error does not abort a long command; it is
 * reported at the end.
 */
import { closeSync, existsSync, openSync, readdirSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { writePage } from "./html-report.ts";
import { attempt, makeFolder, writeAttempts, writeRunFiles } from "./run-files.ts";
import { UsageError } from "../../model/errors.ts";
import { EXIT_CODES, mostSevere } from "../exit-code.ts";
import { type Page, runsPage } from "../html/page.ts";
import { indexJson } from "./json.ts";
import { junitXml } from "../ci/junit.ts";
import {
  type EarlierAttempt,
  type LabReport,
  RUN_FILES,
  runFolder,
  type RunResult,
} from "../../verdict/run-result.ts";
import { summaryMarkdown } from "../ci/summary-markdown.ts";
import { plainText } from "../text.ts";
import type { Output, CliContext } from "../../modes/context.ts";

export interface ResultsFolder {
  readonly path: string;
  /** Writes the files of one run, as soon as it is over. */
  readonly writeRun: (run: RunResult) => void;
  /** Writes the attempts that were repeated into a subfolder, for a run that has no result to keep. */
  readonly writeAttempts: (subfolder: string, earlier: readonly EarlierAttempt[]) => void;
  readonly writeReport: (report: LabReport) => void;
  /** Writes junit.xml, and the file that --junit names. */
  readonly writeJunit: (xml: string) => void;
  readonly writePage: (build: () => Page) => void;
  /** The line that names the HTML report; empty if none was written. */
  readonly pageLine: () => string;
  /** Writes another file into it. */
  readonly write: (name: string, text: string) => void;
  /** Reports the first write error, if any, and returns the final exit code. */
  readonly settle: (exitCode: number, err: Output) => number;
  /** Counts the runs left by earlier commands. */
  readonly olderRunCount: () => number;
  /** Removes the folders that were created, if they are still empty. */
  readonly abandon: () => void;
}

/** Creates the folder and checks that it and the JUnit file are writable, before any run starts. */
export function openResultsFolder(
  path: string,
  { junitFile, labVersion }: { readonly junitFile?: string | undefined; readonly labVersion: string },
): ResultsFolder {
  if (junitFile !== undefined) tryFile(junitFile);
  const firstMade = attempt(path, () => makeFolder(path));
  tryFolder(path);
  const older = new Set(runsIn(path));
  let unwritten: UsageError | undefined;
  const keep = (write: () => void): void => {
    try {
      write();
    } catch (cause) {
      if (!(cause instanceof UsageError)) throw cause;
      unwritten ??= cause;
    }
  };
  let pageLine = "";
  const keepPage = (build: () => Page): void =>
    keep(() => (pageLine = `Report: ${plainText(writePage(path, build()))}\n`));
  const keepJunit = (xml: string): void => {
    for (const file of [join(path, "junit.xml"), junitFile ?? []].flat()) keep(() => writeJunit(file, xml));
  };
  return {
    path,
    writeJunit: keepJunit,
    writePage: keepPage,
    pageLine: () => pageLine,
    writeRun: (run) => {
      older.delete(runFolder(run));
      keep(() => writeRunFiles(join(path, runFolder(run)), run, labVersion));
    },
    writeAttempts: (subfolder, earlier) => keep(() => writeAttempts(join(path, subfolder), earlier)),
    olderRunCount: () => older.size,
    writeReport: (report) => {
      keep(() => writeReport(path, report));
      keepJunit(junitXml(report, { resultsFolder: path }));
      keepPage(() => runsPage(report));
    },
    write: (name, text) => keep(() => attempt(path, () => writeInFolder(join(path, name), text))),
    settle: (exitCode, err) => {
      if (unwritten === undefined) return exitCode;
      err.write(`redlock-lab: ${plainText(unwritten.message)}\n`);
      return mostSevere([exitCode, EXIT_CODES.usage]);
    },
    abandon: () => {
      if (firstMade !== undefined) removeIfEmpty(path, firstMade);
    },
  };
}

function writeInFolder(file: string, text: string): void {
  makeFolder(dirname(file));
  writeFileSync(file, text);
}

function runsIn(path: string): readonly string[] {
  return readdirSync(path).filter((name) => existsSync(join(path, name, RUN_FILES.result)));
}

export function openSearchFolder(
  out: string | undefined,
  { nowMs, version }: CliContext,
  junitFile?: string,
): ResultsFolder {
  return openResultsFolder(out ?? defaultResultsPath(new Date(nowMs()).toISOString()), {
    labVersion: version,
    junitFile,
  });
}

/** The default: a folder for each command, whose name sorts by time. */
export function defaultResultsPath(startedAt: string): string {
  return join("redlock-lab-results", startedAt.replaceAll(/[:.]/g, "-"));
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

export function writeJunit(file: string, xml: string): void {
  attempt(file, () => {
    makeFolder(dirname(file));
    writeFileSync(file, xml);
  });
}

function writeReport(path: string, report: LabReport): void {
  attempt(path, () => {
    writeFileSync(join(path, "result.json"), indexJson(report));
    writeFileSync(join(path, "summary.md"), summaryMarkdown(report));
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
