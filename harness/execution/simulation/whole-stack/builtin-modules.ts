/**
 * The built-in modules as a simulated process sees them. Every export exists, because clients import `tls` and `dns`
 * without using them. A function that is neither pure nor simulated ends the run when it is called.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { createRequire } from "node:module";
import { promisify } from "node:util";
import { orCallback, unsupported } from "./node-api.ts";
import { currentProcess, escape, OTHER_SERVER_ADVICE } from "./node-process.ts";
import { connect, HOST, isLocalHost, VirtualSocket } from "./virtual-socket.ts";

/** The modules of the process that asks. */
interface Importer {
  readonly createRequire: (from: string) => unknown;
  builtin(name: string): unknown;
}

const requireReal = createRequire(import.meta.url);

/** Modules that are pure, or that `installVirtualApi` has patched. */
const SUPPORTED =
  /^(assert|buffer|console|constants|diagnostics_channel|events|path|process|punycode|querystring|stream|string_decoder|timers|url|util)(\/|$)/;

/** Files do not change during a run, so reading them is deterministic. */
const FILE_READS = ["access", "lstat", "readdir", "readFile", "readlink", "realpath", "stat"];

/** Like `SUPPORTED`, for single functions of other modules. */
const SUPPORTED_FUNCTIONS: Readonly<Record<string, RegExp>> = {
  async_hooks: /^AsyncResource$/,
  crypto:
    /^(random(UUID|Bytes|Int|Fill|FillSync)|getRandomValues|create(Hash|Hmac|Cipheriv|Decipheriv|SecretKey)|hash|Hash|Hmac|get(Hashes|Ciphers|Fips)|(pbkdf2|scrypt|hkdf)Sync|timingSafeEqual)$/,
  fs: new RegExp(`^((${FILE_READS.join("|")}|exists)Sync|Dirent|Stats)$`),
  module: /^isBuiltin$/,
  net: /^(isIP|getDefault|BlockList|SocketAddress)/,
  os: /^(?!freemem|loadavg|setPriority)/,
  tty: /^isatty$/,
  v8: /^(de)?serialize$/,
  zlib: /Sync$|^crc32$/,
};

/** A process gets its own copy of a restricted module, because libraries patch `fs` and `net`. */
export function builtinModule(name: string, importer: Importer): unknown {
  if (SUPPORTED.test(name)) return requireReal(`node:${name}`);
  const exported = { ...restricted(name) };
  if (name === "module") exported["createRequire"] = importer.createRequire;
  if ("promises" in exported) exported["promises"] = importer.builtin(`${name}/promises`);
  return exported;
}

const restrictedModules = new Map<string, Readonly<Record<string, unknown>>>();

function restricted(name: string): Readonly<Record<string, unknown>> {
  const known = restrictedModules.get(name);
  if (known !== undefined) return known;
  const real: unknown = requireReal(`node:${name}`);
  const entries = Object.entries(real ?? {}).map(([key, value]): [string, unknown] => {
    const isSupported = typeof value !== "function" || SUPPORTED_FUNCTIONS[name]?.test(key) === true;
    return [key, isSupported ? value : unsupported(`${key} of node:${name}`)];
  });
  const exported = { ...Object.fromEntries(entries), ...REPLACEMENTS[name] };
  restrictedModules.set(name, exported);
  return exported;
}

class TrackedStorage extends AsyncLocalStorage<unknown> {
  override run<Result>(
    store: unknown,
    callback: (...given: unknown[]) => Result,
    ...given: unknown[]
  ): Result {
    currentProcess().storages.add(this);
    return super.run(store, callback, ...given);
  }

  override enterWith(store: unknown): void {
    currentProcess().storages.add(this);
    super.enterWith(store);
  }
}

/** The callback forms of the reads. Each takes one turn of the event loop and no time. */
const reads = FILE_READS.map((name) => {
  const read = orCallback((...given: unknown[]): unknown => {
    const readSync: unknown = Reflect.get(fs, `${name}Sync`);
    return typeof readSync === "function" ? Reflect.apply(readSync, fs, given) : undefined;
  });
  return [name, name === "realpath" ? Object.assign(read, { native: read }) : read] as const;
});

function exists(path: string, callback: (isThere: boolean) => void): void {
  setImmediate(callback, fs.existsSync(path));
}

/** Loggers write to standard output by its descriptor. */
function discardOutput(descriptor: number, data: string | Buffer): number {
  return descriptor === 1 || descriptor === 2 ? Buffer.byteLength(data) : escape("it writes to a file");
}

function resolveHost(host: string, options?: { readonly all?: boolean }): unknown {
  if (!isLocalHost(host)) escape(`it looks up ${host}`, OTHER_SERVER_ADVICE);
  const found = { address: HOST, family: 4 };
  return options?.all === true ? [found] : found;
}

function lookup(host: string, ...rest: readonly unknown[]): void {
  const [options, callback] = [rest[0], rest.at(-1)];
  const all = typeof options === "object" && options !== null && "all" in options && options.all === true;
  const found = resolveHost(host, { all });
  if (typeof callback !== "function")
    throw new TypeError('The "callback" argument must be of type function.');
  setImmediate(() => void Reflect.apply(callback, undefined, all ? [null, found] : [null, HOST, 4]));
}

const lookupAsync = promisify(orCallback(resolveHost));

const REPLACEMENTS: Readonly<Record<string, object>> = {
  async_hooks: { AsyncLocalStorage: TrackedStorage },
  crypto: { pseudoRandomBytes: (...given: Parameters<typeof randomBytes>) => randomBytes(...given) },
  dns: { lookup: Object.assign(lookup, { [promisify.custom]: lookupAsync }) },
  "dns/promises": { lookup: lookupAsync },
  fs: {
    ...Object.fromEntries(reads),
    exists: Object.assign(exists, { [promisify.custom]: promisify(orCallback(fs.existsSync)) }),
    write: orCallback(discardOutput),
    writeSync: discardOutput,
  },
  "fs/promises": Object.fromEntries(reads.map(([name, read]) => [name, promisify(read)])),
  net: { Socket: VirtualSocket, Stream: VirtualSocket, connect, createConnection: connect },
  tls: { connect: unsupported("connect of node:tls", `Turn TLS off for the test. ${OTHER_SERVER_ADVICE}`) },
  worker_threads: { isMainThread: true, threadId: 0, parentPort: null, workerData: null },
};
