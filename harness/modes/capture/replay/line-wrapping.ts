/** Removes what other programs put around a line of MONITOR. */

/** What kubectl, Docker, grep or a logger writes before a line. A quote would belong to a command that was cut off. */
const PREFIX = /^[^"]{0,300}?(?=(?<![\d.])\d+\.\d{6} \[\d+ |"\d+\.\d{6} \[\d+ .*\\""$|(?<![^\s:+])"?OK"?$)/;
/** The pod, container or file in such a prefix: `[pod/redis-0/redis]`, `redis-1  |` or `a.txt:`. */
const SOURCE = /^\[pod\/[^\]]+\]|^[a-z][\w.-]*(?=\s+\|)|^[^\s:]+\.[a-z]+(?=[:-])/i;

export function unwrapped(line: string): { readonly text: string; readonly source: string | undefined } {
  const plain = tidied(line);
  const [prefix = ""] = PREFIX.exec(plain) ?? [];
  const rest = plain.slice(prefix.length);
  // `redis-cli --csv` quotes the whole line once more.
  const text = /^"(?:\d+\.\d{6} .*|OK)"$/.test(rest)
    ? rest.slice(1, -1).replaceAll(/\\(["\\])/g, "$1")
    : rest;
  return { text, source: SOURCE.exec(prefix)?.[0] };
}

/**
 * Removes what a terminal, a web page or an editor may add to a line: colours, NULs, no-break spaces, and a remark
 * after the last argument. Redis escapes all such characters, so none of them is part of a command.
 */
function tidied(line: string): string {
  const plain = line.replaceAll(/\p{Cc}\[[\d;]*[mK]|\0/gu, "").replaceAll("\u00a0", " ");
  return plain.replace(/" [^"\\]+$/, '"').trim();
}
