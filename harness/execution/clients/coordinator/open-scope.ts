/** Turns a call of `using` into an acquire and a release, as a worker needs them. */

interface Scope<Held> {
  readonly held: Held;
  /** Lets the body return, and settles as `using` does. */
  readonly leave: () => Promise<unknown>;
}

/** Resolves when the body starts, and rejects if `using` fails before that. */
export function openScope<Held>(
  using: (body: (held: Held) => Promise<void>) => Promise<unknown>,
): Promise<Scope<Held>> {
  return new Promise((resolve, reject) => {
    const finished = using(
      (held) =>
        new Promise((endBody) => {
          const leave = (): Promise<unknown> => {
            endBody();
            return finished;
          };
          resolve({ held, leave });
        }),
    );
    finished.then(() => reject(new Error("using returned without running its body")), reject);
  });
}
