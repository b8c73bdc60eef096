/**
 * Whatever a client has lived through, it confirms the master of a healthy group whenever a new client does.
 *
 * The search checks recovery too, but the simulator never resets Sentinels or changes their number for good.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SentinelGroup } from "./sentinel-group.ts";
import { SentinelView } from "./sentinel-view.ts";

const NAME = "name";

/** The running Sentinels. Each has its id as its address, and remembers every peer until it is reset. */
class Deployment {
  nowMs = 0;
  epoch = 1;
  unreachable = new Set<string>();
  readonly known = new Map<string, Set<string>>();
  #count = 0;

  add(count: number) {
    for (let added = 0; added < count; added++) this.known.set(`s${this.#count++}`, new Set());
    this.greet();
  }

  greet() {
    const talking = [...this.known].filter(([id]) => !this.unreachable.has(id));
    for (const [id, peers] of talking) for (const [other] of talking) if (other !== id) peers.add(other);
  }

  answer(address: string) {
    const id = address === NAME ? [...this.known.keys()].find((one) => !this.unreachable.has(one)) : address;
    const known = id === undefined || this.unreachable.has(id) ? undefined : this.known.get(id);
    if (known === undefined) return undefined;
    const peers = [...known].map((peer) => ({
      id: peer,
      address: peer,
      silentMs: this.known.has(peer) && !this.unreachable.has(peer) ? 0 : 60_000,
    }));
    const { epoch, nowMs: askedAtMs } = this;
    return { address, id, peers, askedAtMs, epoch, master: "m", replicaCount: 1, switchedAtMs: 0 };
  }
}

function clientOf(deployment: Deployment) {
  const group = new SentinelGroup([NAME]);
  const view = new SentinelView(group);
  view.choose("m");
  return function isConfirmedAfter(pollCount: number) {
    for (let count = 0; count < pollCount; count++) {
      deployment.nowMs += 2000;
      const { addresses } = group;
      for (const answer of addresses.map((address) => deployment.answer(address)))
        if (answer !== undefined && group.noteAnswer(answer)) view.noteAnswer(answer);
      group.notePoll(addresses, deployment.nowMs);
      view.noteGroup(deployment.nowMs);
    }
    return view.confirms(deployment.nowMs);
  };
}

const STEPS: Record<string, (deployment: Deployment, chosen: string[]) => void> = {
  add: (deployment, chosen) => deployment.add(1 + (chosen.length % 4)),
  remove: ({ known }, chosen) => chosen.forEach((id) => known.delete(id)),
  reset: (deployment, chosen) => {
    for (const id of chosen) deployment.known.set(id, new Set());
    deployment.greet();
  },
  partition: (deployment, chosen) => void (deployment.unreachable = new Set(chosen)),
  // SENTINEL REMOVE and MONITOR on all of them, which start again from epoch 0.
  monitorAgain: (deployment) => {
    deployment.epoch = 0;
    STEPS["reset"]!(deployment, [...deployment.known.keys()]);
  },
};

const steps = fc.array(
  fc.record({
    step: fc.constantFrom(...Object.keys(STEPS)),
    mask: fc.nat(255),
    pollCount: fc.constantFrom(0, 1, 3),
  }),
  { maxLength: 12, size: "max" },
);

test("a running client recovers, if at least three Sentinels remain", { tags: "extended" }, async () => {
  const property = fc.property(steps, (history) => {
    const deployment = new Deployment();
    deployment.add(3);
    const running = clientOf(deployment);
    for (const { step, mask, pollCount } of history) {
      running(pollCount);
      const chosen = [...deployment.known.keys()].filter((_id, at) => (mask >> (at % 8)) % 2 === 1);
      STEPS[step]!(deployment, chosen);
    }
    deployment.unreachable.clear();
    deployment.greet();
    fc.pre(deployment.known.size >= 3 && clientOf(deployment)(4));

    expect(running(4)).toBe(true);
  });
  await fc.assert(property, { numRuns: 2000, seed: 1 });
});

test("a running client finds the live Sentinels among a hundred dead peers", () => {
  const deployment = new Deployment();
  deployment.add(3);
  const running = clientOf(deployment);
  for (let count = 0; count < 100; count++) {
    deployment.known.delete([...deployment.known.keys()][1]!);
    deployment.add(1);
    running(2);
  }

  expect(running(2)).toBe(true);
  deployment.unreachable.add("s0");
  expect(running(2)).toBe(true);
});
