/**
 * Gets the options that a node-redis object was created with. Only a plain client exposes them. The playground bundles
 * this file, so it imports no Node.js module.
 */
import { type NodeRedisClient, propertyOf } from "../../arguments.ts";
import { causeText, misuse } from "../../errors.ts";

const GLOBAL_NAME = "redlockReadOptions";

/** @throws RedlockError `misuse` if they cannot be read. */
export function optionsOf(client: NodeRedisClient): unknown {
  if ("options" in client) return client.options;
  let cause = "they were not found";
  try {
    const options = "duplicate" in client ? duplicatedOptionsOf(client) : inspectedOptionsOf(client);
    if (options !== undefined) return options;
  } catch (failure) {
    cause = causeText(failure);
  }
  throw misuse(
    "duplicate" in client
      ? `the settings of this node-redis object cannot be read (${cause}): pass {cluster: [addresses]} or {sentinels, name} instead`
      : `a node-redis 5 sentinel needs node:inspector to read its settings, which failed (${cause}): upgrade to node-redis 6, or pass {sentinels: [addresses], name} instead`,
  );
}

/** `duplicate` passes the options to the constructor of its prototype, which is replaced for this one call. */
function duplicatedOptionsOf(client: { duplicate(): unknown }): unknown {
  const prototype = Reflect.getPrototypeOf(client);
  class Capture {
    readonly options: unknown;
    constructor(options: unknown) {
      this.options = options;
    }
  }
  Object.setPrototypeOf(Capture.prototype, prototype);
  Object.setPrototypeOf(client, Capture.prototype);
  try {
    const copy = client.duplicate();
    return copy instanceof Capture ? copy.options : undefined;
  } finally {
    Object.setPrototypeOf(client, prototype);
  }
}

/**
 * A sentinel of version 5 has no `duplicate`, and its public methods reveal neither the master's name nor a login. A
 * session within the process is synchronous and opens no port.
 */
function inspectedOptionsOf(sentinel: object): unknown {
  const session = new (process.getBuiltinModule("node:inspector").Session)();
  // Under Jest, this module's `globalThis` is not the one that the inspector sees.
  const realm: unknown = process.getBuiltinModule("node:vm").runInThisContext("globalThis");
  if (typeof realm !== "object" || realm === null) return undefined;
  const slot = { sentinel: propertyOf(sentinel, "_self"), options: undefined };
  session.connect();
  try {
    Reflect.set(realm, GLOBAL_NAME, slot);
    const expression = `void (${GLOBAL_NAME}.options = ${GLOBAL_NAME}.sentinel.#options)`;
    session.post("Runtime.evaluate", { expression, replMode: true });
    return slot.options;
  } finally {
    Reflect.deleteProperty(realm, GLOBAL_NAME);
    session.disconnect();
  }
}
