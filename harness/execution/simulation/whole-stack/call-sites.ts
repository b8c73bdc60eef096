/**
 * Stack traces for libraries that inspect them, for example to find the folder of their Lua files.
 *
 * Two things in the simulator would mislead such a library. Errors have no frames, because capturing them is slow. And
 * all ES modules of a lock are one bundle, so a frame would name the bundle and not the library's own file.
 */
import { existsSync } from "node:fs";
import { relative, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Position } from "./source-lines.ts";

type Formatter = (error: Error, sites: NodeJS.CallSite[]) => unknown;

/** The default of Node.js. */
const FRAMES_MAX = 10;
/** Enough to get through a client library to the application. */
const CALLER_FRAMES_MAX = 40;
/** The simulator's own frames stand between a virtual function and the code that has called it. */
const OWN_FOLDER = new URL(".", import.meta.url).href;
const READS_STACKS = /\.stack\b|\bprepareStackTrace\b|[{,]\s*stack\s*[,}]/;

/** The files of each bundle, by the line at which they begin. */
const bundles = new Map<string, readonly { readonly line: number; readonly url: string }[]>();
const needsNoCorrection = new WeakSet<Formatter>();
let hasFrames = false;

/** Gives errors their frames from now on, if this source may read them. */
export function noteSource(source: string): void {
  if (hasFrames || !READS_STACKS.test(source)) return;
  hasFrames = true;
  Error.stackTraceLimit = FRAMES_MAX;
  interceptFormatter();
}

/** esbuild begins each file of a bundle with a comment that has its path. */
export function noteBundle(name: string, source: string): void {
  const files = source.split("\n").flatMap((text, index) => {
    const path = /(?:^|\{)\/\/ (.+\.[cm]?[jt]s)$/.exec(text)?.[1];
    const isFile = path !== undefined && existsSync(path);
    return isFile ? { line: index + 1, url: pathToFileURL(resolve(path)).href } : [];
  });
  bundles.set(name, files);
  noteSource(source);
}

/** A frame as V8 reports it, so its `file` may be a bundle. */
export interface Frame extends Position {
  /** The function is not running, but awaits the result of the frames before it. */
  readonly isAsync: boolean;
}

/** The frames of the present stack, innermost first. */
export function callerFrames(): readonly Frame[] {
  return presentSites().map((site) => ({
    file: site.getFileName() ?? "",
    line: site.getLineNumber() ?? 0,
    column: site.getColumnNumber() ?? 0,
    isAsync: site.isAsync(),
  }));
}

/** The file of each frame of the present stack, innermost first, without those of Node.js and the simulator. */
export function callerFiles(): readonly string[] {
  return presentSites()
    .map((site) => inOwnFile(site).getFileName() ?? "")
    .filter((one) => one !== "" && !one.startsWith(OWN_FOLDER) && !one.startsWith("node:"));
}

function presentSites(): readonly NodeJS.CallSite[] {
  const { stackTraceLimit } = Error;
  const format: unknown = Reflect.get(Error, "prepareStackTrace");
  let present: readonly NodeJS.CallSite[] = [];
  const keep: Formatter = (_, sites) => (present = sites);
  needsNoCorrection.add(keep);
  Object.assign(Error, { stackTraceLimit: CALLER_FRAMES_MAX, prepareStackTrace: keep });
  // V8 formats the stack when it is first read.
  Reflect.get(new Error(), "stack");
  Object.assign(Error, { stackTraceLimit, prepareStackTrace: format });
  return present;
}

export function packageOfFile(file: string): string | undefined {
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file.replaceAll("\\", "/"))?.[1];
}

/** Names the file that has made the present call. For a package, it also names the application's file behind that. */
export function callerSentence(): string | undefined {
  const files = callerFiles()
    .map((file) => (file.startsWith("file:") ? fileURLToPath(file) : file))
    .filter((file) => !file.endsWith(" (bundled)"));
  const [first] = files;
  if (first === undefined) return undefined;
  const name = packageOfFile(first);
  if (name === undefined) return `The call is in ${relative(".", first)}`;
  const own = files.find((file) => packageOfFile(file) === undefined);
  const user = own === undefined ? "" : `, and came from ${relative(".", own)}`;
  return `The call is in the package ${name} (${relative(".", first)})${user}`;
}

/** A library saves `Error.prepareStackTrace`, sets its own, and restores the saved one. Each gets corrected frames. */
function interceptFormatter(): void {
  const wrap = (format: Formatter): Formatter => {
    const wrapper: Formatter = (error, sites) => format(error, sites.map(inOwnFile));
    needsNoCorrection.add(wrapper);
    return wrapper;
  };
  const usual = wrap((error, sites) => [error, ...sites].map(String).join("\n    at "));
  let current = usual;
  Object.defineProperty(Error, "prepareStackTrace", {
    get: () => current,
    set: (format: Formatter | undefined) => {
      if (typeof format !== "function") current = usual;
      else current = needsNoCorrection.has(format) ? format : wrap(format);
    },
  });
}

function inOwnFile(site: NodeJS.CallSite): NodeJS.CallSite {
  const name = site.getFileName() ?? "";
  const url = bundles.get(name)?.findLast(({ line }) => line <= (site.getLineNumber() ?? 0))?.url;
  if (url === undefined) return site;
  return new Proxy(site, {
    get: (_, key): unknown => {
      const member: unknown = Reflect.get(site, key);
      if (typeof member !== "function" || key === "constructor") return member;
      return (): unknown => {
        const answer: unknown = Reflect.apply(member, site, []);
        return typeof answer === "string" ? answer.replace(name, () => url) : answer;
      };
    },
  });
}
