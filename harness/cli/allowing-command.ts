/** What the command line prints after the connection guard has refused a server: the user's command, with the flags. */
import { withHostNames } from "../execution/infra/host-names.ts";
import { listText } from "../model/list-text.ts";
import { masked, maskedQuote } from "../model/secrets/mask.ts";
import { UnnamedServerError } from "../model/unnamed-server-error.ts";
import { repeatedVariable, variableName } from "../modes/chaos/service-variables.ts";
import type { CommandContext } from "../modes/context.ts";
import { plainText } from "../report/text.ts";
import { allowServerWords, labCommand, shellWord } from "../runner/replay-command.ts";

export async function allowingText(
  error: UnnamedServerError,
  argv: readonly string[],
  env: CommandContext["env"],
): Promise<string> {
  const end = argv.includes("--") ? argv.indexOf("--") : argv.length;
  const own = argv.slice(0, end).flatMap((word) => /^(--env)=(.*)$/s.exec(word)?.slice(1) ?? word);
  const isVariable = (at: number): boolean => own[at - 1] === "--env";
  const variables = own.filter((word, at) => isVariable(at) && word.includes("="));
  const given = Object.fromEntries(
    variables.map((one) => [variableName(one), one.slice(one.indexOf("=") + 1)]),
  );
  const named = await withHostNames(error, { ...env, ...given });
  const { problem, addresses } = named instanceof UnnamedServerError ? named : error;

  const hidden = variables.filter(
    (one) => maskedQuote(one) !== one && repeatedVariable(one) !== shellWord(one),
  );
  const [name = "", ...options] = own;
  const command = [
    labCommand(name, ...allowServerWords(addresses)),
    ...options.map((word) => (hidden.includes(word) ? repeatedVariable(word) : shellWord(word))),
    ...argv.slice(end).map(shellWord),
  ].join(" ");
  const lines = [`${problem}, run:`, `  ${command}`];
  if (hidden.length > 0)
    lines.push(
      `First export ${listText(hidden.map(variableName))}. The lab prints no value that may be a secret.`,
    );
  if (masked(command) !== command) lines.push("Put your secret back in place of each ***.");
  return masked(lines.join("\n")).split("\n").map(plainText).join("\n");
}
