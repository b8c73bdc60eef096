/**
 * Take `import { Options } from "./options"` and `constructor(options: Options)`. SWC sees only this file, so it
 * cannot tell whether `Options` is a class or an interface. Its decorator metadata asks at run time, so the import stays.
 * For an interface, the bundler would then miss the export, or even the whole module. Here, both become optional.
 * TypeScript needs this only for a type that it has not found.
 */
import type { Plugin } from "esbuild";

const MAYBE_TYPES = "maybe-types";
const IMPORT = /^import (?:([\w$]+),? )?(?:\{([^}]*)\} )?from ["']([^"']+)["'];/gm;
/** As TypeScript and SWC write it. */
const TYPE_TEST =
  /typeof ([\w$]+) (?:!== "undefined" &&|=== "undefined"(?: \|\| typeof [\w$.]+ === "undefined")* \? Object :) \1((?:\.[\w$]+)*)(?![\w$])/g;

/** The result must be loaded as TypeScript, which drops the imports that are now unused. */
export function withOptionalTypes(compiled: string): string {
  const tested = new Set([...compiled.matchAll(TYPE_TEST)].map(([, name]) => name));
  const members = new Map<string, string>();
  const imported = compiled.replace(IMPORT, (statement, ...[main, list, path]: (string | undefined)[]) => {
    const namespace = `__labTypes${members.size}`;
    const names = [`default as ${main ?? ""}`, ...(list ?? "").split(",")]
      .map((one) => one.trim().split(" as "))
      .filter((pair) => tested.has(pair.at(-1)));
    for (const [name = "", local = name] of names) members.set(local, `${namespace}.${name}`);
    return names.length === 0
      ? statement
      : `${statement} import * as ${namespace} from "${MAYBE_TYPES}:${path ?? ""}";`;
  });
  return imported.replace(TYPE_TEST, (test, name: string, rest: string) => {
    const member = members.get(name);
    return member === undefined ? test : `(${member}${rest.replaceAll(".", "?.")} ?? Object)`;
  });
}

export const optionalTypes: Plugin = {
  name: MAYBE_TYPES,
  setup(bundler) {
    bundler.onResolve(
      { filter: new RegExp(`^${MAYBE_TYPES}:`) },
      async ({ path, kind, importer, resolveDir }) => {
        const found = await bundler.resolve(path.slice(MAYBE_TYPES.length + 1), {
          kind,
          importer,
          resolveDir,
        });
        return found.errors.length === 0 ? found : { path, namespace: MAYBE_TYPES };
      },
    );
    bundler.onLoad({ filter: /./, namespace: MAYBE_TYPES }, () => ({ contents: "export {};" }));
  },
};
