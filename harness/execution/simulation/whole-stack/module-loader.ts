/**
 * `require` for simulated processes. A file is compiled once and evaluated once per process, so each process has its
 * own module state. Redis clients are large and keep their state in instances, so the processes share them.
 * They also share the base of NestJS, which has hundreds of files and keeps nothing of a lock.
 */
import { existsSync, readFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, extname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { toError } from "../../../model/errors.ts";
import { type Code, compileCommonJs } from "../../infra/bundle.ts";
import { mapLinkOf, SOURCE_MAP, withoutMapLink } from "../../infra/map-links.ts";
import { withLazyTypes } from "../../infra/type-imports.ts";
import { tsconfigTextOf, withDecoratorMetadata } from "../../infra/typescript.ts";
import { builtinModule } from "./builtin-modules.ts";
import { noteSource } from "./call-sites.ts";
import { hookClient, withUpstashHook } from "./client-hooks.ts";
import { ImportCosts } from "./import-costs.ts";
import { escape, type NodeProcess, outsideTurn, runningProcess } from "./node-process.ts";
import { privateGlobals } from "./private-globals.ts";
import { noteCompiled } from "./source-lines.ts";

const SHARED_PACKAGES = /^(ioredis|iovalkey|redis|@(node-)?redis\/.*|@nestjs\/common|reflect-metadata|rxjs)$/;
/** The shared packages that may be ES modules. */
export const SHARED_IMPORTS = /^@nestjs\/common(\/|$)/;
/** NestJS makes its random strings with these. They keep a pool of random bytes, which must belong to one process. */
const ID_PACKAGES = /^uu?id$/;

type Require = ((specifier: string) => unknown) & { readonly resolve: (specifier: string) => string };

/** The loader of one lock. */
export class ModuleLoader {
  /** Called for every module that is loaded, as a sign of life. */
  readonly onLoad: () => void;
  readonly costs = new ImportCosts();
  readonly #byProcess = new WeakMap<NodeProcess, Modules>();
  readonly #shared = new Modules(this);
  /** The methods of the shared exports, as they were loaded. */
  readonly #methods = new Map<object, readonly unknown[]>();
  #isSharing = true;

  constructor(onLoad: () => void) {
    this.onLoad = onLoad;
  }

  /** The modules of the running process, or the shared ones between turns. */
  get modules(): Modules {
    const process = runningProcess();
    if (process === undefined) return this.#shared;
    if (!this.#byProcess.has(process)) this.#byProcess.set(process, new Modules(this));
    return this.#byProcess.get(process) ?? this.#shared;
  }

  /** Loads a file for `modules`, or for all processes if it belongs to a shared package. */
  load(file: string, modules: Modules): unknown {
    if (modules === this.#shared)
      return ID_PACKAGES.test(packageOf(dirname(file)))
        ? this.#perProcess(file)
        : outsideTurn(() => modules.evaluate(file));
    if (!isShared(file)) inspect(file);
    if (!this.#isSharing || !isShared(file)) return modules.evaluate(file);
    const exported = this.load(file, this.#shared);
    if (isObject(exported) && !this.#methods.has(exported)) this.#watch(exported);
    return exported;
  }

  /** A lock that patches its client, as `promisifyAll` does, would leave code of one process in all others. */
  stopSharingIfPatched(): void {
    this.#isSharing = ![...this.#methods].some(([target, before]) => {
      const methods = methodsOf(target);
      return methods.length !== before.length || methods.some((one, at) => one !== before[at]);
    });
  }

  /** Exports that lead to the copy of whichever process uses them. */
  #perProcess(file: string): object {
    const get = (_: object, name: PropertyKey): unknown => {
      const exported = this.modules.evaluate(file);
      return isObject(exported) ? Reflect.get(exported, name) : undefined;
    };
    return new Proxy({}, { get });
  }

  #watch(exported: object): void {
    const parts = [exported, ...Object.values<unknown>({ ...exported })].filter(isObject);
    const prototypes = parts.map((part): unknown => Reflect.get(part, "prototype")).filter(isObject);
    for (const target of [...parts, ...prototypes]) this.#methods.set(target, methodsOf(target));
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "function" || (typeof value === "object" && value !== null);
}

/** Only functions count, because clients keep caches in static members. */
function methodsOf(target: object): unknown[] {
  return Reflect.ownKeys(target)
    .map((key): unknown => Object.getOwnPropertyDescriptor(target, key)?.value)
    .filter((member) => typeof member === "function");
}

/** The module cache and the global variables of one process. */
export class Modules {
  readonly globals = privateGlobals();
  readonly #loader: ModuleLoader;
  readonly #cache: Record<string, { exports: unknown; loaded: boolean }> = {};
  readonly #builtins = new Map<string, unknown>();

  constructor(loader: ModuleLoader) {
    this.#loader = loader;
  }

  /** The `require` of a file. It also stands in for `import()`, so it accepts file URLs. */
  readonly createRequire = (from: string | URL): Require => {
    const parent = pathOf(from);
    const resolve = (specifier: string): string => resolveFrom(parent, pathOf(specifier));
    const require = (specifier: string): unknown =>
      isBuiltin(specifier) ? this.builtin(specifier) : this.#loader.load(resolve(specifier), this);
    return Object.assign(require, { resolve, cache: this.#cache, extensions: {} });
  };

  /** The `import.meta` of a file. */
  readonly metaOf = (filename: string): object => ({
    url: urlOf(filename),
    filename,
    dirname: dirname(filename),
    resolve: (specifier: string): string => {
      if (isBuiltin(specifier)) return specifier;
      const isRelative = specifier.startsWith(".");
      return isRelative ? new URL(specifier, urlOf(filename)).href : urlOf(resolveFrom(filename, specifier));
    },
  });

  builtin(specifier: string): unknown {
    const name = specifier.replace(/^node:/, "");
    if (!this.#builtins.has(name)) this.#builtins.set(name, builtinModule(name, this));
    return this.#builtins.get(name);
  }

  /** Call when the last line of a file has run. */
  evaluated(file: string): void {
    this.#loader.costs.charge(file);
  }

  evaluate(file: string): unknown {
    const known = this.#cache[file];
    if (known !== undefined) return known.exports;
    this.#loader.onLoad();
    const { code, usesMeta } = compiled(file);
    const require = this.createRequire(file);
    const folder = dirname(file);
    const module = {
      id: file,
      filename: file,
      path: folder,
      exports: {},
      loaded: false,
      require,
      parent: {},
      children: [],
      paths: searchPathsOf(file),
    };
    this.#cache[file] = module;
    try {
      const meta = usesMeta ? this.metaOf(file) : undefined;
      code(this.globals, this.globals).call(
        module.exports,
        module.exports,
        require,
        module,
        file,
        folder,
        meta,
      );
    } catch (error) {
      Reflect.deleteProperty(this.#cache, file);
      throw error;
    }
    module.loaded = true;
    if (isShared(file)) hookClient(file, module.exports);
    this.evaluated(file);
    return module.exports;
  }
}

function pathOf(location: string | URL): string {
  return typeof location === "string" && !location.startsWith("file:") ? location : fileURLToPath(location);
}

/** Caches a function of the files on disk, which do not change while the lab runs. */
function memoized<Value>(compute: (key: string) => Value): (key: string) => Value {
  const values = new Map<string, { readonly value: Value }>();
  return (key) => {
    const known = values.get(key) ?? { value: outsideTurn(() => compute(key)) };
    values.set(key, known);
    return known.value;
  };
}

const inspect = memoized((file) => noteSource(readFileSync(file, "utf8")));

const urlOf = memoized((file) => pathToFileURL(file).href);

const searchPathsOf = memoized((file) => createRequire(file).resolve.paths("any-package") ?? []);

const resolverOf = memoized((parent) => {
  const { resolve } = createRequire(parent);
  return memoized((specifier): string | Error => {
    try {
      return resolve(specifier);
    } catch (error) {
      return toError(error);
    }
  });
});

/** A package that is not installed throws its usual error, because the lock may treat it as optional. */
function resolveFrom(parent: string, specifier: string): string {
  const found = resolverOf(parent)(specifier);
  if (typeof found === "string") return found;
  if (/^(data|https?):/.test(specifier) || found.message.startsWith('No "exports" main'))
    escape(`it loads ${specifier.slice(0, 60)} at run time, which require() cannot resolve`);
  throw found;
}

const isShared = memoized((file) => SHARED_PACKAGES.test(packageOf(dirname(file))));

/** Empty outside node_modules. Goes by the name in the manifest, because a package may be installed under an alias. */
const packageOf: (folder: string) => string = memoized((folder) => {
  const path = join(folder, "package.json");
  const manifest: unknown = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined;
  if (isObject(manifest) && "name" in manifest)
    return folder.includes("node_modules") ? String(manifest.name) : "";
  return dirname(folder) === folder ? "" : packageOf(dirname(folder));
});

const compiled = memoized((file): { readonly code: Code; readonly usesMeta: boolean } => {
  const extension = extname(file);
  if (extension === ".node") escape(`it loads the native add-on ${file}`);
  const text = withUpstashHook(file, readFileSync(file, "utf8")) + reuseClientClass(file);
  const source =
    extension === ".json" ? `module.exports = JSON.parse(${JSON.stringify(text.trim())});` : text;
  const mayImport = extension !== ".json" && /^(?!\s*(\/?\*|\/\/)).*\bimport\s*\(/m.test(source);
  const isTyped = /^\.[cm]?ts$/.test(extension);
  const code = mayImport || isTyped ? undefined : compileCommonJs(file, source);
  if (code !== undefined) return { code, usesMeta: false };
  const converted = compileCommonJs(file, toCommonJs(file, source, isTyped));
  return { code: converted ?? escape(`${file} cannot be converted to CommonJS`), usesMeta: true };
});

function toCommonJs(sourcefile: string, source: string, isTyped: boolean): string {
  try {
    const decorated = isTyped ? withDecoratorMetadata(sourcefile, source) : undefined;
    const input = decorated === undefined ? withoutMapLink(source) : withLazyTypes(decorated, "commonjs");
    const { code } = transformSync(input, {
      sourcefile,
      ...(!sourcefile.includes("node_modules") && SOURCE_MAP),
      ...(isTyped && { tsconfigRaw: tsconfigTextOf(sourcefile) }),
      loader: isTyped ? "ts" : "js",
      format: "cjs",
      target: `node${process.versions.node}`,
      supported: { "dynamic-import": false },
      define: { "import.meta": "__labMeta" },
    });
    const url = mapLinkOf(code);
    if (url !== undefined) noteCompiled(sourcefile, { url, folder: dirname(sourcefile) });
    return code.replace(/^(const|let) (require|__filename|__dirname) = /gm, "var $2 = ");
  } catch (error) {
    return escape(`it loads ${sourcefile} at run time, which failed: ${String(error)}`);
  }
}

/**
 * node-redis builds a class with all commands whenever any option changes, even the URL, which takes about a second
 * per schedule. This addition keeps the class while the options that shape it stay the same.
 */
function reuseClientClass(file: string): string {
  if (!/@redis.client.dist.lib.client.index\.js$/.test(file)) return "";
  return `
    {
      const { factory } = exports.default;
      let last;
      if (factory) exports.default.factory = function (config) {
        const { RESP, unstableResp3, scripts, functions, modules } = config ?? {};
        const key = [RESP, unstableResp3, scripts, functions, ...Object.entries(modules ?? {}).flat()];
        const isSame = last?.key.length === key.length && key.every((part, index) => part === last.key[index]);
        if (!isSame) last = { key, create: factory.call(this, config) };
        return last.create;
      };
    }`;
}
