/** What the file of a command exports. Its static imports must be light, because `--help` loads every command. */
import type { Option } from "commander";
import type { CommandContext, Invocation } from "../modes/context.ts";
import type { CommandResult } from "../report/results/publish.ts";

export interface Subcommand<Options = never> {
  readonly description: string;
  /** A shorter description, for the list of commands. */
  readonly summary?: string;
  readonly usage?: string;
  readonly argument?: readonly [name: string, description: string];
  /** By the heading under which `--help` lists them. */
  readonly options: Readonly<Record<string, readonly Option[]>>;
  /** The paragraphs after the options. */
  readonly help?: readonly string[];
  /**
   * Imports its mode, and calls it.
   * @returns the result to publish, or else the exit code of a command that has printed all there is.
   */
  readonly run: (
    invocation: Invocation<Options> & { readonly args: readonly string[] },
    context: CommandContext,
  ) => Promise<CommandResult | number>;
}
