/** Measures the memory of process trees through /proc. */
import { readdirSync, readFileSync } from "node:fs";

/**
 * Counts the processes and their descendants, and sums their proportional set sizes, which count a shared page once.
 * Returns `undefined` if the system does not report them.
 */
export function measureProcesses(
  roots: readonly number[],
): { readonly processes: number; readonly memoryBytes: number } | undefined {
  if (process.platform !== "linux") return undefined;
  const tree = withDescendants(roots);
  // The memory map of another user's process is unreadable; its resident size is an upper bound.
  const sizes = [...tree].map((pid) => sumOf("Pss", `${pid}/smaps`) || sumOf("VmRSS", `${pid}/status`));
  const memoryBytes = 1024 * sizes.reduce((total, size) => total + size, 0);
  return memoryBytes === 0 ? undefined : { processes: tree.size, memoryBytes };
}

/** The threads of the processes and their descendants. Linux only. */
export function countThreads(roots: readonly number[]): number {
  return [...withDescendants(roots)].reduce((total, pid) => total + sumOf("Threads", `${pid}/status`), 0);
}

function withDescendants(roots: readonly number[]): ReadonlySet<number> {
  const all = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map((name) => ({ pid: Number(name), parent: sumOf("PPid", `${name}/status`) }));
  const tree = new Set(roots);
  for (const member of tree) for (const { pid, parent } of all) if (parent === member) tree.add(pid);
  return tree;
}

/** Returns 0 if the process has exited. */
function sumOf(field: string, file: string): number {
  try {
    const lines = readFileSync(`/proc/${file}`, "utf8").matchAll(new RegExp(`^${field}:\\s+(\\d+)`, "gm"));
    return [...lines].reduce((total, [, value]) => total + Number(value), 0);
  } catch {
    return 0;
  }
}
