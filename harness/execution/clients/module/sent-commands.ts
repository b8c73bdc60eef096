/** Reads the commands that a lock sends, and says what they are for. */
import { createHash } from "node:crypto";
import {
  actOf,
  isReading,
  isScript,
  keysNamedBy,
  meaningOf,
} from "../../../evidence/commands/command-table.ts";
import { RespReader, respText } from "../../infra/resp/resp-reader.ts";
import { LAB_KEY_PREFIX } from "../worker-lock.ts";

export type Words = readonly string[];

/** Commands that the table lacks, and that change nothing but their own connection. */
const HARMLESS =
  /^(auth|hello|select|ping|echo|info|time|quit|multi|exec|discard|(un)?watch|p?(un)?subscribe)$/i;
/** Reads that the table lacks. PFCOUNT is none, because it stores its result in the key. */
const OTHER_READS =
  /^([hsz]scan|getbit|bit(count|pos)|hstrlen|hrandfield|[sz]randmember|smismember|[sz](inter(card)?|union|diff)|zmscore|zlexcount|z(rev)?rangebylex|x(len|read|pending|(rev)?range)|geo(dist|hash|pos|search)|json\.m?get|(eval|evalsha|fcall|sort|bitfield)_ro)$/i;
const HARMLESS_CLIENT = /^client (setinfo|setname|getname|id|info|tracking|maint_notifications)$/i;

/** An unknown command, or a script, may write. */
export function changesNothing([name = "", first = ""]: Words): boolean {
  return (
    isReading(actOf(name)) ||
    OTHER_READS.test(name) ||
    HARMLESS.test(name) ||
    HARMLESS_CLIENT.test(`${name} ${first}`)
  );
}

/** Bytes that are not RESP, such as an inline command, are reported as a command without a name. */
export function commandReader(onCommand: ((words: Words) => void) | undefined): (chunk: Buffer) => void {
  const reader = new RespReader();
  return (chunk) => {
    try {
      for (const sent of reader.read(chunk))
        onCommand?.(sent.kind === "list" ? sent.items.map((item) => respText(item) ?? "") : []);
    } catch {
      onCommand?.([]);
    }
  };
}

const scriptOf = ([name = "", ...args]: Words): string | undefined =>
  /^script$/i.test(name) ? args[1] : isScript(name) ? args[0] : undefined;
const digestOf = (script: string): string => createHash("sha1").update(script).digest("hex");

/** One form for EVAL and EVALSHA, because a client changes between them. */
export function withDigest([name = "", first = "", ...rest]: Words): Words {
  return /^eval$/i.test(name) ? ["evalsha", digestOf(first), ...rest] : [name.toLowerCase(), first, ...rest];
}

/** A counter of tokens never falls. */
const countsUp = (name = ""): boolean => actOf(name) === "count" && !/^decr/i.test(name);
/** INCRBY counts down with such an argument. */
const NEGATIVE = { word: /^-[\d.]+$/, inScript: /incrby[^)]*,\s*["']?-(?!-)/i };

/** Tells whether one of these commands only counts, in a key that has a prefix of the lock's own. */
export function counterReader(commands: readonly Words[]): (words: Words) => boolean {
  const scripts = commands
    .flatMap((words) => scriptOf(words) ?? [])
    .filter((script) => !NEGATIVE.inScript.test(script))
    .filter((script) => {
      const names = [...script.matchAll(/\.p?call\b(?:\s*\(\s*["'](\w+))?/g)].map(([, name]) => name);
      return names.length > 0 && names.every((name) => countsUp(name) || isReading(actOf(name)));
    });
  const counting = new Set<string | undefined>([...scripts, ...scripts.map(digestOf)]);
  return (words) =>
    (countsUp(words[0]) || counting.has(scriptOf(words))) &&
    !words.some((word) => NEGATIVE.word.test(word)) &&
    !keysNamedBy(words).some((key) => key.startsWith(LAB_KEY_PREFIX));
}

const IN_SCRIPT = { create: /["'](nx|px|setnx)["']/i, delete: /["'](del|unlink)["']/i };

/**
 * Tells whether a command does this to a resource of the warm-up. The reader remembers scripts, because EVALSHA has
 * only a digest.
 */
export function actReader(act: keyof typeof IN_SCRIPT): (words: Words) => boolean {
  const digests = new Set<string>();
  return ([name = "", ...args]) => {
    const script = scriptOf([name, ...args]);
    const acts = script !== undefined && IN_SCRIPT[act].test(script);
    if (acts) digests.add(digestOf(script));
    if (!args.some((word) => word.includes(LAB_KEY_PREFIX))) return false;
    return script === undefined ? meaningOf(name, args).act === act : acts || digests.has(script);
  };
}
