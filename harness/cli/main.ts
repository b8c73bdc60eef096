/** The CLI entry point. */
import { CommanderError } from "commander";
import { EXIT_CODES, exitText } from "../report/exit-code.ts";
import type { CommandContext } from "../modes/context.ts";
import { failureFrom } from "../report/failure.ts";
import { processContext } from "./process-context.ts";
import { createProgram } from "./program.ts";
import { addSecretsOfArguments, addSecretsOfVariables } from "../model/secrets/given-secrets.ts";
import { masked } from "../model/secrets/mask.ts";
import { UnnamedServerError } from "../model/unnamed-server-error.ts";
import type { Output } from "../report/terminal/output.ts";

/**
 * Never rejects.
 *
 * @param argv without the program and the script.
 * @returns the exit code.
 */
export async function main(
  argv: readonly string[],
  given: CommandContext = processContext(),
): Promise<number> {
  addSecretsOfArguments(argv);
  addSecretsOfVariables(given.env);
  const context = { ...given, out: maskedOutput(given.out), err: maskedOutput(given.err) };
  let exitCode: number = EXIT_CODES.ok;
  const onExit = (code: number): void => {
    exitCode = code;
  };
  try {
    const program = await createProgram(argv, { context, onExit });
    await program.parseAsync(argv, { from: "user" });
    return exitCode;
  } catch (cause) {
    if (!(cause instanceof UnnamedServerError)) return explainFailure(cause, context);
    const { allowingText } = await import("./allowing-command.ts");
    context.err.write(`redlock-lab: ${await allowingText(cause, argv, context.env)}\n`);
    return EXIT_CODES.usage;
  }
}

function maskedOutput(output: Output): Output {
  return { ...output, write: (text) => output.write(masked(text)) };
}

function explainFailure(cause: unknown, { err, env }: CommandContext): number {
  // Commander has already printed its message. It also throws for --help and --version.
  if (cause instanceof CommanderError) return cause.exitCode === 0 ? EXIT_CODES.ok : EXIT_CODES.usage;
  const { message, exitCode } = failureFrom(cause);
  const isUnavailable = exitCode === EXIT_CODES.infrastructure;
  err.write(`redlock-lab: ${isUnavailable ? `${exitText(exitCode)}: ` : ""}${message}\n`);
  if (wantsStack(env) && cause instanceof Error) err.write(`${cause.stack ?? ""}\n`);
  return exitCode;
}

function wantsStack(env: CommandContext["env"]): boolean {
  return (env["DEBUG"] ?? "").split(",").includes("redlock-lab");
}
