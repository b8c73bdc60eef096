/**
 * A module that tells the lab more never hides a bug. So if a search passes a lock, it must also pass that lock without
 * `validUntilMs`, `signal` or `value`.
 */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkIndex } from "../../harness/modes/explore/schedules/search-schedule.ts";
import { sample } from "../sample.ts";
import { CORRECT_LOCKS } from "./correct-locks.fixture.ts";
import { type FaultyLock, LOCK_TABLE } from "./lock-table.fixture.ts";
import { type LockName, useLocks, useQuorumLocks, useRenewingLocks } from "./modules.fixture.ts";
import { BUGS } from "./quorum-lock.fixture.ts";

const [quorum, renewing, named] = [useQuorumLocks(), useRenewingLocks(), useLocks()];
const RENEWAL_BUGS = ["error-is-vote", "any-vote", "refusal-is-vote", "from-reply", "no-owner-check"];
const INDICES = Array.from({ length: 60 }, (_, index) => index);
const ON_ONE_NODE = [
  ...Object.keys(CORRECT_LOCKS).filter((name) => name !== "quorum"),
  ...(Object.keys(LOCK_TABLE) as FaultyLock[]).filter((name) => LOCK_TABLE[name].nodes === undefined),
] as LockName[];

type Row = [name: string, file: string, nodeCount: number];
const LOCKS = [
  ...RENEWAL_BUGS.map((bug): Row => [`renewing ${bug}`, renewing(`${bug}+deadline+signal+value`), 3]),
  ...BUGS.map((bug): Row => [`quorum ${bug}`, quorum(bug), 3]),
  ...ON_ONE_NODE.map((name): Row => [name, named(name), 1]),
];

function without(member: string, file: string): string {
  const wrapper = `${file}-${member}.mjs`;
  const code = `import { create as whole } from ${JSON.stringify(file)};
    export const create = async (worker) => { const { ${member}, ...rest } = await whole(worker); return rest; };`;
  writeFileSync(wrapper, code);
  return wrapper;
}

test.each(sample(["renewing error-is-vote", "renewing from-reply", "quorum plain-del"], LOCKS))(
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
