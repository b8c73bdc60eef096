/**
 * A promise that resumes its waiter at once, and `async` functions for it. The guard is written with these, because the
 * simulator is one synchronous loop, and a real promise would resume only after that loop.
 */

/** Like the body of an `async` function: `yield* future` stands for `await`. */
export type Steps<Result> = Generator<Future<unknown>, Result, void>;

type Ending<Value> = { readonly value: Value } | { readonly failure: unknown };

/** A value that comes later. Only the first ending counts, and nobody has to handle a failure. */
export class Future<Value> {
  #ending: Ending<Value> | undefined;
  /** Nearly every future has one listener, and an array would cost more than the future. */
  #onEnd: (() => void) | undefined;
  #laterListeners: (() => void)[] | undefined;

  resolve(value: Value): void {
    this.#end({ value });
  }

  reject(failure: unknown): void {
    this.#end({ failure });
  }

  /** Calls back at once if it has ended. */
  whenEnded(listener: () => void): void {
    if (this.#ending !== undefined) listener();
    else if (this.#onEnd === undefined) this.#onEnd = listener;
    else (this.#laterListeners ??= []).push(listener);
  }

  /** Waits until this or the timer has ended, and then ends the timer. @returns whether this has ended. */
  *endsBefore(timer: Future<void>): Steps<boolean> {
    this.whenEnded(() => timer.resolve());
    yield timer;
    return this.#ending !== undefined;
  }

  /** @throws its failure, or an error if it has not ended. */
  get value(): Value {
    const ending = this.#ending ?? { failure: new Error("the future has not ended") };
    if ("failure" in ending) throw ending.failure;
    return ending.value;
  }

  *[Symbol.iterator](): Steps<Value> {
    if (this.#ending === undefined) yield this;
    return this.value;
  }

  #end(ending: Ending<Value>): void {
    if (this.#ending !== undefined) return;
    this.#ending = ending;
    this.#onEnd?.();
    this.#laterListeners?.forEach((listener) => listener());
  }
}

/** Runs the steps until they first wait, as a call of an `async` function does. */
export function start<Result>(steps: Steps<Result>): Future<Result> {
  const result = new Future<Result>();
  const advance = (): void => {
    let step: IteratorResult<Future<unknown>, Result>;
    try {
      step = steps.next();
    } catch (failure) {
      result.reject(failure);
      return;
    }
    if (step.done === true) result.resolve(step.value);
    else step.value.whenEnded(advance);
  };
  advance();
  return result;
}

/** Starts steps that nobody awaits. Their failure is a bug, so it is thrown at whoever has resumed them. */
export function launch(steps: Steps<void>): void {
  const advance = (): void => steps.next().value?.whenEnded(advance);
  advance();
}
