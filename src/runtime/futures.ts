/** Converts between promises and the futures of the core. */
import { Future } from "../core/future.ts";

/** Ends as the promise does. */
export function futureOf<Value>(promise: Promise<Value>): Future<Value> {
  const future = new Future<Value>();
  promise.then(
    (value) => future.resolve(value),
    (failure: unknown) => future.reject(failure),
  );
  return future;
}

/** Ends as the future does. */
export function promiseOf<Value>(future: Future<Value>): Promise<Value> {
  return new Promise<void>((resolve) => future.whenEnded(resolve)).then(() => future.value);
}
