/** Generates mutants of the coordinator, and compiles a sample of them into switches that can be set for each run. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { Instrumenter } from "@stryker-mutator/instrumenter";
import ts from "typescript";
import { z } from "zod";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import * as scripts from "../../src/redis/commands/scripts.ts";
import * as setupScripts from "../../src/redis/commands/setup-scripts.ts";
import { type CompiledFile, coordinatorFiles, type LuaEdit } from "./instrumented-stack.ts";

export interface Mutant {
  /** Depends on the text of the change and its line, so it survives edits elsewhere. */
  readonly id: string;
  /** A line of a compiled file, or `lua`. */
  readonly place: string;
  readonly from: string;
  readonly to: string;
  readonly strykerId?: string;
  /** Whether a planted bug breaks safety. */
  readonly isSafety?: boolean;
}

/** A mutant's slot is its index. */
export interface MutantSet {
  readonly mutants: readonly Mutant[];
  readonly sources: ReadonlyMap<string, string>;
  readonly luaEdits: readonly LuaEdit[];
}

const MUTATED =
  /^(core\/|runtime\/|redis\/(guard\/|commands\/(write$|merged-extensions))|diagnostics\/reconfigure)/;
/** These mostly change messages or produce code that would not compile. */
const EXCLUDED_MUTATORS = ["StringLiteral", "ObjectLiteral"];
/** Evaluated once, before any switch is set. */
const CONSTANT = /^(export )?const [A-Z]/;

const LUA_MUTATORS: readonly (readonly [RegExp, ...string[]])[] = [
  [/(?<=if ).*(?= then)/g, "true", "false"],
  [/==/g, "~="],
  [/~=/g, "=="],
  [/ < /g, " <= ", " >= "],
  [/ >=? /g, " < "],
  [/ and /g, " or "],
  [/ or /g, " and "],
  [/ \+ /g, " - "],
  [/not |, 'NX'|, 'PX', ARGV\[\d\]/g, ""],
  [/#KEYS do/g, "#KEYS - 1 do"],
  [/(?<=^ *|then |do )redis\.call\([^)]*\)/g, ""],
];

/** A bug replaces the first `from` in a compiled file or in a line of Lua. In JavaScript, `ON` stands for its switch. */
const BUGS = z.array(
  z.object({ id: z.string(), isSafety: z.boolean(), file: z.string(), from: z.string(), to: z.string() }),
);

const LUA_LINES = [
  ...new Set(
    Object.entries({ ...scripts, ...setupScripts }).flatMap(([name, text]) =>
      name.endsWith("_SCRIPT") ? String(text).split("\n") : [],
    ),
  ),
];

const hashOf = (...parts: readonly unknown[]): string =>
  createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, 8);

const switchOf = (slot: number): string => `__isMutantActive(${slot})`;

/**
 * Planted bugs and the ids of labelled mutants quote the code as TypeScript prints it. The build's esbuild prints it
 * differently, for example `undefined` as `void 0`.
 */
function printedByTypeScript(file: CompiledFile): CompiledFile {
  const { outputText } = ts.transpileModule(readFileSync(packageFile(`src/${file.name}.ts`), "utf8"), {
    compilerOptions: {
      target: ts.ScriptTarget.ES2025,
      module: ts.ModuleKind.ESNext,
      verbatimModuleSyntax: true,
      rewriteRelativeImportExtensions: true,
    },
  });
  return { ...file, code: outputText };
}

/** The bugs in a JSON file. @throws Error if the code that one of them changes is gone. */
export function plantBugs(bugsFile: string): MutantSet {
  const bugs = BUGS.parse(JSON.parse(readFileSync(bugsFile, "utf8")));
  const files = coordinatorFiles()
    .filter(({ name }) => bugs.some(({ file }) => file === name))
    .map(printedByTypeScript);
  const sources = new Map(files.map(({ path, code }) => [path, code]));
  const luaEdits: LuaEdit[] = [];
  const mutants = bugs.map(({ id, isSafety, file, from, to }, slot) => {
    const path = files.find(({ name }) => name === file)?.path;
    const texts = (path === undefined ? LUA_LINES : [sources.get(path) ?? ""]).filter((one) =>
      one.includes(from),
    );
    if (texts.length === 0) throw new Error(`${file} no longer contains "${from}": update the bug ${id}.`);
    for (const text of texts) {
      const changed = text.replace(from, () => to.replaceAll(/\bON\b/g, switchOf(slot)));
      if (path === undefined) luaEdits.push({ slot, from: text, to: changed });
      else sources.set(path, changed);
    }
    return { id, place: file, from, to, isSafety };
  });
  return { mutants, sources, luaEdits };
}

/** A uniform sample of all mutants. A larger sample includes a smaller one. */
export async function sampleMutants(
  seed: string,
  count: number,
): Promise<MutantSet & { readonly total: number }> {
  const { files, mutants: scripted } = await mutateJavaScript(coordinatorFiles().map(printedByTypeScript));
  const all = [...scripted, ...LUA_LINES.flatMap(mutateLua)];
  const mutants = all
    .map((mutant) => ({ mutant, rank: Number.parseInt(hashOf(seed, mutant.id), 16) }))
    .toSorted((one, other) => one.rank - other.rank)
    .slice(0, count)
    .map(({ mutant }) => mutant);
  const switches = new Map(mutants.map(({ strykerId }, slot) => [strykerId, switchOf(slot)]));
  const connect = (code: string): string =>
    code
      .replaceAll(/stryCov_\w+\([^)]*\)/g, "0")
      .replaceAll(/stryMutAct_\w+\("(\d+)"\)/g, (_call, id: string) => switches.get(id) ?? "false");
  const luaEdits = mutants.flatMap(({ place, from, to }, slot) =>
    place === "lua" ? [{ slot, from, to }] : [],
  );
  return {
    total: all.length,
    mutants,
    sources: new Map(files.map(({ path, code }) => [path, connect(code)])),
    luaEdits,
  };
}

function mutateLua(from: string): readonly Mutant[] {
  return LUA_MUTATORS.flatMap(([pattern, ...replacements]) =>
    [...from.matchAll(pattern)].flatMap(({ 0: found, index }) =>
      replacements.map((replacement) => {
        const to = from.slice(0, index) + replacement + from.slice(index + found.length);
        return { id: hashOf(from, to), place: "lua", from, to };
      }),
    ),
  );
}

const off = (): boolean => false;
const SILENT_LOGGER = {
  trace: off,
  debug: off,
  info: off,
  warn: off,
  error: off,
  fatal: off,
  isTraceEnabled: off,
  isDebugEnabled: off,
  isInfoEnabled: off,
  isWarnEnabled: off,
  isErrorEnabled: off,
  isFatalEnabled: off,
};

async function mutateJavaScript(
  originals: readonly CompiledFile[],
): Promise<{ readonly files: readonly CompiledFile[]; readonly mutants: readonly Mutant[] }> {
  const targets = originals.filter(({ name }) => MUTATED.test(name));
  const result = await new Instrumenter(SILENT_LOGGER).instrument(
    targets.map(({ path, code }) => ({ name: path, content: code, mutate: true })),
    {
      plugins: null,
      ignorers: [],
      excludedMutations: EXCLUDED_MUTATORS,
      noHeader: true,
      legacyDecorators: false,
    },
  );
  const repeats = new Map<string, number>();
  const mutants = targets.flatMap(({ name, path, code }) => {
    const lines = code.split("\n");
    const own = result.mutants.filter(({ fileName, status }) => fileName === path && status !== "Ignored");
    return own.flatMap(({ id: strykerId, location: { start, end }, replacement }) => {
      const line = lines[start.line] ?? "";
      if (CONSTANT.test(line)) return [];
      const rest = start.line === end.line ? line.slice(end.column) : "";
      const [from, to] = [line.trim(), (line.slice(0, start.column) + replacement + rest).trim()];
      const key = hashOf(name, from, to);
      repeats.set(key, (repeats.get(key) ?? 0) + 1);
      return [
        { id: hashOf(key, repeats.get(key)), place: `${name}.js:${start.line + 1}`, from, to, strykerId },
      ];
    });
  });
  const rewritten = new Map(result.files.map(({ name, content }) => [name, content]));
  return {
    mutants,
    files: originals.map((file) => ({ ...file, code: rewritten.get(file.path) ?? file.code })),
  };
}
