/**
 * Some loggers print a record's time on a line of its own, the *heading*, and the message below it:
 *
 *     Mar 04, 2026 10:00:00 AM com.example.Orders run
 *     INFO: {"lock":"enter","resource":"orders"}
 *
 * Any other line before a record may be unrelated, and its time would move the record. So both lines must fit one layout.
 */

/** What `docker compose logs` and `kubectl logs --prefix` put before each line. */
const ORIGIN = /^(?:[a-z][\w.-]* +\| |\[pod\/[^\]]+\] )/i;
const LAYOUTS = [
  // java.util.logging: the time, a class and a method. The level's name depends on the locale.
  { heading: /:\d\d(?:[.,]\d+)?(?:\s[AP]M)?(?:\s[\p{L}\p{M}\w.$<>]+){1,2}$/iu, message: /^\p{Lu}+: \S/u },
  // .NET's console logger.
  { heading: /\b(?:trce|dbug|info|warn|fail|crit): \S+\[\d+\]$/, message: /^ {6}/ },
  // Erlang's logger.
  { heading: /^=[A-Z ]+==== .* ===$/, message: /^/ },
];
/** .NET prints its scopes between the heading and the message. */
const SCOPES = /^ {6}=> /;
const ORIGINS_MAX = 1000;

export interface LineBefore {
  readonly text: string;
  /** The two lines have the layout of one record. */
  readonly isHeading: boolean;
}

export class Headings {
  /** A collector mixes the lines of several containers, so each has its own last line. */
  readonly #last = new Map<string, string>();
  #before: string | undefined;
  #current = "";

  /** Takes every line, with its indentation. */
  take(line: string): void {
    const origin = ORIGIN.exec(line)?.[0] ?? "";
    this.#current = line.slice(origin.length);
    this.#before = this.#last.get(origin);
    if (this.#last.size >= ORIGINS_MAX) this.#last.clear();
    if (!SCOPES.test(this.#current)) this.#last.set(origin, this.#current);
  }

  /** The line before the one that was taken last. */
  get before(): LineBefore | undefined {
    const text = this.#before?.trim();
    if (text === undefined) return undefined;
    const isHeading = LAYOUTS.some(
      ({ heading, message }) => heading.test(text) && message.test(this.#current),
    );
    return { text, isHeading };
  }
}
