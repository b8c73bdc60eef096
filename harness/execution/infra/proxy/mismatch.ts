/** Recognises a client that expects other servers than those it talks to. A relay sees both sides, so it can tell. */

export type Mismatch =
  /** The client sent a command that only a Sentinel knows, or only a server in cluster mode. */
  | "wants-sentinel"
  | "wants-cluster"
  | "wants-tls"
  | "lacks-tls"
  | "distrusts-certificate"
  | "lacks-password"
  | "wrong-password"
  /** The client sent a write to a replica. */
  | "reached-replica";

/** Redis 7 and 8 and Valkey word these errors alike. */
const ERRORS: readonly (readonly [RegExp, Mismatch])[] = [
  [/^-ERR unknown command 'sentinel'/im, "wants-sentinel"],
  [/^-ERR This instance has cluster support disabled/m, "wants-cluster"],
  [/^-NOAUTH /m, "lacks-password"],
  [/^-WRONGPASS /m, "wrong-password"],
  [/^-ERR AUTH <password> called without any password/m, "wrong-password"],
  [/^-(READONLY|MOVED) /m, "reached-replica"],
];
const ERROR_STARTS = ["-ERR ", "-NOAUTH ", "-WRONGPASS ", "-READONLY ", "-MOVED "];
/** A TLS connection starts with a handshake record of major version 3. No Redis command starts like that. */
const TLS_START = Buffer.from([0x16, 0x03]);

export function mismatchInReplies(chunk: Buffer): Mismatch | undefined {
  if (!ERROR_STARTS.some((start) => chunk.includes(start))) return undefined;
  const text = chunk.toString("latin1");
  return ERRORS.find(([pattern]) => pattern.test(text))?.[1];
}

/** @param chunk the first bytes of a client on a port without TLS. */
export function mismatchInGreeting(chunk: Buffer): Mismatch | undefined {
  return chunk.subarray(0, TLS_START.length).equals(TLS_START) ? "wants-tls" : undefined;
}

/** A handshake also fails when a fault cuts it, so only OpenSSL's own reasons count. */
export function mismatchInHandshake({ message }: Error): Mismatch | undefined {
  if (/wrong version number|packet length too long/.test(message)) return "lacks-tls";
  return /alert (unknown ca|certificate unknown|bad certificate)/.test(message)
    ? "distrusts-certificate"
    : undefined;
}
