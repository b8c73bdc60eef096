/** Removes the System V segment that PostgreSQL leaves behind after SIGKILL. The supervisor loads this module. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";

/** The line of postmaster.pid that holds the segment's key and id. */
const SEGMENT_LINE = 6;

/** @param dataFolder of a server that has ended. */
export function runCleanup(dataFolder: string): void {
  const path = join(dataFolder, "postmaster.pid");
  if (!existsSync(path)) return;
  const id = /^\s*\d+\s+(\d+)$/.exec(readFileSync(path, "utf8").split("\n")[SEGMENT_LINE] ?? "")?.[1];
  if (id !== undefined) spawnSync("ipcrm", ["-m", id]);
  rmSync(path);
}
