/**
 * An exported Upstash address may name a production database, and a service would lock there. So the service gets an
 * address of the lab, unless the user passes the variable on. To unset it would not do: the service could then load
 * the real address from its `.env` file.
 */
import { listText } from "../../../../model/list-text.ts";
import { URL_VARIABLES } from "../../../clients/module/upstash.ts";

/** @param passed the names of the variables that the user has set for the service. */
export function withheldUpstash(
  passed: readonly string[],
  own: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return URL_VARIABLES.filter((name) => (own[name] ?? "") !== "" && !passed.includes(name));
}

/** @param remedy how the user passes the variables on. */
export function upstashWarnings(names: readonly string[], remedy: string): readonly string[] {
  const warning =
    `The lab replaced your ${listText(names)}, so that the service cannot lock on your own Upstash database. ` +
    "The service's Upstash requests go to an empty Redis that gets no faults, so a lock there is not tested. " +
    `If the service needs your data, and does not lock there, ${remedy}.`;
  return names.length === 0 ? [] : [warning];
}

/** The user's token is replaced with its address. */
export function upstashValues(names: readonly string[], url: string): Record<string, string> {
  return Object.fromEntries(
    names.flatMap(
      (name) =>
        [
          [name, url],
          [name.replace(/URL$/, "TOKEN"), "redlock-lab"],
        ] as const,
    ),
  );
}
