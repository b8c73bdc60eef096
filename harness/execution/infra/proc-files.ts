/** Reads what Linux says about a process. */
import { readFileSync } from "node:fs";

export function descendantsOf(pid: number): readonly number[] {
  const children = procFile(pid, `task/${pid}/children`).match(/\d+/g) ?? [];
  return children.map(Number).flatMap((child) => [child, ...descendantsOf(child)]);
}

/** Empty if the process has exited, or the system has no such file. */
export function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "latin1");
  } catch {
    return "";
  }
}
