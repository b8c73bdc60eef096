/**
 * Reads the options that a node-redis object was created with, so that the coordinator can connect to the same servers.
 * Only a plain client exposes its options. The other objects keep them in a private field:
 *
 * | Object                                 | How the options are read                                  |
 * |----------------------------------------|-----------------------------------------------------------|
 * | A client                               | from its property `options`                               |
 * | A cluster, or a sentinel of version 6  | by catching what `duplicate()` passes to its constructor  |
 * | A sentinel of version 5                | from the private field, through `node:inspector`          |
 *
 * Both detours are synchronous and undo their changes, so no other code can notice them. The playground bundles this file,
 * so it has no static import of a Node.js module.
 */
import { type NodeRedisClient, propertyOf } from "../../arguments.ts";
import { causeText, misuse } from "../../errors.ts";

/** The global variable through which the inspector receives the sentinel and returns its options. */
const EXCHANGE_NAME = "redlockReadOptions";

/** @throws RedlockError `misuse` if the options cannot be read. */
export function optionsOf(client: NodeRedisClient): unknown {
  if ("options" in client) return client.options;
  if ("duplicate" in client) {
    return readOrRefuse(
      () => optionsPassedByDuplicate(client),
      (cause) =>
        `the settings of this node-redis object cannot be read (${cause}): pass {cluster: [addresses]} or {sentinels, name} instead`,
    );
  }
  return readOrRefuse(
    () => optionsSeenByInspector(client),
    (cause) =>
      `a node-redis 5 sentinel needs node:inspector to read its settings, which failed (${cause}): upgrade to node-redis 6, or pass {sentinels: [addresses], name} instead`,
  );
}

function readOrRefuse(read: () => unknown, messageFor: (cause: string) => string): unknown {
  let options: unknown;
  try {
    options = read();
  } catch (failure) {
    throw misuse(messageFor(causeText(failure)));
  }
  if (options === undefined) throw misuse(messageFor("they were not found"));
  return options;
}

/**
 * In node-redis, `duplicate()` calls the constructor of the object's prototype with the object's options. For one call,
 * this gives the object a prototype whose constructor only records its argument. No second client is created.
 */
function optionsPassedByDuplicate(client: { duplicate(): unknown }): unknown {
  class OptionsRecorder {
    readonly options: unknown;
    constructor(options: unknown) {
      this.options = options;
    }
  }
  const realPrototype = Reflect.getPrototypeOf(client);
  // The recorder inherits from the real prototype, so the client keeps its methods, `duplicate` among them.
  Object.setPrototypeOf(OptionsRecorder.prototype, realPrototype);
  Object.setPrototypeOf(client, OptionsRecorder.prototype);
  try {
    const recorder = client.duplicate();
    return recorder instanceof OptionsRecorder ? recorder.options : undefined;
  } finally {
    Object.setPrototypeOf(client, realPrototype);
  }
}

/**
 * A sentinel of version 5 has no `duplicate`, and its public methods reveal neither the master's name nor a login. But the
 * inspector can read a private field, as a debugger's console does. A session within the process opens no port.
 *
 * The inspector evaluates text, which sees only global variables. So the sentinel goes in, and its options come out,
 * through a temporary global object.
 */
function optionsSeenByInspector(sentinel: object): unknown {
  const { Session } = process.getBuiltinModule("node:inspector");
  const session = new Session();
  // Under Jest, this module's `globalThis` is not the one that the inspector sees.
  const globals: unknown = process.getBuiltinModule("node:vm").runInThisContext("globalThis");
  if (typeof globals !== "object" || globals === null) return undefined;
  // The application holds a wrapper. The object with the private field is its `_self`.
  const exchange = { sentinel: propertyOf(sentinel, "_self"), options: undefined };
  session.connect();
  try {
    Reflect.set(globals, EXCHANGE_NAME, exchange);
    const expression = `void (${EXCHANGE_NAME}.options = ${EXCHANGE_NAME}.sentinel.#options)`;
    // `replMode` evaluates the text as the console would.
    session.post("Runtime.evaluate", { expression, replMode: true });
    return exchange.options;
  } finally {
    Reflect.deleteProperty(globals, EXCHANGE_NAME);
    session.disconnect();
  }
}
