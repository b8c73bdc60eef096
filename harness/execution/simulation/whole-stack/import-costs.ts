/**
 * Finds the import that slows a search most.
 *
 * Each worker of each schedule evaluates the application's imports again. Sharing them would be faster, but any module
 * can keep state, such as an owner id or a registry. Two workers would then share it, and a schedule would depend on those before it.
 */
import { relative } from "node:path";
import { packageOfFile } from "./call-sites.ts";
import { outsideTurn } from "./node-process.ts";

/** The first runs also compile the code. */
const RUNS_MIN = 5;
/** For one worker. A bare lock needs about this long for its whole part in a schedule. */
const SLOW_MS = 5;

export class ImportCosts {
  #sinceMs = 0;
  readonly #msByFile = new Map<string, number>();
  #runCount = 0;
  /** Of the fastest run, which a busy machine has disturbed least. */
  #workerMs = Infinity;
  #costliest = "";

  /** Call between turns. */
  restart(): void {
    this.#sinceMs = outsideTurn(() => performance.now());
  }

  /** Files run after their imports, so the time since the last file ended is this file's own. */
  charge(file: string): void {
    const fromMs = this.#sinceMs;
    this.restart();
    this.#msByFile.set(file, (this.#msByFile.get(file) ?? 0) + this.#sinceMs - fromMs);
  }

  endRun(workerCount: number): void {
    const files = [...this.#msByFile];
    this.#msByFile.clear();
    this.#runCount += 1;
    const workerMs = files.reduce((sum, [, ms]) => sum + ms, 0) / workerCount;
    if (workerMs >= this.#workerMs) return;
    const msByImport = new Map<string, number>();
    for (const [file, ms] of files) {
      const owner = packageOfFile(file);
      const name = owner === undefined ? `the file ${relative(".", file)}` : `the package ${owner}`;
      msByImport.set(name, (msByImport.get(name) ?? 0) + ms / workerCount);
    }
    const [[name, ms] = ["", 0]] = [...msByImport].sort(([, one], [, other]) => other - one);
    this.#workerMs = workerMs;
    this.#costliest = `${name} (${Math.round(ms)} ms)`;
  }

  /** `undefined` unless the imports are slow. */
  get advice(): string | undefined {
    if (this.#runCount < RUNS_MIN || this.#workerMs < SLOW_MS) return undefined;
    return (
      `The search will be slow: your module and its imports take ${Math.round(this.#workerMs)} ms to load, and every worker of every schedule loads them again. ` +
      `The slowest is ${this.#costliest}. For a faster search, load only what the lock needs.`
    );
  }
}
