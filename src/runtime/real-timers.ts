/**
 * Timers that a test's fake timers do not replace, for connections and for closing. They come from the module, because
 * jsdom has other globals, and are captured at load, because a test may patch the module later.
 */
import { isNodeMock, schedulerTimers } from "./scheduler-timers.ts";

/** The fakes of Jest, Vitest and Sinon point to their clock, which keeps each replaced function as `_name`. */
type MaybeFake<Call> = { readonly clock?: Readonly<Record<string, Call>> } | undefined;

/** Reads the original function, even if a test has installed its fakes before it loads this module. */
export function unfaked<Owner, Name extends keyof Owner & string>(owner: Owner, name: Name): Owner[Name] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- Every part of this type is optional.
  return (owner[name] as MaybeFake<Owner[Name]>)?.clock?.[`_${name}`] ?? owner[name];
}

// Not imported, because the playground bundles the driver for browsers.
const timers = "process" in globalThis ? process.getBuiltinModule("node:timers") : globalThis;

function realTimerFunction<Name extends keyof typeof schedulerTimers>(name: Name): (typeof timers)[Name] {
  if (!isNodeMock(timers[name])) return unfaked(timers, name);
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- It has the part of the API that the coordinator uses.
  return schedulerTimers[name] as unknown as (typeof timers)[Name];
}

export const setRealTimeout: typeof setTimeout = realTimerFunction("setTimeout");
export const clearRealTimeout: typeof clearTimeout = realTimerFunction("clearTimeout");
export const setRealInterval: typeof setInterval = realTimerFunction("setInterval");
export const clearRealInterval: typeof clearInterval = realTimerFunction("clearInterval");
export const setRealImmediate: typeof setImmediate = realTimerFunction("setImmediate");
export const queueRealMicrotask: typeof queueMicrotask = unfaked(globalThis, "queueMicrotask");

export const nextRealTick: (callback: () => void) => void =
  "process" in globalThis ? unfaked(process, "nextTick").bind(process) : queueRealMicrotask;

const realHrtime = "process" in globalThis ? unfaked(process, "hrtime") : undefined;

/** Whether node:test has frozen this timer function and left our clock running. Our waits then need real timers. */
export function isMockOnRealClock(timerFunction: { readonly name: string }): boolean {
  return isNodeMock(timerFunction) && process.hrtime === realHrtime;
}

/** The longest delay that Node's timers take. */
export const TIMER_MAX_MS = 2 ** 31 - 1;
