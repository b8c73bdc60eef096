/** The variables of `--env`. Their values are often secrets, so no message and no result may contain one. */
import { UsageError } from "../../model/errors.ts";

const SET_BY_LAB = ["REDIS_URL", "REDIS_URLS", "PORT", "CHAOS_INSTANCE", "CHAOS_DATA_URL", "CHAOS_DATA_DIR"];

export const variableName = (variable: string): string => variable.split("=", 1)[0] ?? "";

/** `NAME=VALUE` sets a variable, and `NAME` passes the lab's own value on. */
export function serviceVariables(
  variables: readonly string[],
  own: Readonly<Record<string, string | undefined>>,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    variables.map((variable) => {
      const name = variableName(variable);
      if (!/^[a-z_][\w.-]*$/i.test(name))
        throw new UsageError("--env needs NAME or NAME=VALUE, such as --env DATABASE_URL (without $).");
      if (SET_BY_LAB.includes(name))
        throw new UsageError(`The lab sets ${name} for each instance itself. Remove --env ${name}.`);
      const value = variable === name ? own[name] : variable.slice(name.length + 1);
      if (value === undefined)
        throw new UsageError(
          `--env ${name} names a variable that is not set. Export it, or write --env ${name}=VALUE.`,
        );
      return [name, value];
    }),
  );
}

/** The words of a command line, with only the name after each `--env` of the lab. */
export function withoutVariableValues(argv: readonly string[]): readonly string[] {
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length;
  return argv.map((word, at) => {
    if (at >= end) return word;
    if (argv[at - 1] === "--env") return variableName(word);
    return word.startsWith("--env=") ? `--env=${variableName(word.slice("--env=".length))}` : word;
  });
}
