import { expect, test } from "vitest";
import { type At, down, up } from "../../model/history/history.fixture.ts";
import { failingCauses } from "../findings.ts";
import { findingText } from "../../report/finding-text.ts";
import { checkRun } from "../check-run.ts";
import { found, rated } from "./cause.ts";
import { storyOf } from "./story/story.ts";
import { diagnose } from "./diagnosis.ts";
import { acquire, del, IN_SCRIPT, onOneServer, set } from "./sent.fixture.ts";

function causesOf(events: readonly At[]) {
  const history = onOneServer(events);
  return failingCauses({ ...history, checkers: checkRun({ history }).checkers });
}

const HELD = [...acquire(0, "W1", "one"), set(2, "W1 SET", "one")];

test.each([
  ["live-key-deleted", "W1 DEL", { ...IN_SCRIPT, claimedValue: "one" }],
  ["live-key-deleted", "W1 DEL", IN_SCRIPT],
] as const)("%s is named for %s with %j", (code, sent, how) => {
  const causes = causesOf([...HELD, del(100, sent, { value: "one", ...how })]);

  expect(causes).toMatchObject([{ code, isProven: true, severity: "bug" }]);
  expect(causes[0]!.cause).toMatch(new RegExp(`${sent.replace(" ", "'s ")} (at 100 ms )?removed`));
});

test("a cause lists its commands with time and sender", () => {
  expect(causesOf([...HELD, del(100, "W2 DEL", { value: "one" })])[0]!.commands).toEqual([
    "  2.0 ms  W1  SET: set orders for 1000 ms",
    "  4.0 ms  W1  acquire succeeded, valid until 988 ms",
    "100.0 ms  W2  DEL: removed W1's key",
  ]);
});

test("a fault that took a while to apply comes before its effect", () => {
  const crash = { kind: "fault-applied", fault: "crash", faultKind: "crash-node", tookMs: 49 } as const;
  const applied: At = [90, { ...crash, nodes: ["A"], workers: [] }];
  const rival = [...acquire(300, "W2", "two"), set(302, "W2 SET", "two")];

  const [cause] = causesOf([...HELD, down(42, "A"), applied, up(200, "A"), ...rival]);

  expect(cause!.commands.join("\n")).toMatch(/41\.0 ms +lab +takes the server down\n +42\.0 ms .*was lost/);
});

test("a rival's script that read the key proves a bug, but no cause", () => {
  const [cause, ...others] = causesOf([...HELD, del(100, "W2 DEL", { value: "one", ...IN_SCRIPT })]);

  expect([cause, ...others]).toMatchObject([{ severity: "bug", isProven: false }]);
  expect(findingText(cause!).join("\n")).toMatch(/^Seen: .*W2 {2}DEL in a script/s);
});

test("a second acquire that keeps the first one's expiry is not blamed for its clock", () => {
  const released = { kind: "release-invoked", worker: "W1", call: "W1#release", hold: "W1/0" } as const;

  expect(causesOf([...HELD, [300, released], ...acquire(400, "W1", "one")])).toMatchObject([
    { code: "unrenewed-expiry" },
  ]);
});

test("nor is a retry within one call", () => {
  const [invoked, [, grant]] = acquire(0, "W1", "one") as [At, At];
  const retried = { ...grant, attemptedAtMs: 70, deadlineMs: 1058 } as At[1];

  expect(causesOf([invoked, set(2, "W1 SET", "one"), [74, retried]])).toMatchObject([
    { code: "unrenewed-expiry" },
  ]);
});

test.each([{}, { within: "script", database: 3 }] as const)(
  "the lab's own delete with %j is no bug of the lock, whenever its fault is stamped",
  (how) => {
    const history = onOneServer([...HELD, del(100, "lab DEL", { value: "one", ...how })]);
    const severities = checkRun({ history }).checkers.flatMap(({ verdict }) =>
      verdict.kind === "invalid" ? verdict.evidence.map(({ severity }) => severity) : [],
    );

    expect(new Set(severities)).toEqual(new Set(["limit"]));
    expect(diagnose(history)).toEqual([]);
  },
);

test("a slow release is not shown with the commands of its acquire", () => {
  const call = { worker: "W1", call: "W1#release", hold: "W1/0" };
  const history = onOneServer([
    ...HELD,
    [300, { kind: "release-invoked", ...call }],
    del(900, "W1 DEL", { value: "one", ...IN_SCRIPT, claimedValue: "one" }),
  ]);
  const { seq } = history.events.find(({ kind }) => kind === "release-invoked")!;

  expect(storyOf({ history, plan: undefined }, [seq])).toEqual([
    "   4.0 ms  W1  acquire succeeded, valid until 988 ms",
    " 300.0 ms  W1  calls release",
    " 900.0 ms  W1  DEL in a script: removed the key that it had set",
    "3200.0 ms  W1  release has still not returned",
  ]);
});

test.each([undefined, "sections"] as const)(
  "an unnoticed expiry is a bug only if the lock's own claim outlived the key, with evidence %s",
  (evidence) => {
    const { header, events } = onOneServer(HELD);
    const history = { header: { ...header, ...(evidence && { evidence }) }, events };
    const severityOf = (...kinds: string[]) => {
      const seqs = events.filter(({ kind }) => kinds.includes(kind)).map(({ seq }) => seq);
      return rated(found("unnoticed-expiry", "", seqs), { history, plan: undefined }).severity;
    };

    expect(severityOf("key-set", "acquire-granted")).toBe("bug");
    expect(severityOf("key-set")).toBe("safeguard");
  },
);

test("a restart that lost a dead client's key is not blamed for a later lease with the same number", () => {
  const turn = (atMs: number, worker: string): readonly At[] => [
    ...acquire(atMs, worker, "1"),
    set(atMs + 2, `${worker} INCR`, "1"),
  ];
  const lost = [set(2, "W1 INCR", "1"), down(100, "A"), up(200, "A")];
  const history = onOneServer([...lost, ...turn(300, "W2"), ...turn(1500, "W3")]);

  expect(diagnose(history)).toEqual([]);
});
