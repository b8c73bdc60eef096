/**
 * Applies a project's tsconfig to its TypeScript files.
 *
 * NestJS injects `constructor(store: Store)` by the parameter's type, which `emitDecoratorMetadata` records. esbuild
 * ignores that option. So a file with decorators first goes through the project's own TypeScript or SWC.
 */
import { createRequire } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import {
  createFilesMatcher,
  getTsconfig,
  parseTsconfig,
  type TsConfigJson,
  type TsConfigResult,
} from "get-tsconfig";

type Options = TsConfigJson.CompilerOptions;
type Compile = (source: string, options: Options) => string;

/** The parts of the packages `typescript` and `@swc/core` that the lab uses. TypeScript 7 has none of them. */
interface Compiler {
  readonly transpileModule?: (source: string, options: object) => { readonly outputText: string };
  readonly ModuleKind?: { readonly Preserve?: number; readonly ESNext: number };
  readonly transformSync?: (source: string, options: object) => { readonly code: string };
}

/** Leaves out the tags of doc comments and the scopes of packages. A false match costs only time. */
const DECORATOR = /^(?![ \t]*(?:\*|\/\/))(?:.*[\s(,{;])?@[\w$]/m;

const readFiles = new Map<string, unknown>();
let fileWithoutMetadata: string | undefined;

/** As in esbuild, no tsconfig applies inside node_modules. */
export function compilerOptionsOf(file: string): Options {
  if (file.includes("node_modules")) return {};
  try {
    const nearest = getTsconfig(dirname(file), "tsconfig.json", readFiles);
    if (nearest === null) return {};
    const including = [nearest, ...referencesOf(nearest)].find((one) => createFilesMatcher(one)(file));
    return (including ?? nearest).config.compilerOptions ?? {};
  } catch {
    // It may extend a package that is not installed. Most files compile without it.
    return {};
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
  const options = DECORATOR.test(source) ? compilerOptionsOf(file) : {};
  if (options.emitDecoratorMetadata !== true) return undefined;
  const compile = typeScriptOf(file) ?? swcOf(file);
  // No error yet: a class that names each dependency with @Inject() works without the metadata.
  if (compile === undefined) fileWithoutMetadata ??= file;
  return compile?.(source, options);
}

/** A possible cause of an error in the user's code, with its remedy. */
export function missingMetadataAdvice(): string | undefined {
  if (fileWithoutMetadata === undefined) return undefined;
  return (
    `The lab compiled ${relative(".", fileWithoutMetadata)} without the emitDecoratorMetadata that its tsconfig sets, so injection by type does not work. ` +
    "Install typescript (version 6 or older) or @swc/core in the project, or build the project and import its compiled output."
  );
}

function installed(name: string, file: string): Compiler {
  try {
    const load: (name: string) => Compiler = createRequire(file);
    return load(name);
  } catch {
    return {};
  }
}

function typeScriptOf(file: string): Compile | undefined {
  const { transpileModule, ModuleKind } = installed("typescript", file);
  if (transpileModule === undefined || ModuleKind === undefined) return undefined;
  return (source, { useDefineForClassFields = false, strictNullChecks, verbatimModuleSyntax }) =>
    transpileModule(source, {
      compilerOptions: {
        target: "es2022",
        module: ModuleKind.Preserve ?? ModuleKind.ESNext,
        experimentalDecorators: true,
        emitDecoratorMetadata: true,
        useDefineForClassFields,
        strictNullChecks,
        verbatimModuleSyntax,
      },
    }).outputText;
}

function swcOf(file: string): Compile | undefined {
  const { transformSync } = installed("@swc/core", file);
  if (transformSync === undefined) return undefined;
  return (source, { useDefineForClassFields = false }) =>
    transformSync(source, {
      swcrc: false,
      jsc: {
        target: "es2022",
        parser: { syntax: "typescript", decorators: true },
        transform: { legacyDecorator: true, decoratorMetadata: true, useDefineForClassFields },
      },
    }).code;
}
