/**
 * Lets simulated processes share one copy of the coordinator's code but not its module state. Evaluating a copy for
 * each process would create new classes every time, which V8 cannot optimise.
 *
 * This relies on a convention of this repository: top-level state has camelCase names, and constants have UPPER_CASE
 * names. A test compares the histories with those of separate copies. Users' locks always get separate copies.
 */
import { transform } from "esbuild";
import type { NodeProcess } from "./node-process.ts";

interface Variable {
  readonly create: () => unknown;
  /** Assigns the variable and returns its previous value. */
  readonly swap: (value: unknown) => unknown;
}

/** A top-level declaration as esbuild prints it: continuation lines are indented or close a bracket. */
const DECLARATION = /^(export )?(?:const|let) ([a-z]\w*)(?: = (.*(?:\n[ )\]}].*)*))?;$/gm;

/** Rewrites a module so that it registers its state with `ModuleState.register`. */
export async function exposeState(source: string): Promise<string> {
  if (!/^(export )?(const|let) [a-z]/m.test(source)) return source;
  // Template literals would put unindented lines into declarations.
  const { code } = await transform(source, { supported: { "template-literal": false } });
  return code.replace(
    DECLARATION,
    (...[, exported = "", name = "", initial = "undefined"]: (string | undefined)[]) => {
      const swap = `(__next) => { const __last = ${name}; ${name} = __next; return __last; }`;
      return `${exported}let ${name} = __labState({ create: () => (${initial}), swap: ${swap} });`;
    },
  );
}

export class ModuleState {
  readonly #variables: Variable[] = [];
  /** The place where the values of the most recent process are saved. */
  #active: unknown[] = [];

  readonly register = (variable: Variable): unknown => {
    this.#variables.push(variable);
    return variable.create();
  };

  /** Gives the running process freshly initialised variables, and restores them before each of its turns. */
  attach(process: NodeProcess): void {
    const own: unknown[] = [];
    process.beforeTurn = () => this.#activate(own);
    this.#activate(own);
    for (const { create, swap } of this.#variables) swap(create());
  }

  #activate(next: unknown[]): void {
    const last = this.#active;
    if (next === last) return;
    this.#active = next;
    this.#variables.forEach(({ swap }, index) => {
      last[index] = swap(next[index]);
    });
  }
}
