/**
 * A module that tells the lab more never hides a bug. So if a search passes a lock, it must also pass that lock without
 * `validUntilMs`, `signal` or `value`.
 */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkIndex } from "../../harness/modes/explore/schedules/search-schedule.ts";
import { sample } from "../sample.ts";
import { BUGS } from "./faulty-lock.fixture.ts";
import {
  useFaultyModules,
  useMisleadingLocks,
  useRenewingLocks,
  useSmallLocks,
} from "./faulty-modules.fixture.ts";
import { MISLEADING_LOCKS } from "./misleading-locks.fixture.ts";
import { SMALL_LOCKS } from "./small-locks.fixture.ts";

const [faulty, renewing, small, misleading] = [
  useFaultyModules(),
  useRenewingLocks(),
  useSmallLocks(),
  useMisleadingLocks(),
];
const RENEWAL_BUGS = ["error-is-vote", "any-vote", "refusal-is-vote", "from-reply", "no-owner-check"];
const INDICES = Array.from({ length: 60 }, (_, index) => index);

type Row = [name: string, file: string, nodeCount: number];
const LOCKS = [
  ...RENEWAL_BUGS.map((bug): Row => [`renewing ${bug}`, renewing(`${bug}+deadline+signal+value`), 3]),
  ...BUGS.map((bug): Row => [`faulty ${bug}`, faulty(bug), 3]),
  ...SMALL_LOCKS.map((name): Row => [`small ${name}`, small(name), name.endsWith("quorum") ? 3 : 1]),
  ...MISLEADING_LOCKS.map((name): Row => [`misleading ${name}`, misleading(name), 1]),
];

function without(member: string, file: string): string {
  const wrapper = `${file}-${member}.mjs`;
  const code = `import { create as whole } from ${JSON.stringify(file)};
    export const create = async (worker) => { const { ${member}, ...rest } = await whole(worker); return rest; };`;
  writeFileSync(wrapper, code);
  return wrapper;
}

test.each(sample(["renewing error-is-vote", "renewing from-reply", "faulty plain-del"], LOCKS))(
  "%s",
  (_name, file, nodeCount) => {
    const options = { seed: "1", allow: [], faultsMax: 6, nodeCount, renewal: "reported" } as const;
    const fails = (strategy: string) =>
      INDICES.some(
        (index) => (checkIndex(index, { ...options, strategy }).finding?.kind ?? "unchecked") !== "unchecked",
      );
    const grant = checkIndex(0, { ...options, strategy: file }).systematic[0]?.history.events.find(
      (event) => event.kind === "acquire-granted",
    );
    const told = [
      ...(grant?.value === undefined ? [] : ["value"]),
      ...(grant?.deadlineMs === undefined ? [] : [grant.deadlineMs === null ? "signal" : "validUntilMs"]),
    ];

    expect(
      told.length === 0 || fails(file) ? [] : told.filter((member) => fails(without(member, file))),
    ).toEqual([]);
  },
);
