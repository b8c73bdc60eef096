/**
 * Timers that a test's fake timers do not replace, for connections and for closing. They come from the module, because
 * jsdom has other globals, and are captured at load, because a test may patch the module later.
 */

/** The fakes of Jest, Vitest and Sinon point to their clock, which keeps each replaced function as `_name`. */
type MaybeFake<Call> = { readonly clock?: Readonly<Record<string, Call>> } | undefined;

/** Reads the original function, even if a test has installed its fakes before it loads this module. */
export function unfaked<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- Every part of this type is optional.
  return (owner[name] as MaybeFake<Owner[Name]>)?.clock?.[`_${name}`] ?? owner[name];
}

// Not imported, because the playground bundles the driver for browsers.
const timers = "process" in globalThis ? process.getBuiltinModule("node:timers") : globalThis;

export const setRealTimeout: typeof setTimeout = unfaked(timers, "setTimeout");
export const clearRealTimeout: typeof clearTimeout = unfaked(timers, "clearTimeout");
export const setRealInterval: typeof setInterval = unfaked(timers, "setInterval");
export const clearRealInterval: typeof clearInterval = unfaked(timers, "clearInterval");
export const setRealImmediate: typeof setImmediate = unfaked(timers, "setImmediate");
export const queueRealMicrotask: typeof queueMicrotask = unfaked(globalThis, "queueMicrotask");

export const nextRealTick: (callback: () => void) => void =
  "process" in globalThis ? unfaked(process, "nextTick").bind(process) : queueRealMicrotask;

/** The longest delay that Node's timers take. */
export const TIMER_MAX_MS = 2 ** 31 - 1;
