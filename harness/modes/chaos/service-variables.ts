/** The variables of `--env`. Their values are often secrets, so no message and no result may contain one. */
import { type Setup, variableNames } from "../../execution/backends/real/live/setup.ts";
import type { ServiceOptions } from "./watching/instances.ts";
import { UsageError } from "../../model/errors.ts";
import { listText } from "../../model/list-text.ts";
import { shellWord } from "../../runner/replay-command.ts";
import type { Variables } from "../../execution/clients/lab-variables.ts";
import { addServiceVariable } from "../../model/secrets/given-secrets.ts";

/** The variables that every instance gets, whatever the options. */
const LAB_VARIABLES = variableNames({});

/** A service may use another of the lab's variables, such as REDIS_HOST, for its data. The user's value then wins. */
const RESERVED = /^(REDIS_URLS?|PORT|CHAOS_\w+)$/;

/** The options that add variables. */
const OPTIONS: readonly (readonly [string, Setup])[] = [
  ["--topology sentinel", { topology: "sentinel" }],
  ["--tls", { tls: true }],
  ["--password", { password: true }],
];

/** In a repeated command, this stands for a value that the user must put back. */
const HIDDEN = "***";

const REFERENCE = /\$\{(\w+)\}/g;
/** Also matches a shell's forms, such as `${CHAOS_X:-1}`. The lab does not expand them, so it must refuse them. */
const CHAOS_REFERENCE = /\$\{(CHAOS_\w*)(\}?)/g;

export const variableName = (variable: string): string => variable.split("=", 1)[0] ?? "";

/**
 * `NAME=VALUE` sets a variable, and `NAME` passes the lab's own value on unchanged. In a VALUE, `${PORT}` stands for
 * the PORT of the process that gets it.
 *
 * @param labNames the variables that the lab will give each instance in this run.
 * @throws UsageError at once, so that no server starts for a command line that cannot work.
 */
export function serviceVariables(
  variables: readonly string[],
  own: Readonly<Record<string, string | undefined>>,
  labNames: readonly string[] = LAB_VARIABLES,
): ServiceOptions["env"] {
  const entries = variables.map((variable) => {
    const name = variableName(variable);
    if (!/^[a-z_][\w.-]*$/i.test(name))
      throw new UsageError("--env needs NAME or NAME=VALUE, such as --env DATABASE_URL (without $).");
    if (labNames.includes(name) && RESERVED.test(name))
      throw new UsageError(`The lab sets ${name} for each instance itself. Remove --env ${name}.`);
    const isPassedOn = variable === name;
    const value = isPassedOn ? own[name] : variable.slice(name.length + 1);
    if (value === undefined)
      throw new UsageError(
        `--env ${name} names a variable that is not set. Export it, or write --env ${name}=VALUE.`,
      );
    if (value === HIDDEN) throw new UsageError(`Put your value in place of ${HIDDEN} after --env ${name}.`);
    if (!isPassedOn) checkReferences({ name, value }, labNames);
    return { name, value, isPassedOn };
  });
  for (const { name, value } of entries) addServiceVariable(name, value);
  // `--verify` is no instance, so it lacks PORT and CHAOS_INSTANCE. As in a shell, they are then empty.
  const expand = (value: string, lab: Variables): string =>
    value.replaceAll(REFERENCE, (text, name: string) => (labNames.includes(name) ? (lab[name] ?? "") : text));
  return (lab) =>
    Object.fromEntries(
      entries.map(({ name, value, isPassedOn }) => [name, isPassedOn ? value : expand(value, lab)]),
    );
}

function checkReferences(
  { name, value }: Record<"name" | "value", string>,
  labNames: readonly string[],
): void {
  for (const [, used = "", end] of value.matchAll(CHAOS_REFERENCE)) {
    const option = labNames.includes(used)
      ? undefined
      : OPTIONS.find(([, setup]) => variableNames(setup).includes(used));
    if (option !== undefined)
      throw new UsageError(
        `--env ${name} refers to ${used}, which the lab does not set with these options. Add ${option[0]}.`,
      );
    if (!labNames.includes(used))
      throw new UsageError(
        `--env ${name} refers to ${used}, which the lab does not set with these options. It sets ${listText(labNames)}. Run chaos --help to see all of its variables.`,
      );
    if (end === "")
      throw new UsageError(
        `--env ${name} must refer to ${used} as \${${used}}. The lab expands no other form.`,
      );
  }
}

/**
 * The shell word that repeats one `--env`, without a secret. Usually that is the name alone, and the user exports the
 * value. But a value that is passed on is not expanded. So a value with a reference needs one of two other forms:
 * - If it has only the lab's references and separators, it holds no secret, and is repeated as it is.
 * - Otherwise the shell puts the exported value after the name.
 *
 * If the shell already exports another value, such as a production database's URL, the word must not take that one.
 */
export function repeatedVariable(variable: string, exported: Readonly<NodeJS.ProcessEnv>): string {
  const name = variableName(variable);
  const value = variable.slice(name.length + 1);
  const rest = value.replaceAll(REFERENCE, (text, used: string) =>
    used.startsWith("CHAOS_") || LAB_VARIABLES.includes(used) ? "" : text,
  );
  if (variable === name) return shellWord(name);
  if (rest !== value && /^(rediss?:\/\/)?[:,@/]*$/.test(rest)) return shellWord(variable);
  if ((exported[name] ?? value) !== value) return shellWord(`${name}=${HIDDEN}`);
  if (rest === value) return shellWord(name);
  return /^\w+$/.test(name) ? `"${name}=\${${name}:?}"` : `"${name}=$(printenv ${name})"`;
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
