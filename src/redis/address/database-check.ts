/**
 * Warns if the application selects another database on its client after passing it in. The locks stay where they are,
 * because the clients that are already running would not follow them.
 */
import type { Endpoint } from "./endpoint.ts";

/** @returns a function to call before each acquire. It warns once at most. */
export function databaseCheckOf(
  { db = 0, askDatabase }: Partial<Pick<Endpoint, "db" | "askDatabase">>,
  warn: (message: string) => void,
  nowMs: () => number,
): () => void {
  let hasWarned = false;
  const compare = (selected: number): void => {
    if (selected === db || hasWarned) return;
    hasWarned = true;
    const [own, other] = [`database ${String(db)}`, `database ${String(selected)}`];
    warn(
      `keeps its locks in ${own}, but its client has selected ${other} since it was passed in, so a process that ` +
        `locks in ${other} can hold the same lock: name the database in the client's options or URL instead of ` +
        "calling select(), and change all processes at once",
    );
  };
  return () => {
    if (!hasWarned) askDatabase?.(compare, nowMs);
  };
}
