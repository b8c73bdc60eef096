/**
 * Applies a project's tsconfig to its TypeScript files.
 *
 * NestJS injects `constructor(store: Store)` by the parameter's type, which `emitDecoratorMetadata` records. esbuild
 * ignores that option. So a file with decorators first goes through the project's own TypeScript or SWC.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { createFilesMatcher, parseTsconfig, type TsConfigJson, type TsConfigResult } from "get-tsconfig";
import stripJsonComments from "strip-json-comments";
import { compileInProject } from "./project-compilers.ts";

/** Leaves out the tags of doc comments and the scopes of packages. A false match costs only time. */
const DECORATOR = /^(?![ \t]*(?:\*|\/\/))(?:.*[\s(,{;])?@[\w$]/m;

const EXTENDS_MAX = 8;

const readFiles = new Map<string, string>();
let fileWithoutMetadata: string | undefined;

export function compilerOptionsOf(file: string): TsConfigJson.CompilerOptions {
  return tsconfigOf(file)?.config.compilerOptions ?? {};
}

/** As in esbuild, no tsconfig applies inside node_modules. */
function tsconfigOf(file: string): TsConfigResult | undefined {
  if (file.includes("node_modules")) return undefined;
  const nearest = nearestTo(dirname(file));
  if (nearest === undefined) return undefined;
  const includesFile = (one: TsConfigResult): unknown => unlessInvalid(() => createFilesMatcher(one)(file));
  return [nearest, ...referencesOf(nearest)].find(includesFile) ?? nearest;
}

function nearestTo(folder: string): TsConfigResult | undefined {
  const path = resolve(folder, "tsconfig.json");
  if (existsSync(path)) return readTsconfig(path);
  return dirname(folder) === folder ? undefined : nearestTo(dirname(folder));
}

/** In an Nx workspace, tsconfig.json only refers to the files that have the options. */
function referencesOf({ path: from, config }: TsConfigResult): TsConfigResult[] {
  return (config.references ?? []).flatMap(
    ({ path: name }) =>
      readTsconfig(resolve(dirname(from), name.endsWith(".json") ? name : join(name, "tsconfig.json"))) ?? [],
  );
}

/** @returns `undefined` if the file is missing or invalid. An image often leaves out the tsconfig of the tests. */
function readTsconfig(path: string, depth = 0): TsConfigResult | undefined {
  const config =
    unlessInvalid(() => parseTsconfig(path, readFiles)) ??
    unlessInvalid(() => withoutMissingBases(path, depth));
  return config && { path, config };
}

/** A tsconfig may extend a package that is not installed. The options in the project's own files still apply. */
function withoutMissingBases(path: string, depth: number): TsConfigResult["config"] {
  const text = stripJsonComments(readFileSync(path, "utf8").trim(), { trailingCommas: true });
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- The compiler checks the options.
  const { extends: bases = [], ...own } = JSON.parse(text) as TsConfigJson;
  const compilerOptions = {};
  for (const name of depth < EXTENDS_MAX ? [bases].flat() : []) {
    const base = readTsconfig(resolve(dirname(path), name.replace(/(\.json)?$/, ".json")), depth + 1);
    Object.assign(compilerOptions, base?.config.compilerOptions);
  }
  return { ...own, compilerOptions: { ...compilerOptions, ...own.compilerOptions } };
}

function unlessInvalid<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** For esbuild's `transform`, which reads no tsconfig itself. */
export function tsconfigTextOf(file: string): string {
  return JSON.stringify({ compilerOptions: compilerOptionsOf(file) });
}

/** @returns JavaScript, or `undefined` if the file needs no metadata or the project has no compiler for it. */
export function withDecoratorMetadata(file: string, source: string): string | undefined {
  const tsconfig = DECORATOR.test(source) ? tsconfigOf(file) : undefined;
  if (tsconfig?.config.compilerOptions?.emitDecoratorMetadata !== true) return undefined;
  const compiled = compileInProject(file, source, tsconfig);
  // No error yet: a class that names each dependency with @Inject() works without the metadata.
  if (compiled === undefined) fileWithoutMetadata ??= file;
  return compiled;
}

/** A possible cause of an error in the user's code, with its remedy. */
export function missingMetadataAdvice(): string | undefined {
  if (fileWithoutMetadata === undefined) return undefined;
  return (
    `The lab compiled ${relative(".", fileWithoutMetadata)} without the emitDecoratorMetadata that its tsconfig sets, so injection by type does not work. ` +
    "Install typescript (version 6 or older) or @swc/core in the project, or build the project and import its compiled output."
  );
}
