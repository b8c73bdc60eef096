/**
 * Loads a file that only decorator metadata needs when something reads that metadata.
 *
 * Take `import { Settings } from "./settings"` and `constructor(settings: Settings)`. The metadata names the class, so the
 * compiler keeps the import. But a wrapper that passes a stub never needs that file, which may check the environment or
 * connect to a database. An injector does need it, and reads the metadata. So `Settings` becomes `load().Settings` there,
 * and is evaluated at each read.
 *
 * SWC sees only one file, so it also keeps the import of an interface. A missing export or module therefore means `Object`.
 */
import type { Plugin } from "esbuild";

const IMPORT = /^import (?:([\w$]+),? )?(?:\{([^}]*)\} |\* as ([\w$]+) )?from ["']([^"']+)["'];/gm;
/** As TypeScript and SWC write it. The types have up to two levels of parentheses, and no commas inside them. */
const METADATA = /\b(?:_|_ts)_metadata\(("design:\w+"), ((?:[^()]|\((?:[^()]|\([^()]*\))*\))*)\)/g;
const NAME = /(?<![\w$."])[\w$]+/g;

/** A list of types gets a getter for each. A single type cannot, so the readers of metadata learn to unwrap it. */
const LAZY_METADATA = `
function __labMetadata(key, types) {
  if (typeof Reflect.metadata !== "function") return undefined;
  if (Array.isArray(types)) {
    const list = [];
    types.forEach((read, at) => Object.defineProperty(list, at, {
      enumerable: true, configurable: true, get: () => read(), set: (type) => { read = () => type; },
    }));
    return Reflect.metadata(key, list);
  }
  const LAZY = Symbol.for("redlock-lab.lazy-type");
  for (const name of ["getMetadata", "getOwnMetadata"]) {
    const read = Reflect[name];
    if (read === undefined || read[LAZY]) continue;
    Reflect[name] = (...given) => { const value = read(...given); return value && Object.hasOwn(value, LAZY) ? value[LAZY]() : value; };
    Reflect[name][LAZY] = true;
  }
  return Reflect.metadata(key, { [LAZY]: types });
}`;

const LOADER = "type-loader";
const EXPORTS = "type-exports";

/** Each declares a function `name` that returns the exports of `path`. A bundle needs the plugin `typeImports` for that. */
const DECLARATIONS = {
  bundle: (name: string, path: string): string => `import ${name} from "${LOADER}:${path}";`,
  commonjs: (name: string, path: string): string =>
    `function ${name}() { const all = require("${path}"); return all.__esModule ? all : { ...all, default: all }; }`,
};

/** The result must be loaded as TypeScript, which drops the imports that are now unused. */
export function withLazyTypes(compiled: string, format: keyof typeof DECLARATIONS): string {
  const used = new Set([...compiled.matchAll(METADATA)].flatMap(([, , types]) => types?.match(NAME) ?? []));
  // An inner class can hide an import of the same name.
  for (const [, name = ""] of compiled.matchAll(/\bclass ([\w$]+) (?:\{|extends )/g)) used.delete(name);
  const members = new Map<string, string>();
  const imported = compiled.replace(
    IMPORT,
    (statement, ...[main, list, all, path]: (string | undefined)[]) => {
      const load = `__labTypes${members.size}`;
      const names = [`default as ${main ?? ""}`, `* as ${all ?? ""}`, ...(list ?? "").split(",")]
        .map((one) => one.trim().split(" as "))
        .filter((pair) => used.has(pair.at(-1) ?? ""));
      for (const [name = "", local = name] of names)
        members.set(local, name === "*" ? `${load}()` : `${load}().${name}`);
      return names.length === 0 ? statement : `${statement} ${DECLARATIONS[format](load, path ?? "")}`;
    },
  );
  const lazy = imported.replace(METADATA, (call, key: string, types: string) => {
    const loading = types.replace(NAME, (name) => members.get(name) ?? name);
    if (loading === types) return call;
    const readers = types.startsWith("[") ? loading.replaceAll(/[[,]/g, "$& () => ") : `() => ${loading}`;
    return `__labMetadata(${key}, ${readers})`;
  });
  return members.size === 0 ? compiled : lazy + LAZY_METADATA;
}

/**
 * Builds a bundle of such files. There are two reasons why that can fail:
 * - A type's file has a top-level await, so it cannot load during a read. All types then load at the start.
 * - A type's file cannot be bundled, for example because it imports generated code. Only a read then gets that error.
 */
export async function buildWithTypes(build: (types: Plugin) => Promise<string>): Promise<string> {
  const lazy = await build(typeImports((from) => `export default () => require(${from}).all;`)).catch(
    () => undefined,
  );
  // esbuild does not always refuse to require a module that awaits.
  if (lazy?.includes(`async "${EXPORTS}:`) === false) return lazy;
  return await build(typeImports((from) => `import { all } from ${from}; export default () => all;`)).catch(
    (cause: unknown) =>
      build(
        typeImports(() => `export default () => { throw new Error(${JSON.stringify(String(cause))}); };`),
      ),
  );
}

/** The loader reaches the file through an import statement, because `require` could find another build of a package. */
function typeImports(loaderOf: (from: string) => string): Plugin {
  return {
    name: LOADER,
    setup(bundler) {
      const imports: { readonly name: string; readonly resolveDir: string }[] = [];
      bundler.onResolve({ filter: new RegExp(`^${LOADER}:`) }, ({ path, resolveDir }) => ({
        path: String(imports.push({ name: path.slice(LOADER.length + 1), resolveDir }) - 1),
        namespace: LOADER,
      }));
      bundler.onLoad({ filter: /./, namespace: LOADER }, ({ path }) => ({ contents: loaderOf(`"${path}"`) }));
      bundler.onResolve({ filter: /./, namespace: LOADER }, ({ path }) => ({ path, namespace: EXPORTS }));
      bundler.onLoad({ filter: /./, namespace: EXPORTS }, async ({ path }) => {
        const { name = "", resolveDir = "" } = imports[Number(path)] ?? {};
        const { errors } = await bundler.resolve(name, { kind: "import-statement", resolveDir });
        const contents = errors.length === 0 ? `export * as all from "${name}";` : "export const all = {};";
        return { contents, resolveDir };
      });
    },
  };
}
