/** Wraps checkers for locks that do not report their deadline or owner value. Missing facts are never guessed. */
import type { HistoryEvent } from "../model/history/event.ts";
import { eventsAmong, eventsOf } from "../model/history/events-of.ts";
import { type History, oncePerHistory } from "../model/history/history.ts";
import { type Checker, unknown } from "./checker.ts";

/**
 * If a deadline is unreported, checks with the longest and the shortest possible lease. When both verdicts agree,
 * so does the verdict for every deadline in between.
 */
export function withoutDeadlines(check: Checker): Checker {
  return (history, ...context) => {
    const unreported = firstWithoutDeadline(history);
    const longest = check(history, ...context);
    if (unreported === undefined || longest.kind === "unknown") return longest;
    const shortest = check(withShortestLeases(history), ...context);
    if (shortest.kind === longest.kind) return shortest;
    const { worker, hold } = unreported;
    return unknown(
      `the lock of ${worker} (${hold}) does not report its deadline, and the verdict depends on it`,
    );
  };
}

/** Keys cannot be attributed to a lock that does not report its owner value. */
export function withoutValues(check: Checker): Checker {
  return (history, ...context) => {
    const unreported = firstWithoutValue(history);
    if (unreported === undefined) return check(history, ...context);
    const { worker, hold } = unreported;
    return unknown(
      `the lock of ${worker} (${hold}) does not report its value, so its keys cannot be identified`,
    );
  };
}

const firstWithoutDeadline = oncePerHistory((history) =>
  eventsAmong(history, ["acquire-granted", "extend-granted"]).find(lacksDeadline),
);

const firstWithoutValue = oncePerHistory((history) =>
  eventsOf(history, "acquire-granted").find(({ value }) => value === undefined),
);

type GrantEvent = Extract<HistoryEvent, { readonly kind: "acquire-granted" | "extend-granted" }>;

function lacksDeadline({ deadlineMs }: GrantEvent): boolean {
  return deadlineMs === undefined;
}

function withShortestLeases({ header, events }: History): History {
  return {
    header,
    events: events.map((event) =>
      (event.kind === "acquire-granted" || event.kind === "extend-granted") && lacksDeadline(event)
        ? { ...event, deadlineMs: event.atMs }
        : event,
    ),
  };
}
