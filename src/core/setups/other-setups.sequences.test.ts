/**
 * Runs every short sequence of events against the guard's promises. One client, the witness, lives through the whole
 * sequence. Each rival is a new process that remembers nothing.
 */
import { expect, test } from "vitest";
import { TTL_MS } from "../guard/gate.fixture.ts";
import { Client, type Data, EMPTY, type Process, World } from "./one-node-world.fixture.ts";

const LENGTH = 4;

interface Run {
  readonly world: World;
  readonly witness: Client;
  /** The content of the AOF, and of its backup. */
  disk: Data;
  readonly backup: Data;
  /** Nothing has happened that could lose a key. */
  isRoutine: boolean;
  /** Since when the address leads to a replica. */
  leftAtMs: number;
}

type Events = Readonly<Record<string, (run: Run) => void>>;

/** Tries again after the quarantine, if there is one. */
function lockPatiently(client: Client, world: World): boolean {
  if (client.lock()) return true;
  world.nowMs = Math.max(world.nowMs, world.here.data.quarantineUntilMs);
  return client.lock();
}

function follow(replica: Process, master: Process): void {
  master.replication = { ...master.replication, hasReplicas: true };
  replica.replication = { ...master.replication, promotedFrom: undefined, isReplica: true, isReadOnly: true };
  replica.data = { ...master.data };
}

function promote(replica: Process, world: World): void {
  const { id = "", offset = 0 } = replica.replication;
  const promotedFrom = { id, offset };
  replica.replication = {
    id: world.newId(),
    offset,
    promotedFrom,
    hasReplicas: true,
    isReplica: false,
    isReadOnly: false,
  };
}

function restart(run: Run, data: Data, hasAof: boolean): void {
  const { world, witness } = run;
  witness.disconnect();
  world.here = world.start(data, hasAof);
  if (hasAof) run.disk = world.here.data;
}

const COMMON: Events = {
  "half a TTL passes": ({ world }) => void (world.nowMs += TTL_MS / 2),
  "a rival locks": ({ world }) => void lockPatiently(new Client(world), world),
  "the witness locks": ({ witness }) => void witness.lock(),
};

const REPLICATED: Events = {
  ...COMMON,
  "the address moves, and the witness reconnects": (run) => {
    const { world, witness } = run;
    [world.here, world.there] = [world.there, world.here];
    if (world.here.replication.isReplica) run.leftAtMs = world.nowMs;
    else run.isRoutine &&= world.nowMs - run.leftAtMs < TTL_MS;
    witness.connect();
  },
  "the replica is promoted, and the master is not demoted": (run) => {
    if (!run.world.here.replication.isReplica) return;
    run.isRoutine = false;
    promote(run.world.here, run.world);
  },
  "the replica catches up": ({ world: { here, there } }) => {
    if (!here.replication.isReplica && there.replication.isReplica) follow(there, here);
  },
  "a failover swaps the roles under the witness's connection": (run) => {
    const { world } = run;
    if (world.here.replication.isReplica || !world.there.replication.isReplica) return;
    run.isRoutine = false;
    // A failover takes longer than a reading of a standalone server is trusted.
    world.nowMs += 200;
    [world.here, world.there] = [world.there, world.here];
    promote(world.here, world);
    follow(world.there, world.here);
  },
};

const DURABLE: Events = {
  ...COMMON,
  "the server restarts with its AOF, and the witness returns before a rival asks": (run) => {
    restart(run, run.disk, true);
    run.witness.connect();
  },
  "it restarts with its AOF, and the witness returns one TTL later": (run) => {
    restart(run, run.disk, true);
    run.world.nowMs += TTL_MS;
    new Client(run.world).connect();
    run.witness.connect();
  },
  "it restarts without its AOF, which the witness sees": (run) => {
    run.isRoutine = false;
    restart(run, EMPTY, false);
    run.witness.connect();
  },
  "the witness locks, and the server restarts from a backup": (run) => {
    if (!run.world.here.hasAof || !lockPatiently(run.witness, run.world)) return;
    run.isRoutine = false;
    restart(run, run.backup, true);
    run.witness.connect();
  },
};

function* sequencesOf(names: readonly string[], length: number): Generator<readonly string[]> {
  yield [];
  if (length === 0) return;
  for (const first of names) for (const rest of sequencesOf(names, length - 1)) yield [first, ...rest];
}

/** @returns the promise that the sequence breaks, if any. */
function brokenBy(sequence: readonly string[], events: Events): string | undefined {
  const world = new World(events === DURABLE);
  if (events === REPLICATED) follow(world.there, world.here);
  const { data } = world.here;
  const run = {
    world,
    witness: new Client(world),
    disk: data,
    backup: { ...data },
    isRoutine: true,
    leftAtMs: 0,
  };
  run.witness.connect();
  for (const name of sequence) events[name]?.(run);
  run.witness.lock();
  new Client(world).lock();
  if (world.hasTwoHolders) return "1: two holders";
  if (run.isRoutine && world.quarantineCount > 0) return "4: a routine event cost a quarantine";
  world.nowMs += TTL_MS;
  return world.here.replication.isReplica || run.witness.lock() ? undefined : "3: locking did not resume";
}

test.each([
  ["a master and its replica", REPLICATED],
  ["a durable server", DURABLE],
])(`no sequence of up to ${String(LENGTH)} events breaks a promise on %s`, (_what, events) => {
  const broken: string[] = [];
  let count = 0;
  for (const sequence of sequencesOf(Object.keys(events), LENGTH)) {
    const promise = brokenBy(sequence, events);
    if (promise !== undefined) broken.push(`${promise}: ${sequence.join("; ")}`);
    count += 1;
  }

  expect(count).toBe(2801);
  expect(broken.sort((one, other) => one.length - other.length).slice(0, 3)).toEqual([]);
});
