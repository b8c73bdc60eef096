/**
 * Some services keep many locks in one hash: `HSETNX locks sync 1` takes the lock `sync`, and `HDEL locks sync` releases
 * it. So a field that a plain HSETNX creates is followed as a key of its own, named `locks field sync`.
 */
import type { RedisCall, KeyUse, ClientRequest } from "../../../evidence/traffic/reader.ts";
import { Recent } from "../../../evidence/traffic/recent.ts";
import { detached } from "../../../evidence/traffic/monitor-line.ts";

const SEPARATOR = " field ";

/** `--lock-key` may name the hash or the field. */
export const withFieldPatterns = (patterns: readonly string[]): readonly string[] =>
  patterns.flatMap((pattern) => [pattern, `${pattern}${SEPARATOR}*`, `*${SEPARATOR}${pattern}`]);

interface Subject {
  /** The name under which the use is followed. */
  readonly id: string;
  /** The use as it concerns that key or field. */
  readonly use: KeyUse;
  /** It changes a hash of several fields as a whole, as with a session or a cart. */
  readonly isData: boolean;
}

export class HashFields {
  /** The field that was last created in each hash. A command on the whole key, such as PEXPIRE, is taken to be for it. */
  readonly #hashes = new Recent<{ field: string; hasOtherFields: boolean }>();

  subjectOf(use: KeyUse, { script }: ClientRequest): Subject {
    const { key, acts } = use;
    const field = use.calls.find(namesField)?.args[1];
    let hash = this.#hashes.get(key);
    if (hash !== undefined && field !== undefined) hash.hasOtherFields ||= field !== hash.field;
    if (field !== undefined && script === undefined && acts.has("create")) {
      hash = { field: detached(field), hasOtherFields: hash?.hasOtherFields === true };
      this.#hashes.set(detached(key), hash);
    }
    if (hash === undefined) return { id: key, use, isData: false };
    // The field is the name of the lock here, so naming it checks no owner.
    const calls = use.calls.map(({ presents: _presents, ...call }) => call);
    const isData = field === undefined && hash.hasOtherFields && (acts.has("expire") || acts.has("delete"));
    return { id: key + SEPARATOR + (field ?? hash.field), use: { ...use, calls }, isData };
  }
}

const namesField = ({ name, act }: RedisCall): boolean =>
  name.startsWith("h") && act !== "unknown" && act !== "expire";
