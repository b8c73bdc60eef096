/** Shortens the note that begins with `Measured:` (runner/measuring/measured-text.ts) for a reader who has not asked for details. */
import { RENEWAL_TEXTS } from "./renewal.ts";

/** Facts that a summary repeats, or that call for no action. Any other sentence stays, so that no advice is lost. */
const PLAIN_FACTS = [
  /^Measured: the lock uses the key .* (?:\(--nodes 1\)|on several servers)\.(?= |$)/,
  /A holder that dies blocks others for (?:one TTL|[\d.]+ \w+, whatever TTL the lab asks for)\./,
  /The key itself lives longer than that\./,
  /The lab scales its pauses .*?\.(?= |$)/,
  /The lock has a restart guard: .*?\.(?= |$)/,
  RENEWAL_TEXTS.reported,
  RENEWAL_TEXTS.silent,
  RENEWAL_TEXTS.none,
];

/** Empty if the note has no advice. */
export function adviceIn(note: string): string {
  const advice = PLAIN_FACTS.reduce<string>((rest, fact) => rest.replace(fact, ""), note);
  return advice.replaceAll(/ {2,}/g, " ").trim();
}
