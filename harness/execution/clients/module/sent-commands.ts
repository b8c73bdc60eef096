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

/** A lock that only reads or counts may also send these. */
const TOUCHES_NO_KEY =
  /^(command|role|readonly|wait(aof)?|pubsub|config get|script (load|exists)|cluster (info|slots|shards|nodes)|sentinel (get-master-addr-by-name|masters?|sentinels|replicas|slaves))( |$)/i;

export const mayWrite = (words: Words): boolean =>
  !changesNothing(words) && !TOUCHES_NO_KEY.test(words.slice(0, 2).join(" "));

/** The reply to these commands names the server behind a relay, and the client would then connect to it directly. */
export const staysOnServer = ([name = ""]: Words): boolean => !/^(cluster|sentinel)$/i.test(name);

/** Such as `RPOP "jobs"`. It leaves out the other arguments, which may be secret. */
export const commandSummary = (words: Words): string =>
  [
    words[0]?.toUpperCase() ?? "an unknown command",
    ...keysNamedBy(words)
      .slice(0, 1)
      .map((key) => JSON.stringify(key)),
  ].join(" ");

export const isFlush = ([name]: Words): boolean => actOf(name) === "flush";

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

export const scriptOf = ([name = "", ...args]: Words): string | undefined =>
  /^script$/i.test(name) ? args[1] : isScript(name) ? args[0] : undefined;
export const digestOf = (script: string): string => createHash("sha1").update(script).digest("hex");

/** One form for EVAL and EVALSHA, because a client changes between them. */
export function withDigest([name = "", first = "", ...rest]: Words): Words {
  return /^eval$/i.test(name) ? ["evalsha", digestOf(first), ...rest] : [name.toLowerCase(), first, ...rest];
}

/** A counter of tokens never falls. */
export const countsUp = (name = ""): boolean => actOf(name) === "count" && !/^decr/i.test(name);
/** INCRBY counts down with such an argument. */
export const NEGATIVE = { word: /^-[\d.]+$/, inScript: /incrby[^)]*,\s*["']?-(?!-)/i };

const SCRIPTS_MAX = 1000;

/** The scripts that a lock has sent, because EVALSHA has only a digest. */
export class KnownScripts {
  readonly #texts = new Map<string, string>();

  constructor(commands: readonly Words[] = []) {
    for (const words of commands) this.note(words);
  }

  note(words: Words): void {
    const script = scriptOf(words) ?? "";
    if (callsIn(script).length > 0 && this.#texts.size < SCRIPTS_MAX)
      this.#texts.set(digestOf(script), script);
  }

  textOf(words: Words): string | undefined {
    return isScript(words[0] ?? "") ? this.#texts.get(withDigest(words)[1] ?? "") : undefined;
  }
}

/** Tells whether one of these commands only counts, in a key that has a prefix of the lock's own. */
export function counterReader(commands: readonly Words[]): (words: Words) => boolean {
  const scripts = commands.flatMap((words) => scriptOf(words) ?? []).filter(onlyCounts);
  const counting = new Set<string | undefined>([...scripts, ...scripts.map(digestOf)]);
  return (words) =>
    (countsUp(words[0]) || counting.has(scriptOf(words))) &&
    !words.some((word) => NEGATIVE.word.test(word)) &&
    !keysNamedBy(words).some((key) => key.startsWith(LAB_KEY_PREFIX));
}

/** Whether the command stores a number in a key that is missing, and without a TTL. */
export const isSeed = ([name = "", , ...args]: Words): boolean =>
  /^(setnx \d+|set \d+ nx|hsetnx .+ \d+)$/i.test([name, ...args].join(" "));

function onlyCounts(script: string): boolean {
  const names = callsIn(script);
  if (names.length === 0 || NEGATIVE.inScript.test(script)) return false;
  return names.every((name) => countsUp(name) || isReading(actOf(name)) || /^time$/i.test(name));
}

/** The commands in a script's text. A name that the script computes is empty. */
export const callsIn = (script: string): Words =>
  [...script.matchAll(/\.p?call\b(?:\s*\(\s*["'](\w+))?/g)].map(([, name = ""]) => name);

export function onlyReads(script = ""): boolean {
  const names = callsIn(script);
  return names.length > 0 && !names.some((name) => mayWrite([name]));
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
