/** Finds the secrets in a command line and in variables, and tells `mask.ts` of them. */
import {
  addPrivateValue,
  addSecret,
  addSecretArgument,
  addSecretInPlace,
  addShellReference,
  isPlain,
  isReference,
} from "./mask.ts";

type Variables = Readonly<Record<string, string | undefined>>;

/** Such as `PGPASSWORD`, `DB_PASS`, `--api-token` and `clientSecret`, but not `PWD` or a fencing token. */
const SECRET_NAME =
  /(?:password|passwd|passphrase|secret|(?<!fenc(?:e|ing).?)token|credentials?|[-_.](?:pass|pwd|auth))$/i;
/** `LOCK_KEY=orders:1` is harmless, so the value of a key must also look like a secret. */
const KEY_NAME = /(?<!lock.?)key(?:_base)?$|sig$/i;
const KEY_VALUE = /[a-z\d+/]{12}|^sk[-_]/i;

/** A password may have any character, so it reaches to the last `@` before the next URL. */
const URL_LOGIN = /:\/\/[^:/\s]*:((?:(?!:\/\/).)+)@/gs;
/** Without a scheme, as in `:pw@db:6379` or Go's `shop:pw@tcp(db)/shop`. The image `redis:8@sha256:…` has no login. */
const BARE_LOGIN = /^(?:\w+=)?[\w.-]*:(?!\/\/)(.+)@(?:tcp\(|(?!sha256:)[\w.-]+:\d)/gs;
/** As in a connection string, a query or a shell command. */
const ASSIGNMENT = /(?<![\w.-])([\w.-]+)=(?=(?:"([^"]*)"|'([^']*)'|([^\s;,&]+)))/g;
/** In a connection string, only a semicolon ends a value, as in `Host=db;Password=abc 9`. */
const LAST_FIELD = /(?<==[^\s;]*;)\s*((?:[Pp]assword|[Pp]wd|(?<=;)PASSWORD|(?<=;)PWD)=)([^;'"]+)/g;
const FIELD = /(?<![\w$-])((?:password|pwd)=)([^;'"=]+);(?=[\w ]+=|['"]|$)/gi;
const OPTION_WITH_VALUE = /(?<!\S)(--[\w.-]+) (?:"([^"]*)"|'([^']*)'|([^\s-]\S*))/g;
/** Where common clients take a password. Each pattern finds the text before it, the password, and a closing quote. */
const CLIENT_PASSWORDS = [
  /\b(?:redis|valkey)-cli\b[^;|&]*? (?<before>(?:-a|--pass) (?<quote>['"]?))(?<password>.+?)\k<quote>(?= |$)/g,
  /\b(?:mysql|mariadb)[^;|&]*? (?<before>-p(?<quote>['"]?))(?<password>\S.*?)\k<quote>(?= |$)/g,
  /\b(?:mongo\w*|sshpass|cqlsh)\s(?:[^;|&]*? )??(?<before>-p (?<quote>['"]?))(?<password>.+?)\k<quote>(?= |$)/g,
  /\bcurl\b[^;|&]*? (?:-[a-zA-Z]*u ?|--user[ =])(?<quote>['"]?)(?<before>[^\s:]*:)(?<password>.+?)\k<quote>(?= |$)/g,
  /(?<before>(?:authorization|cookie|api-?key|-token|-secret): ?(?:(?:bearer|basic|token|apikey) )?)(?<password>[^\s'"\\]+)/gi,
];
/** The options whose value a shell runs. */
const SHELL_OPTION = /^(?:--verify|--exec|-[a-z]*c)$/;
/** A shell expands nothing between single quotes. */
const SHELL_PART = /"[^"]*"|'[^']*'|[^"']+/g;
const SWITCH = /^(?:true|false|yes|no|on|off)$/i;

/** @param argv the lab's arguments. Those after `--` start a user's program. */
export function addSecretsOfArguments(argv: readonly string[]): void {
  for (const [at, word] of argv.entries()) {
    if (SHELL_OPTION.test(argv[at - 1] ?? "") || /^--(?:verify|exec)=/.test(word)) addReferencesIn(word);
  }
  for (const word of argv) addSecretsIn(word.replace(/^--[\w-]+=(?=[^=]*@)/, ""));
  const program = argv.includes("--") ? argv.slice(argv.indexOf("--") + 1) : [];
  for (const [at, word] of program.entries()) {
    const value = program[at + 1] ?? "";
    if (!word.startsWith("--") || value.startsWith("-") || !isNamedSecret(word, value)) continue;
    addNamed(word, " ", value);
    addSecretArgument(word);
  }
  addClientPasswords(program.join(" "));
}

function addReferencesIn(command: string): void {
  const expanded = (command.match(SHELL_PART) ?? []).filter((part) => !part.startsWith("'"));
  for (const [reference] of expanded.join(" ").matchAll(/(?<!\\)\$\w+/g)) addShellReference(reference);
}

/** The user's code inherits the lab's environment, and may print it. */
export function addSecretsOfVariables(variables: Variables): void {
  for (const [name, value = ""] of Object.entries(variables)) {
    addNamed(name, "=", value);
    addSecretsIn(value);
  }
}

/** One `--env`. Any name may stand for a secret, so quotes hide each value that is not plainly harmless. */
export function addServiceVariable(name: string, given: string): void {
  addSecretsOfVariables({ [name]: given });
  // A reference stands for one of the lab's own values, such as a port.
  const value = given.replaceAll(/\$\{\w+\}/g, "");
  if (isHarmless(value)) return;
  const isBase64 = BASE64.test(value) && !isPlain(value);
  if (isBase64 || !PLACE.test(value)) addPrivateValue(value);
  for (const [field] of value.matchAll(QUERY_VALUE)) if (!isHarmless(field)) addPrivateValue(field);
  // A program may print only a part: a line of a certificate, a field of JSON, or the token in a webhook's path.
  const parts = value.split(/[^\w+-]+/).filter((part) => part.length >= PART_LENGTH_MIN && !isPlain(part));
  for (const part of parts) addPrivateValue(part);
}

const isHarmless = (value: string): boolean => HARMLESS.some((shape) => shape.test(value));

const PART_LENGTH_MIN = 6;
const QUERY_VALUE = /(?<=[?&#][\w.-]+=)[^&#\s]+/g;
/** It may start with a slash, like a path. */
const BASE64 = /^(?=.*[A-Z])[A-Za-z\d+/]+={0,2}$/;
/** A URL or a path. It helps to see where a service tried to connect. */
const PLACE = /^(?:[\w+:-]+:\/\/|\.{0,2}\/)/;
const HARMLESS = [
  // A port, a round number or a duration. Any other long number may be a PIN.
  /^-?(?:[\d.]{1,5}|\d{1,4}000|[\d.]{1,7}(?:ms|[smhdk]))$/i,
  /^(?:[\w.-]+:\d{1,5},?)+$|^\d+(?:\.\d+){3}$/,
  /^[a-z]{1,5}$|^\W*$/i,
  /^(?:localhost|production|development|staging|testing|default|warning|verbose|enabled|disabled)$/i,
];

function addSecretsIn(text: string): void {
  // In a shell command, a blank ends a URL. In one address, it may be a part of the password.
  const isAddress = /^(?:\w+=)?[\w+:]+:\/\/|^:/.test(text);
  for (const part of isAddress ? [text] : text.split(/\s+/)) {
    const logins = [...part.matchAll(URL_LOGIN), ...part.matchAll(BARE_LOGIN)];
    for (const [, password = ""] of logins) addPassword(":", password, "@");
  }
  for (const [, name = "", value = ""] of [...text.matchAll(FIELD), ...text.matchAll(LAST_FIELD)])
    addPassword(name, value, "");
  for (const match of text.matchAll(ASSIGNMENT)) addNamed(match[1] ?? "", "=", valueIn(match));
  for (const match of text.matchAll(OPTION_WITH_VALUE)) addNamed(match[1] ?? "", " ", valueIn(match));
  addClientPasswords(text);
}

function valueIn({ input, index, 2: double, 3: single, 4: bare = "" }: RegExpExecArray): string {
  return double ?? single ?? withoutClosers(bare, input.slice(0, index));
}

/**
 * In `psql "host=db password=abc"`, the last quote closes the first, and is no part of the password. A mask in its
 * place would break the printed command.
 * @param before the text in front of the value.
 */
function withoutClosers(value: string, before: string): string {
  const count = (character: string): number => before.split(character).length - 1;
  const open = ["'", '"', "`"].filter((quote) => count(quote) % 2 === 1);
  if (count("(") > count(")")) open.push(")");
  const ends = open.map((closer) => value.lastIndexOf(closer)).filter((end) => end >= 0);
  const end = Math.min(value.length, ...ends);
  // A quote in the middle of a word may be a part of the password.
  return /\w/.test(value.slice(end)) ? value : value.slice(0, end).replace(/\\$/, "");
}

function addClientPasswords(command: string): void {
  for (const { groups = {}, index, 0: all } of CLIENT_PASSWORDS.flatMap((one) => [
    ...command.matchAll(one),
  ])) {
    const { before = "", password = "", quote = "" } = groups;
    const start = command.slice(0, index + all.length - password.length);
    addPassword(before, quote === "" ? withoutClosers(password, start) : password, quote);
  }
}

function addPassword(before: string, password: string, after: string): void {
  if (isReference(password)) return;
  addSecretInPlace(before, password, after);
  addSecret(password);
  addSecret(percentDecoded(password));
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // A `%` that starts no escape stands for itself.
    return text;
  }
}

function isNamedSecret(name: string, value: string): boolean {
  const isSecret = SECRET_NAME.test(name) || (KEY_NAME.test(name) && KEY_VALUE.test(value));
  return isSecret && !SWITCH.test(value) && !isReference(value);
}

function addNamed(name: string, separator: string, value: string): void {
  if (!isNamedSecret(name, value)) return;
  for (const quote of ["", "'", '"']) addPassword(name + separator + quote, value, quote);
}
