/**
 * Finds a holder that was late and changed its successor's key. The commands alone prove this bug, so it needs no enter
 * or leave lines. It cannot be confused with a service's use of its data, because the history of a chaos run has only
 * lock keys.
 */
import { changeOf, unreleasedWrites } from "../../evidence/keys/key-change.ts";
import { eventsAmong } from "../../model/history/events-of.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { type Cause, causeOf } from "../causes/cause.ts";

/**
 * For example: W1's lease expires, W2 takes the key, and W1's release then deletes W2's key. Returns the cause of the
 * first such change by an instance that had set the key and had not yet deleted it.
 */
export const lateHolders = oncePerHistory((history: History): readonly Cause[] => {
  for (const event of eventsAmong(history, ["key-set", "key-raised", "key-deleted"])) {
    const own = unreleasedWrites(history).get(event.seq);
    // A conditional SET succeeds only if the key is gone. So it replaced nothing, even if its timestamp lies just
    // before the computed expiry of the old key.
    if (
      own === undefined ||
      (event.kind === "key-set" && (event.by?.condition === "NX" || event.by?.read === "in-script"))
    )
      continue;
    const change = changeOf(history, event);
    // An instance that presents the key's current value was given that value, so the lock was transferred to it. That
    // does not follow if its own lease had the same value, because then all instances may use one constant.
    const isTransfer = change.check === "value" && own.value !== change.value;
    if (change.whose !== "other" || isTransfer) continue;
    const cause = causeOf("change", change, { history, plan: undefined });
    if (cause !== undefined) return [{ ...cause, seqs: [own.seq, event.seq] }];
  }
  return [];
});
