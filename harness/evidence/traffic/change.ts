/** A change to a live key, as every mode describes it. verdict/causes/mistake.ts says whether it is a mistake. */
import type { KeyCause } from "../../model/history/event.ts";
import { actOf } from "../commands/command-table.ts";

export interface Change {
  readonly did: "removed" | "replaced" | "extended";
  /** `other`: the sender acted for another hold than the key's. `unknown`: the record does not show for which. */
  readonly whose: "own" | "other" | "unknown";
  readonly check: Check;
}

/**
 * How a command checked the key's owner before it changed the key:
 * - `value`: it presented the stored value.
 * - `other-value`: it presented another owner's value, and changed the key all the same.
 * - `atomic`: it had a condition on the value, or its script or transaction read or created the key. The record does
 *   not show what it compared.
 * - `get`: its sender had read the key with a separate command, so the key may have changed in between.
 * - `none`: it checked nothing, or only that the key exists.
 * - `unknown`: it followed a command that the lab does not know, or its reads were not recorded.
 */
export type Check = "value" | "other-value" | "atomic" | "get" | "none" | "unknown";

export type PriorRead = Pick<KeyCause, "read" | "readWith">;

/** @param presented whose owner value the command presented, if any. */
export function checkOf(
  did: Change["did"],
  { read, readWith }: PriorRead,
  presented: "value" | "other-value" | undefined,
): Check {
  const readAct = readWith === undefined ? "read" : actOf(readWith);
  if (presented === "other-value") return presented;
  if (readAct === "unknown") return "unknown";
  if (presented === "value") return presented;
  // EXISTS is a valid check before a write, which needs the key to be missing. A delete or a renewal needs to know the
  // key's owner, and EXISTS does not show that.
  if (read === undefined || (readAct === "probe" && did !== "replaced")) return "none";
  return read === "separately" ? "get" : "atomic";
}

/** Whether the owner may have been compared in the same atomic step as the change. */
export const isAtomic = (check: Check): boolean => check === "value" || check === "atomic";
