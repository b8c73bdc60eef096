/** The simulated node as one side of the contract. */
import type { Persistence } from "../../../harness/model/plan/lab-settings.ts";
import { admit } from "../../../harness/execution/simulation/redis/guard-scripts.ts";
import type { NodeAnswer, NodeCommand } from "../../../harness/execution/simulation/redis/node-command.ts";
import {
  type GuardedServer,
  SimulatedNode,
} from "../../../harness/execution/simulation/redis/simulated-node.ts";
import { recordText, termsText } from "../../../src/internal.ts";
import {
  CLOCK_START_MS,
  type ClockMove,
  type ContractSide,
  type ContractStep,
  isClockMove,
  KEYS,
  type Restart,
  type Seen,
} from "./contract-step.ts";
import { ServerIdentities } from "./server-identity.ts";

export function simulatedSide(persistence: Persistence): ContractSide {
  return { run: async (steps) => new Run(persistence).run(steps) };
}

class Run {
  readonly #node: SimulatedNode;
  readonly #identities = new ServerIdentities();
  #nowMs = 0;

  constructor(persistence: Persistence) {
    this.#node = new SimulatedNode({
      name: "A",
      persistence,
      nowMs: () => this.#nowMs,
      record: () => undefined,
      wallStartMs: CLOCK_START_MS,
    });
    // The real server has just started too, and treats existing data as synced.
    this.#node.goDown("killed");
    this.#node.comeUp();
  }

  run(steps: readonly ContractStep[]): readonly Seen[] {
    return [...steps.map((step) => this.#take(step)), this.#read()];
  }

  #take(step: ContractStep): Seen {
    if (step.kind === "restart") return this.#restart(step);
    if (isClockMove(step)) {
      this.#move(step);
      return this.#read();
    }
    if (step.kind === "hold-sync") {
      this.#node.holdSync(step.isHeld);
      return this.#read();
    }
    const answer = this.#withClaim(step, this.#node.answer(step));
    const isInfo = step.kind === "info" && typeof answer === "string";
    return { kind: "answer", answer: isInfo ? this.#identities.describe(answer) : answer };
  }

  /** As `withClaim` in redis-text.ts does. */
  #withClaim(step: NodeCommand, answer: NodeAnswer): NodeAnswer {
    const [tag, found = ""] = Array.isArray(answer) ? (answer as string[]) : [];
    const terms = "guard" in step ? step.guard : undefined;
    if (tag !== "mismatched" || terms === undefined) return answer;
    if (found !== "" && /^\S+ (.*) \S+$/.exec(found)?.[1] !== termsText(terms)) return answer;
    const claim = ({ keys, runId }: GuardedServer) =>
      admit(keys, [
        recordText({ runId, terms, durability: "volatile" }),
        terms.longestLifetimeMs,
        found,
        "if-found",
      ]);
    return ["quarantined", String(this.#node.ask(claim, {}))];
  }

  #restart({ cause, whileDown }: Restart): Seen {
    this.#node.goDown(cause);
    for (const move of whileDown) this.#move(move);
    this.#node.comeUp();
    return this.#read();
  }

  #move(move: ClockMove): void {
    switch (move.kind) {
      case "pass":
        this.#nowMs += move.durationMs;
        return;
      case "jump-clock":
        this.#node.jumpClock(move.byMs);
        return;
      case "set-clock-rate":
        this.#node.setClockRate(move.rate);
        return;
    }
  }

  #read(): Seen {
    const found = this.#node.findKeys();
    return {
      kind: "keys",
      keys: KEYS.flatMap((resource) => found.filter((key) => key.resource === resource)),
    };
  }
}
