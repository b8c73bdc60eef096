/** Words the move from what a team runs to one lock. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { isRedlock } from "../candidates.ts";
import { FSYNC } from "../conditions.ts";
import {
  type Column,
  type Comparison,
  costOf,
  countedPrices,
  hasTotal,
  type Price,
} from "../pricing/comparison.ts";
import { settingsOf } from "../settings.ts";
import { costText, totalText } from "./figures.ts";
import type { Parameters } from "../evaluation.ts";

/** What a team changes to get these settings on the servers that it has. */
const SETTING_CHANGES: Readonly<Record<string, string>> = {
  "single-fsync": "turn on fsync",
  "single-guarded": "use our client's restart guard, which makes restarts safe",
  "replicated-guarded": "use our client's restart guard, which makes failovers safe",
  "redlock-3": "keep your servers, and use our coordinator on them",
  "redlock-5": "keep your servers, and use our coordinator on them",
};

/** Such as `use etcd`, or `turn on fsync`. */
export function adviceText(lock: Column, parameters: Parameters): string {
  if (lock.isRunning) return `${leavesRedlock(lock, parameters) ? "use" : verbFor(lock)} ${lock.title}`;
  if (!keepsServers(lock, parameters)) return `use ${lock.title}`;
  return (
    SETTING_CHANGES[lock.name] ??
    `keep your ${lock.servers === 1 ? "server" : "servers"}, and use ${lock.title}`
  );
}

const leavesRedlock = ({ name }: Column, { alreadyRuns = [] }: Parameters): boolean =>
  !isRedlock(name) && alreadyRuns.some(isRedlock);

/** What a team must know before it moves to this lock. */
export function drawbacksOf({ isRunning, conditions, strategy }: Column): readonly string[] {
  if (isRunning) return [];
  if (conditions.includes(FSYNC)) return ["With fsync, every write to Redis is slower."];
  return strategy === "coordinator" ? ["That needs our client, which is for Node.js."] : [];
}

/** For the headline, which names the servers and leaves their setting to the steps: `keep managed Redis`. */
export function shortAdviceText(lock: Column, parameters: Parameters): string {
  if (leavesRedlock(lock, parameters)) return `leave Redlock for ${lock.title}`;
  const isSetting =
    keepsServers(lock, parameters) && (lock.name in SETTING_CHANGES || lock.name === "replicated");
  if (!isSetting) return `${verbFor(lock)} ${lock.title}`;
  return isRedlock(lock.name) ? adviceText(lock, parameters) : `keep ${lock.title.replace(/ with .*/, "")}`;
}

/** A lock with a total can lead only because a cheaper one lacks a number. New servers must then wait for that number. */
export function isPurchaseInDoubt({ choice, isOpen, parameters }: Comparison): boolean {
  return isOpen && choice !== undefined && choice.newServers > 0 && hasTotal(choice, parameters);
}

/** A team that runs a database, such as PostgreSQL, may not use it for locks yet. */
const verbFor = ({ isRunning, title }: Column): string =>
  isRunning && !/^an? /.test(title) ? "keep" : "use";

/** Whether the team runs this lock, or another setting of its servers. */
export function keepsServers({ name }: Column, { alreadyRuns = [] }: Parameters): boolean {
  return settingsOf(name).some((own) => alreadyRuns.includes(own));
}

/** `7,529 EUR a year`. Undefined if the table has no total for this lock. */
export function yearlyText(lock: Column, parameters: Parameters): string | undefined {
  const { costPerServerPerYear, costPerMinuteDown, currency } = parameters;
  const lacksPrice = costPerServerPerYear === undefined || costPerMinuteDown === undefined;
  if (lacksPrice || !hasTotal(lock, parameters)) return undefined;
  return [totalText(lock, parameters), currency, "a year"].filter(Boolean).join(" ");
}

const PAID_FOR: Readonly<Record<Price, string>> = {
  costPerServerPerYear: "servers",
  costPerMinuteDown: "downtime",
  costPerIncident: "second holders",
  costPerNewSystemPerYear: "running a new system",
  costPerChange: "the change",
};

/** A total reads as a bill, so this says what it consists of: `: 1,200 for servers and 101 for downtime`. */
export function costPartsText(lock: Column, parameters: Parameters): string {
  const paid = countedPrices(parameters).filter((price) => costOf(lock, price, parameters) > 0);
  if (paid.length < 2) return paid.map((price) => `, all for ${PAID_FOR[price]}`).join("");
  return `: ${listText(paid.map((price) => `${costText(lock, price, parameters)} for ${PAID_FOR[price]}`))}`;
}
