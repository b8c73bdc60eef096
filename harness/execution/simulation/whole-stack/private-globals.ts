/** The `globalThis` of a simulated process. */
import { type NodeProcess, runningProcess } from "./node-process.ts";

const globalsByProcess = new WeakMap<NodeProcess, object>();
const forwardedNames = new Set<PropertyKey>();

/** Keeps a singleton that is stored on `globalThis` inside its process. */
export function privateGlobals(): object {
  const variables = {};
  const owner = runningProcess();
  if (owner !== undefined) globalsByProcess.set(owner, variables);
  return new Proxy(variables, {
    get: (own, key): unknown => Reflect.get(Object.hasOwn(own, key) ? own : globalThis, key),
    has: (own, key) => key in own || (key in globalThis && !forwardedNames.has(key)),
    defineProperty: (own, key, descriptor) => {
      if (typeof key === "string" && !(key in globalThis)) forwardName(key);
      return Reflect.defineProperty(own, key, descriptor);
    },
  });
}

/** Resolves the bare name of a global variable in the running process. */
function forwardName(name: string): void {
  const variables = (): object => {
    const owner = runningProcess();
    return (owner === undefined ? undefined : globalsByProcess.get(owner)) ?? {};
  };
  forwardedNames.add(name);
  Object.defineProperty(globalThis, name, {
    get: (): unknown => Reflect.get(variables(), name),
    set: (value: unknown) => void Reflect.set(variables(), name, value),
  });
}
