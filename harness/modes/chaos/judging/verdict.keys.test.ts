/** Which key is the lock, and what the verdict says if the record does not decide that. */
import { describe, expect, test } from "vitest";
import { failingCauses } from "../../../verdict/findings.ts";
import { Service } from "../observations.fixture.ts";
import { evaluateChaos, provesBug } from "./verdict.ts";

const workerOf = (turn: number): string => `W${(turn % 3) + 1}`;
const codesOf = (service: Service) =>
  failingCauses(evaluateChaos(service.record("field"))).map(({ code }) => code);

describe("a queue that sets a job's lock without NX", () => {
  /** A worker has added the job itself in all turns but the last. */
  function queue({ unlockedTurn = -1, releases = true } = {}): Service {
    const service = new Service();
    for (let turn = 0; turn < 8; turn++) {
      const [worker, atMs, token] = [workerOf(turn), 2000 * turn + 100, `token-${turn}`];
      service.on("q:a", "feed:a").by(turn === 7 ? "W1" : worker);
      service.set(`data-${turn}`, atMs);
      service
        .on("q:a:lock")
        .by(worker)
        .work(worker, [atMs + 10, atMs + 500]);
      if (turn === unlockedTurn) continue;
      service.setInScript(token, atMs + 5).setInScript(token, atMs + 300, "in-script");
      if (releases) service.release(token, atMs + 510);
      service.by(workerOf(turn + 1)).send("EXISTS", atMs + 100);
    }
    return service;
  }

  test.each([true, false])("passes on the key whose owner is checked (released: %s)", (releases) => {
    const { outcome, lockKeys } = evaluateChaos(queue({ releases }).record("field"));
    expect([outcome, lockKeys]).toEqual(["matched", "q:a:lock and lock:orders"]);
  });

  test("fails if a job runs without that key, although the job's data is there", () => {
    expect(codesOf(queue({ unlockedTurn: 3 }))).toEqual(["unlocked-section"]);
  });
});

describe("a claim that is left to expire, beside a status key whose owner is checked", () => {
  /** The service clears its status in the middle of its work. */
  function claiming(): Service {
    const service = new Service();
    for (let turn = 0; turn < 8; turn++) {
      const [worker, atMs] = [workerOf(turn), 3000 * turn + 100];
      service
        .on("claim:digest", "digest")
        .by(worker)
        .set(`id-${turn}`, atMs)
        .work(worker, [atMs + 10, atMs + 200]);
      service.by(workerOf(turn + 1)).ask(atMs + 20);
      service
        .on("status:digest")
        .by(worker)
        .set(`id-${turn}`, atMs + 5, [])
        .release(`id-${turn}`, atMs + 50);
    }
    return service;
  }

  test("is the lock, so the early end of the status is no bug", () => {
    const { outcome, lockKeys } = evaluateChaos(claiming().record("field"));

    expect([outcome, lockKeys]).toEqual(["matched", "claim:digest and lock:orders"]);
  });
});

describe("two keys that are used alike", () => {
  /** `job:a` fits the sections better, but misses a second section in turn 6. `claim:a` misses the `unclaimed` turns. */
  function twoKeys(lockKeys: readonly string[], unclaimed: readonly number[] = []): Service {
    const service = new Service();
    service.lockKeys = lockKeys;
    for (let turn = 0; turn < 12; turn++) {
      const [worker, atMs] = [workerOf(turn), 1500 * turn + 100];
      service
        .by(worker)
        .on("claim:a", "feed:a")
        .work(worker, [atMs + 50, atMs + 90]);
      if (!unclaimed.includes(turn))
        service
          .set(`claim-${turn}`, atMs)
          .by(workerOf(turn + 1))
          .ask(atMs + 20);
      service
        .by(worker)
        .on("job:a")
        .set(`job-${turn}`, atMs + 49);
      if (turn === 6) service.del(`job-${turn}`, atMs + 91).work(worker, [atMs + 200, atMs + 240]);
    }
    return service;
  }

  test("make the run inconclusive if only one of them shows a bug, and both are named", () => {
    const record = twoKeys([]).record("field");
    const { outcome, reason } = evaluateChaos(record);
    expect(outcome).toBe("inconclusive");
    expect(reason).toContain("whether the lock is job:a or claim:a, so name it with --lock-key.");
    expect(provesBug(record)).toBe(false);
  });

  test("get a verdict once --lock-key names one", () => {
    expect(evaluateChaos(twoKeys(["claim:*"]).record("field")).outcome).toBe("matched");
    expect(codesOf(twoKeys(["job:*"]))).toContain("unlocked-section");
  });

  test("fail the run if it has a bug with either", () => {
    expect(codesOf(twoKeys([], [6]))).toContain("unlocked-section");
  });
});

test("a key of one instance hides no work without the lock, even if its owner is checked", () => {
  const service = new Service();
  service.ttlMs = 60_000;
  for (const worker of ["W1", "W2", "W3"])
    service.on(`alive:${worker}`).by(worker).set(`id-${worker}`, 10).renew(`id-${worker}`, 50);
  service.on("digest", "digest").ttlMs = 500;
  for (let turn = 0; turn < 12; turn++) {
    const [worker, atMs] = [workerOf(turn), 1000 * turn + 100];
    service
      .by(worker)
      .set(`v${turn}`, atMs)
      .work(worker, [atMs + 1, atMs + 50]);
  }
  service.work("W1", [14_000, 14_050]);
  expect(codesOf(service)).toEqual(["unlocked-section"]);
});

describe("a holder whose script changes nothing", () => {
  const RELEASE = "return redis.call('get',KEYS[1])==ARGV[1] and redis.call('del',KEYS[1])";

  function isWarned(then: (service: Service) => unknown): boolean {
    const service = new Service().on("spend", "spend").set('"one"', 100).work("W1", [101, 200]);
    then(service);
    return evaluateChaos(service.record("field")).notes.some((note) =>
      note.includes("Each release of spend found another value and deleted nothing."),
    );
  }

  test("gets a warning if it releases with another value", () => {
    expect(isWarned((service) => service.evaluate(RELEASE, "one", 201))).toBe(true);
  });

  test.each<[string, (service: Service) => unknown]>([
    ["only reads", (service) => service.evaluate("return redis.call('get',KEYS[1])", "one", 201)],
    ["is another instance's", (service) => service.by("W2").evaluate(RELEASE, "two", 201)],
    ["comes after the expiry", (service) => service.evaluate(RELEASE, "one", 1500)],
    [
      "precedes a release that works",
      (service) => service.evaluate(RELEASE, "old", 150).release('"one"', 201),
    ],
  ])("gets none if the script %s", (_name, then) => {
    expect(isWarned(then)).toBe(false);
  });
});

test.each([
  ["RPOPLPUSH", "matched"],
  ["INCR", "inconclusive"],
])("a lock without NX at which nobody met, in a script that also runs %s, is %s", (call, outcome) => {
  const service = new Service().on("q:a:lock", "feed:a");
  for (let turn = 0; turn < 6; turn++) {
    const [worker, atMs, token] = [workerOf(turn), 1000 * turn + 100, `token-${turn}`];
    service.by(worker).setInScript(token, atMs).calling(call);
    service.work(worker, [atMs + 5, atMs + 50]).release(token, atMs + 55);
  }
  expect(evaluateChaos(service.record("field")).outcome).toBe(outcome);
});

describe("a key per job that is left to expire, inside an outer lock", () => {
  function batches(): Service {
    const service = new Service();
    for (let batch = 0; batch < 3; batch++) {
      const [worker, atMs] = [workerOf(batch), 2000 * batch + 100];
      service
        .on("batch")
        .by(worker)
        .set(`b${batch}`, atMs)
        .release(`b${batch}`, atMs + 900);
      service
        .by(workerOf(batch + 1))
        .ask(atMs + 5)
        .by(worker);
      for (let job = 1; job <= 6; job++) {
        const [id, jobMs] = [10 * batch + job, atMs + 100 * job];
        service
          .on(`job:${id}`, `task:${id}`)
          .set(`j${id}`, jobMs)
          .work(worker, [jobMs + 5, jobMs + 50]);
      }
    }
    return service;
  }

  test("is not taken for the lock", () => {
    expect(evaluateChaos(batches().record("field")).lockKeys).toBe("batch and lock:orders");
  });

  test("still protects a job that runs outside the outer lock", () => {
    const service = batches().on("job:99", "task:99").by("W1").set("j99", 9000).work("W1", [9005, 9050]);
    expect(codesOf(service)).toEqual([]);
  });
});
