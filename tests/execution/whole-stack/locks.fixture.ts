/** Writes variations of a textbook lock into a folder that can import ioredis. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";
import { generateSchedule } from "../../../harness/modes/explore/schedules/generate-schedule.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";

const TEXTBOOK = {
  imports: 'import { Redis } from "ioredis";',
  top: "",
  connect: 'new Redis(url, { commandTimeout: nodeTimeoutMs }).on("error", () => {})',
  send: "node.call(...words)",
  onAcquire: "",
  value: "crypto.randomUUID()",
  isQuorum: "2 * yesCount > nodes.length",
  refusal: "null",
  remove: 'ifOwner(node, held, "del")',
  close: "for (const node of nodes) node.disconnect();",
  members: "validUntilMs: (held) => held.until,",
};

export type LockParts = Partial<typeof TEXTBOOK>;

function lockSource(changes: LockParts): string {
  const { imports, top, connect, send, onAcquire, value, isQuorum, refusal, remove, close, members } = {
    ...TEXTBOOK,
    ...changes,
  };
  return `${imports}
    ${top}
    export async function create({ urls, nodeTimeoutMs }) {
      const nodes = await Promise.all(urls.map((url) => ${connect}));
      const send = (node, ...words) => ${send};
      const ifOwner = (node, { key, value }, command) =>
        send(node, "EVAL", "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call(ARGV[2], KEYS[1])", "1", key, value, command);
      const release = (held) => Promise.allSettled(nodes.map(async (node) => ${remove}));
      return {
        async acquire(key, ttlMs) {
          ${onAcquire}
          const held = { key, value: ${value}, until: Date.now() + ttlMs * 0.99 - 2 };
          const votes = await Promise.allSettled(nodes.map((node) => send(node, "SET", key, held.value, "NX", "PX", String(ttlMs))));
          const yesCount = votes.filter(({ value }) => value === "OK").length;
          if (${isQuorum} && Date.now() < held.until) return held;
          await release(held);
          return ${refusal};
        },
        release,
        value: (held) => held.value,
        close() { ${close} },
        ${members}
      };
    }`;
}

export interface LockFolder {
  readonly folder: string;
  /** Both return the absolute path. */
  readonly write: (name: string, text: string) => string;
  readonly lock: (changes?: LockParts, name?: string) => string;
}

export function useLockFolder(): LockFolder {
  const folder = mkdtempSync(join(tmpdir(), "whole-stack-"));
  symlinkSync(packageFile("node_modules"), join(folder, "node_modules"));
  afterAll(() => rmSync(folder, { recursive: true }));
  let count = 0;
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  return {
    folder,
    write,
    lock: (changes = {}, name = `lock-${++count}.mjs`) => write(name, lockSource(changes)),
  };
}

export function scheduleOf(strategy: string, index = 0, faultsMax = 0): RunPlan {
  return generateSchedule(index, { seed: "1", allow: [], faultsMax, strategy, nodeCounts: [5] });
}
