/** The rule from a change of a live key to its cause. `explore`, `chaos` and the audit of a capture all apply it. */
import { type Change, isAtomic } from "../../evidence/traffic/change.ts";

export type Mistake =
  "unchecked-delete" | "get-then-del" | "unchecked-extension" | "overwrite" | "constant-value";

/**
 * A plain DEL is a mistake even if it removed its sender's own key, because it could have removed any. A script that
 * reads the key may have compared the owner, so it is a mistake only once it has changed the key of another hold.
 */
export function mistakeIn({ did, whose, check }: Change): Mistake | undefined {
  if (check === "unknown" || (isAtomic(check) && whose !== "other")) return undefined;
  if (check === "value") return "constant-value";
  if (did === "replaced") return "overwrite";
  if (did === "extended") return "unchecked-extension";
  return check === "get" ? "get-then-del" : "unchecked-delete";
}
