/**
 * Applies a project's tsconfig to its TypeScript files.
 *
 * NestJS injects `constructor(store: Store)` by the parameter's type, which `emitDecoratorMetadata` records. esbuild
 * ignores that option. So a file with decorators first goes through the project's own TypeScript or SWC.
 */
import { dirname, join, relative, resolve } from "node:path";
import {
  createFilesMatcher,
  getTsconfig,
  parseTsconfig,
  type TsConfigJson,
  type TsConfigResult,
} from "get-tsconfig";
import { compileInProject } from "./project-compilers.ts";

/** Leaves out the tags of doc comments and the scopes of packages. A false match costs only time. */
const DECORATOR = /^(?![ \t]*(?:\*|\/\/))(?:.*[\s(,{;])?@[\w$]/m;

const readFiles = new Map<string, unknown>();
let fileWithoutMetadata: string | undefined;

export function compilerOptionsOf(file: string): TsConfigJson.CompilerOptions {
  return tsconfigOf(file)?.config.compilerOptions ?? {};
}

/** As in esbuild, no tsconfig applies inside node_modules. */
function tsconfigOf(file: string): TsConfigResult | undefined {
  if (file.includes("node_modules")) return undefined;
  try {
    const nearest = getTsconfig(dirname(file), "tsconfig.json", readFiles);
    if (nearest === null) return undefined;
    const including = [nearest, ...referencesOf(nearest)].find((one) => createFilesMatcher(one)(file));
    return including ?? nearest;
  } catch {
    // It may extend a package that is not installed. Most files compile without it.
    return undefined;
  }
}

/** In an Nx workspace, tsconfig.json only refers to the files that have the options. */
function referencesOf({ path: from, config }: TsConfigResult): TsConfigResult[] {
  return (config.references ?? []).map(({ path: name }) => {
    const path = resolve(dirname(from), name.endsWith(".json") ? name : join(name, "tsconfig.json"));
    return { path, config: parseTsconfig(path) };
  });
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
