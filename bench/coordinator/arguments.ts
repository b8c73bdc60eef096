/** What `npm run bench` was asked for. */
import { accessSync, constants, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf, UsageError } from "../../harness/model/errors.ts";

export interface BenchPlan {
  readonly parts: readonly string[];
  /** A glance is wanted. */
  readonly isShort: boolean;
  readonly wantsPeers: boolean;
  /** Where the rows go, for a machine. */
  readonly jsonPath: string | undefined;
}

const HELP = `Usage: npm run bench -- [options]

Compares the coordinator with raw ioredis and other lock libraries (peers) on five local Redis servers.
Rows use the default configuration, with the restart guard on, unless they say "guard off".
raw-corked makes one socket write per tick, and raw-batched one script call per node and tick.

  --parts a,b    run only these parts
  --short        run fewer and shorter rounds
  --no-peers     compare with raw ioredis only, and install nothing
  --json FILE    write all rows as JSON; after Ctrl-C, those of the completed parts
  --help         show this help

Exit codes: 0 completed, 64 usage error, 70 program missing, 130 or 143 interrupted.
`;

/**
 * @param names the parts that there are.
 * @returns the plan, or the text that was asked for instead.
 * @throws UsageError with one sentence for what cannot be.
 */
export function planFrom(
  args: readonly string[],
  names: readonly string[],
): BenchPlan | { readonly help: string } {
  const given = parse(args);
  if (given.help) return { help: `${HELP}\nParts: ${names.join(", ")}\n` };
  const parts = given.parts === undefined ? names : given.parts.split(",").map((name) => name.trim());
  const unknown = parts.filter((name) => !names.includes(name));
  if (unknown.length > 0) {
    const quoted = unknown.map((name) => `"${name}"`).join(", ");
    throw new UsageError(`there is no part ${quoted}; choose from ${names.join(", ")}.`);
  }
  const jsonPath = given.json === undefined ? undefined : resolve(given.json);
  if (jsonPath !== undefined) assertWritable(jsonPath);
  return { parts: [...new Set(parts)], isShort: given.short, wantsPeers: !given["no-peers"], jsonPath };
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        json: { type: "string" },
        parts: { type: "string" },
        short: { type: "boolean", default: false },
        "no-peers": { type: "boolean", default: false },
        help: { type: "boolean", short: "h", default: false },
      },
    }).values;
  } catch (error) {
    const [sentence = ""] = messageOf(error).split(". ");
    throw new UsageError(`${sentence.replace(/\.$/, "")}; --help lists the options.`);
  }
}

/** Before minutes are spent on what could not be written then. */
function assertWritable(path: string): void {
  const folder = dirname(path);
  if (!isFolder(folder)) throw new UsageError(`--json: there is no folder ${folder}; create it first.`);
  if (isFolder(path)) throw new UsageError(`--json: ${path} is a folder; name a file in it.`);
  try {
    accessSync(folder, constants.W_OK);
  } catch {
    throw new UsageError(`--json: the folder ${folder} cannot be written to; choose another.`);
  }
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
