/**
 * The kinds of evidence, worst first:
 * - `bug`: the lock broke a promise, or the cause is unknown;
 * - `safeguard`: the lock lacks a protection that it never claimed, such as a restart guard;
 * - `limit`: no lease can prevent it.
 */
export const SEVERITIES = ["bug", "safeguard", "limit"] as const;

export type Severity = (typeof SEVERITIES)[number];

export const SEVERITY_NOUNS: Readonly<Record<Severity, string>> = {
  bug: "a bug",
  safeguard: "a missing safeguard",
  limit: "a limit of the algorithm",
};

export function isAtLeast(severity: Severity, threshold: Severity): boolean {
  return SEVERITIES.indexOf(severity) <= SEVERITIES.indexOf(threshold);
}

export function worstOf(severities: readonly Severity[]): Severity | undefined {
  return SEVERITIES.find((severity) => severities.includes(severity));
}
