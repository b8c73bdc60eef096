/**
 * What the command line prints after the connection guard has refused a server: the user's command, with the flags.
 *
 * The lab prints no secret, and no value of `--env`. A command without such a value would fail, or would take another
 * value from the shell, such as the URL of a production database. So the user then gets only the flags.
 */
import { withHostNames } from "../execution/infra/host-names.ts";
import { UnnamedServerError } from "../model/unnamed-server-error.ts";
import { variableName } from "../modes/chaos/service-variables.ts";
import type { CommandContext } from "../modes/context.ts";
import { plainText } from "../report/text.ts";
import { allowServerWords, labCommand, shellWord } from "../runner/replay-command.ts";

export async function allowingText(
  error: UnnamedServerError,
  argv: readonly string[],
  env: CommandContext["env"],
): Promise<string> {
  const variables = variablesIn(argv);
  const given = variables
    .filter((one) => one.includes("="))
    .map((one) => [variableName(one), one.slice(one.indexOf("=") + 1)] as const);
  const named = await withHostNames(error, { ...env, ...Object.fromEntries(given) });
  const { problem, addresses } = named instanceof UnnamedServerError ? named : error;

  const [name = "", ...rest] = argv;
  const flags = allowServerWords(addresses);
  const command = labCommand(name, ...flags, ...rest);
  // `plainText` masks secrets, and replaces line breaks.
  const isWhole = variables.length === 0 && plainText(command) === command;
  const remedy = isWhole
    ? `run:\n  ${command}`
    : `run your command again, with this after "${name}":\n  ${flags.map(shellWord).join(" ")}`;
  return `${problem}, ${remedy}`.split("\n").map(plainText).join("\n");
}

/** The words that follow each `--env` of the lab. */
function variablesIn(argv: readonly string[]): readonly string[] {
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length;
  const own = argv.slice(0, end).flatMap((word) => /^(--env)=(.*)$/s.exec(word)?.slice(1) ?? word);
  return own.filter((_word, at) => own[at - 1] === "--env");
}
