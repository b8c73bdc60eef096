/**
 * Learns what each script of a capture is for.
 *
 * A release that comes too late shows only `EVALSHA 3f8c… lock:1 TOKEN` and one GET, and so does a script that only asks
 * whether it still holds the lock. The script's text is usually not in the capture. But its other runs are: if one of
 * them deleted its sender's key, the script is a release.
 */
import { actOf, isReading, isKeyless } from "../../../evidence/commands/command-table.ts";
import { detached, unquote } from "../../../evidence/traffic/monitor-line.ts";
import type { RedisCall } from "../../../evidence/traffic/reader.ts";

/** A `query` changes nothing. A script is `unknown` if it never had an effect, or had effects of opposite kinds. */
export type Role = "acquire" | "release" | "renewal" | "query" | "unknown";

/**
 * What a run has done. A `doubtful-acquire` set a key that the replay did not know, and so may have renewed a hold from
 * before the capture. A run that did `nothing` had its holder's value, and still left the key alone.
 */
type Effect = "acquire" | "doubtful-acquire" | "release" | "renewal" | "nothing";

/** A service that builds its values into the text has a new script for each call. */
const SCRIPTS_MAX = 2_000;

export class Script {
  readonly effects = new Set<Effect>();
  /** What its text suggests, if the capture has it. */
  written: Role = "unknown";
  /** The first owner whose key it changed, although it was given no value to compare. */
  firstOwner: string | undefined;
  /** It has changed the key of a second owner in that way. So it has no owner value in its text either. */
  ignoresOwner = false;
  /** It follows a successful SETNX with another write. So a run without that write was refused. */
  completesKey = false;
  /** A holder has run it without effect, and has released afterwards. So holders run it while they work. */
  precedesRelease = false;

  get role(): Role {
    const { effects } = this;
    if (effects.has("acquire")) return effects.has("release") ? "unknown" : "acquire";
    // The release of a reentrant lock renews the key if the holder has entered more than once.
    if (effects.has("release")) return "release";
    if (effects.has("renewal")) return "renewal";
    if (effects.has("doubtful-acquire")) return "acquire";
    return this.written === "unknown" && effects.has("nothing") ? "query" : this.written;
  }
}

export class Scripts {
  readonly #sha1: (text: string) => string;
  /** By digest, by text, and by the name of a function. */
  readonly #known = new Map<string, Script>();

  constructor(sha1: (text: string) => string) {
    this.#sha1 = sha1;
  }

  /** @param call EVAL, EVALSHA or FCALL. */
  of({ name, args: [first = ""] }: RedisCall): Script {
    if (name === "eval" || name === "eval_ro") return this.withText(first);
    return this.#entry(name.startsWith("evalsha") ? first.toLowerCase() : first);
  }

  withText(quoted: string): Script {
    const known = this.#known.get(quoted);
    if (known !== undefined) return known;
    const text = unquote(quoted);
    const script = this.#entry(this.#sha1(text));
    script.written = roleOfText(text);
    this.#known.set(detached(quoted), script);
    return script;
  }

  #entry(id: string): Script {
    const known = this.#known.get(id);
    if (known !== undefined) return known;
    if (this.#known.size >= 2 * SCRIPTS_MAX) this.#known.clear();
    const script = new Script();
    this.#known.set(detached(id), script);
    return script;
  }
}

/** Answers only if the commands that the text calls leave no choice. */
function roleOfText(text: string): Role {
  const calls = [...text.matchAll(/\.p?call\s*\(\s*["']?(\w*)/g)].map(([, name = ""]) => name.toLowerCase());
  const acts = calls.filter((name) => !isKeyless(name)).map((name) => actOf(name));
  const changes = acts.filter((act) => !isReading(act));
  if (calls.length === 0) return "unknown";
  if (changes.length === 0) return "query";
  if (changes.every((act) => act === "expire")) return "renewal";
  return changes.every((act) => act === "delete") ? "release" : "unknown";
}
