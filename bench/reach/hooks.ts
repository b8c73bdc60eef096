/** Runs in the simulation thread: loads instrumented sources, switches mutants, and reports coverage and memory. */
import { getEnvironmentData } from "node:worker_threads";
import type { Lua } from "../../harness/execution/simulation/redis/resp/lua.ts";
import { ACTIVE, COVERED, HITS_MAX, INSTRUMENTATION, type Instrumentation } from "./instrumented-stack.ts";

// oxlint-disable-next-line typescript/no-unsafe-type-assertion -- openStack sets it.
const { sources, switches } = getEnvironmentData(INSTRUMENTATION) as Instrumentation;

function isActive(slot: number): boolean {
  if (switches === undefined) return false;
  const { states } = switches;
  const state = states[slot] ?? 0;
  states[slot] = state < ACTIVE ? COVERED : state + 1;
  if (state > HITS_MAX) throw new Error("endless loop");
  return state >= ACTIVE;
}

if (switches !== undefined) Object.assign(globalThis, { __isMutantActive: isActive });

let isLuaPatched = false;

export function onLua(lua: Lua): void {
  if (switches === undefined || isLuaPatched) return;
  isLuaPatched = true;
  const { luaEdits } = switches;
  const compile = lua.compile.bind(lua);
  const editsOf = new Map<string, typeof luaEdits>();
  lua.compile = (source) => {
    const edits = editsOf.get(source) ?? luaEdits.filter(({ from }) => source.split("\n").includes(from));
    editsOf.set(source, edits);
    const active = edits.filter(({ slot }) => isActive(slot));
    if (active.length === 0) return compile(source);
    const lines = source.split("\n").map((line) => active.find(({ from }) => from === line)?.to ?? line);
    return compile(lines.join("\n"));
  };
}

export function instrument(path: string, source: string): string {
  return sources.get(path) ?? source;
}

export function report(): unknown {
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  const coverage: unknown = Reflect.get(globalThis, "__coverage__");
  return { bytes: heapUsed + external, coverage };
}
