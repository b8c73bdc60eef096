/** The numbers that a team may give, in a profile or on the page. The HTML report bundles this file. */
import { faultName } from "../../model/faults/fault-names.ts";
import { DAY_MS, SECOND_MS } from "../../model/time-units.ts";
import { FAULT_NAMES, hitsHolder, REPAIRED } from "./fault-list.ts";

export const NUMBER_FIELDS = [
  "ttlMs",
  "holdMs",
  "faultsPerServerPerYear",
  "repairMs",
  "failoverMs",
  "costPerServerPerYear",
  "costPerMinuteDown",
  "costPerIncident",
  "locksPerDay",
  "maxRecoveryMs",
  "costPerNewSystemPerYear",
] as const;
export type NumberField = (typeof NUMBER_FIELDS)[number];

/** Sums of larger numbers lose their last digits. */
const VALUE_MAX = 1e15;
const YEAR_DAYS = 365;

/** The reason has no figure, because the page shows a time in another unit than a profile. */
export function whyRefused(field: string, value: number): string | undefined {
  if (Number.isNaN(value)) return "it must be a number, such as 1,200 or 0.5";
  if (value < 0) return "it must not be negative";
  if (value === 0 && (field === "ttlMs" || field === "holdMs")) return "it must be more than 0";
  if (field.endsWith("Ms") && value > YEAR_DAYS * DAY_MS) return "it must not be longer than a year";
  return value > VALUE_MAX ? "it is too large to calculate with" : undefined;
}

interface Rates {
  readonly ttlMs?: number | undefined;
  readonly pricedFor?: { readonly ttlMs: number } | undefined;
  readonly repairMs?: number | undefined;
  readonly faultsPerServerPerYear?: number | undefined;
  readonly faultsPerYear?: Readonly<Record<string, number | undefined>> | undefined;
}

/** How long one fault lasts at least, and the words for that. */
interface Length {
  readonly eachMs: number;
  readonly what: string;
  readonly remedy: string;
}

/** The reason for each rate whose faults do not fit into a year, such as 20,000 of 30 minutes, by the rate's field. */
export function impossibleRates(rates: Rates): ReadonlyMap<string, string> {
  const { repairMs = 0, faultsPerServerPerYear, faultsPerYear = {} } = rates;
  const reasons = new Map<string, string>();
  const check = (field: string, perYear: number | undefined, { eachMs, what, remedy }: Length): void => {
    const days = ((perYear ?? 0) * eachMs) / DAY_MS;
    if (days <= YEAR_DAYS) return;
    const total = Math.ceil(days).toLocaleString("en-US");
    reasons.set(field, `${what} would take ${total} days a year; lower this rate${remedy}`);
  };
  const repair = { eachMs: repairMs, what: "the repairs", remedy: " or the repair time" };
  const ttlMs = rates.pricedFor?.ttlMs ?? rates.ttlMs ?? SECOND_MS;
  const lease = { eachMs: ttlMs, what: "the leases of these holders", remedy: " or the TTL" };
  const instant = { eachMs: SECOND_MS, what: "at one second each, these faults", remedy: "" };
  check("faultsPerServerPerYear", faultsPerServerPerYear, repair);
  for (const fault of FAULT_NAMES) {
    const length = hitsHolder(fault) ? lease : instant;
    check(
      `faultsPerYear.${faultName(fault)}`,
      faultsPerYear[fault],
      REPAIRED.includes(fault) ? repair : length,
    );
  }
  return reasons;
}
