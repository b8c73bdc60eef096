/** Where the connection guard cannot run, the lab reads only the sockets of a module's own thread. So it may start no other. */
import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import workerThreads from "node:worker_threads";
import { unguardedText } from "../../infra/guard/guard-support.ts";
import { stopWorker, type WorkerInit } from "../worker-protocol.ts";

/** The lab compiles a module with esbuild, and gives an elector a thread whose sockets it reads. */
const OF_THE_LAB =
  /\/(@esbuild\/[^/]+\/bin\/esbuild|esbuild\/(bin\/esbuild|lib\/main\.js)|bundled\/elector-thread\.js)$/;
const BLOCKING_STARTERS = ["spawnSync", "execSync", "execFileSync"] as const;

/** Lasts as long as this thread. */
export function forbidSpawning({ strategy, whyUnguarded }: WorkerInit): void {
  if (whyUnguarded === undefined) return;
  const check = (what: "process" | "thread", file: unknown): void => {
    if (OF_THE_LAB.test(String(file))) return;
    const sentence = unguardedText(`a ${what} for ${strategy}`, whyUnguarded);
    stopWorker({ kind: "fault", because: "stopped-code", sentence });
  };
  for (const name of BLOCKING_STARTERS) precede(childProcess, name, (file) => check("process", file));
  // All other functions of `child_process` call this method, with options that name the file.
  precede(childProcess.ChildProcess.prototype, "spawn", (options) =>
    check("process", Reflect.get(Object(options), "file")),
  );
  precede(workerThreads, "Worker", (file) => check("thread", file));
  syncBuiltinESMExports();
}

/** Passes the first argument to `before` whenever this function or class is called. */
function precede(owner: object, name: string, before: (first: unknown) => void): void {
  const original: unknown = Reflect.get(owner, name);
  if (typeof original !== "function") return;
  const preceded = new Proxy(original, {
    apply(target, receiver, given: unknown[]): unknown {
      before(given[0]);
      return Reflect.apply(target, receiver, given);
    },
    construct(target, given: unknown[], newTarget): object {
      before(given[0]);
      // oxlint-disable-next-line typescript/no-unsafe-return -- A constructor returns an object.
      return Reflect.construct(target, given, newTarget);
    },
  });
  Reflect.set(owner, name, preceded);
}
