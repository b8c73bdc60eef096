/**
 * The real Redis side of the contract. Commands are pipelined up to the next clock move. After a move all
 * keys are read, which removes expired ones as active expiry would within 100 ms.
 */
import type { Persistence } from "../../../harness/model/plan/lab-settings.ts";
import { respText, type RespValue } from "../../../harness/execution/infra/resp/resp-reader.ts";
import type { NodeCommand } from "../../../harness/execution/simulation/redis/node-command.ts";
import { runIdOf } from "../../../harness/execution/simulation/redis/simulated-node.ts";
import {
  CLOCK_START_MS,
  type ClockMove,
  type ContractSide,
  type ContractStep,
  isClockMove,
  KEYS,
  type Restart,
  type Seen,
  type SeenKey,
} from "./contract-step.ts";
import { FrozenServer, type ServerPlace } from "./frozen-server.ts";
import { answerFromRedis, redisText } from "./redis-text.ts";
import { ServerIdentities } from "./server-identity.ts";

/** All sequences go to this one server, which must not be restarted by any. */
export function realSide(server: FrozenServer): ContractSide {
  return {
    run: async (steps) => {
      server.clock.set(CLOCK_START_MS);
      await server.settleClock();
      await server.ask([
        ["DEL", ...KEYS],
        ["SCRIPT", "FLUSH"],
      ]);
      return new Run(server, "none").run(steps);
    },
  };
}

/** Starts a fresh server for each sequence. */
export function restartedSide(place: ServerPlace, persistence: Persistence): ContractSide {
  let count = 0;
  return {
    run: async (steps) => {
      count += 1;
      const name = `${persistence}-${String(count)}`;
      const server = await FrozenServer.start(place, { persistence, name });
      try {
        return await new Run(server, persistence).run(steps);
      } finally {
        await server.stop();
      }
    },
  };
}

const MS_PER_SECOND = 1_000;
/** Enough to stop at each second boundary and key expiry in a move of a few seconds. */
const STOPS_MAX = 100;

/** Commands to send and the parser for their replies. */
interface Question {
  readonly texts: readonly (readonly string[])[];
  readonly read: (values: readonly RespValue[]) => Seen;
}

const READ_KEYS: Question = {
  texts: KEYS.flatMap((resource) => [
    ["GET", resource],
    ["PTTL", resource],
  ]),
  read: (values) => ({
    kind: "keys",
    keys: KEYS.flatMap((resource, index) => seenKey(resource, values.slice(2 * index))),
  }),
};

class Run {
  readonly #server: FrozenServer;
  readonly #syncsBeside: boolean;
  readonly #identities = new ServerIdentities();
  /** The simulated one has been started twice before a sequence begins. */
  #startCount = 2;
  readonly #seen: Seen[] = [];
  #questions: Question[] = [];

  constructor(server: FrozenServer, persistence: Persistence) {
    this.#server = server;
    this.#syncsBeside = persistence === "aof-everysec";
  }

  async run(steps: readonly ContractStep[]): Promise<readonly Seen[]> {
    for (const step of steps) await this.#take(step);
    this.#questions.push(READ_KEYS);
    await this.#ask();
    return this.#seen;
  }

  async #take(step: ContractStep): Promise<void> {
    if (step.kind === "restart") {
      await this.#restart(step);
    } else if (isClockMove(step)) {
      await this.#ask();
      if (step.kind === "pass" && this.#syncsBeside) await this.#passSlowly(step.durationMs);
      else this.#move(step);
      await this.#server.settleClock();
      this.#questions.push(READ_KEYS);
    } else if (step.kind === "hold-sync") {
      await this.#ask();
      this.#server.holdSync(step.isHeld);
      this.#questions.push(READ_KEYS);
    } else {
      this.#questions.push({
        texts: [redisText(step, this.#runId)],
        read: ([value]) => this.#answer(step, value),
      });
    }
    // Which command a sync covers is compared too: it must not cover what came later.
    if (this.#syncsBeside) await this.#ask();
  }

  async #restart({ cause, whileDown }: Restart): Promise<void> {
    await this.#ask();
    await this.#server.goDown(cause);
    for (const move of whileDown) this.#move(move);
    await this.#server.comeUp();
    await this.#server.settleClock();
    this.#startCount += 1;
    this.#questions.push(READ_KEYS);
  }

  /** The run_id that the simulated node generates at this start, so guard keys compare verbatim. */
  get #runId(): string {
    return runIdOf("A", this.#startCount);
  }

  #move(move: ClockMove): void {
    const { clock } = this.#server;
    switch (move.kind) {
      case "pass":
        clock.pass(move.durationMs);
        return;
      case "jump-clock":
        clock.jump(move.byMs);
        return;
      case "set-clock-rate":
        clock.setRate(move.rate);
        return;
    }
  }

  /** Stops the clock at each key expiry and second boundary, so the server can expire and fsync on time. */
  async #passSlowly(durationMs: number): Promise<void> {
    const { clock } = this.#server;
    const endMs = clock.endOfPassMs(durationMs);
    for (let stops = 0; stops < STOPS_MAX; stops += 1) {
      const ttls = await this.#server.ask(KEYS.map((resource) => ["PTTL", resource]));
      await this.#server.settle();
      const stopMs = nextStopMs(clock.shownMs, ttls);
      if (stopMs >= endMs) {
        clock.show(endMs);
        return;
      }
      clock.show(stopMs);
      // If a key expires on a second boundary, pending writes are synced first.
      await this.#server.settleClock();
    }
    throw new Error("time passes with too many stops");
  }

  async #ask(): Promise<void> {
    const questions = this.#questions;
    if (questions.length === 0) return;
    this.#questions = [];
    const values = await this.#server.ask(questions.flatMap(({ texts }) => texts));
    let at = 0;
    for (const { texts, read } of questions) {
      this.#seen.push(read(values.slice(at, at + texts.length)));
      at += texts.length;
    }
    if (this.#syncsBeside) await this.#server.settle();
  }

  #answer(command: NodeCommand, value: RespValue | undefined): Seen {
    if (value === undefined) throw new Error("an answer is missing");
    const text = respText(value);
    const isInfo = command.kind === "info" && text !== undefined;
    return { kind: "answer", answer: isInfo ? this.#identities.describe(text) : answerFromRedis(value) };
  }
}

/** The next key expiry or second boundary. */
function nextStopMs(shownMs: number, ttls: readonly RespValue[]): number {
  const wholeMs = Math.floor(shownMs);
  const goneMs = ttls.flatMap((lifetime) =>
    lifetime.kind === "number" && lifetime.value >= 0 ? [wholeMs + lifetime.value + 1] : [],
  );
  return Math.min(...goneMs, (Math.floor(wholeMs / MS_PER_SECOND) + 1) * MS_PER_SECOND);
}

function seenKey(resource: string, [value, lifetime]: readonly RespValue[]): readonly SeenKey[] {
  if (value?.kind !== "text" || lifetime?.kind !== "number") return [];
  return [{ resource, value: value.text, expiresInMs: lifetime.value < 0 ? null : lifetime.value }];
}
