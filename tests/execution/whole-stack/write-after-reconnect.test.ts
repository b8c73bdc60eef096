import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { guardSilences } from "../../../harness/evidence/keys/guard-silences.ts";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import type { History } from "../../../harness/model/history/history.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";

const file = new URL("write-after-reconnect.schedule.json", import.meta.url);
const { finding, history } = checkSchedule(
  planFromJson(JSON.parse(readFileSync(file, "utf8")), file.pathname),
);
const down = history.events.findLast(({ kind }) => kind === "node-down")!;

test("a write that waited for a reconnect does not end the client-side quarantine of a restarted node", () => {
  expect(history.events.slice(down.seq)).toContainEqual(
    expect.objectContaining({ kind: "key-set", node: "A", cause: "command" }),
  );
  expect(finding).toBeUndefined();
});

test("the quarantine ends for a client that counts such a vote", () => {
  const yes = { node: "A", kind: "granted", guardedBy: "process", roundTripMs: 3 } as const;
  const extension = history.events.findLast(({ kind }) => kind === "extend-granted")!;
  const events = history.events.map((event) =>
    event === extension && event.kind === "extend-granted"
      ? { ...event, votes: event.votes!.map((vote) => (vote.node === "A" ? yes : vote)) }
      : event,
  );
  const endOfSilence = (run: History) => guardSilences(run).find(({ fromMs }) => fromMs === down.atMs)?.toMs;

  expect(endOfSilence(history)).toBe(Infinity);
  expect(endOfSilence({ ...history, events })).toBeLessThanOrEqual(extension.atMs);
});
