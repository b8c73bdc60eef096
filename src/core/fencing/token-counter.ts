/**
 * One node's side of quorum-token.ts. The fenced commands of a write share one call of the counter's script, which follows
 * them. A grant that gets no count is no vote, so a node in quarantine gives neither.
 */
import { type Count, drawOf, type NodeReply } from "../../ports/command.ts";
import type { Future, Steps } from "../future.ts";
import { afterWrite, type Ballot } from "../guard/ballot.ts";
import { nodeCountOf } from "../guard/guard-record.ts";
import type { ServerClock } from "../guard/server-clock.ts";
import type { ServerPort } from "../guard/server-port.ts";

/** A call of the counter's script that is under way. */
export interface Counting {
  /** The counter afterwards, or the guard's refusal. */
  readonly answer: Future<number | NodeReply>;
  /** What each draw adds: one number for each node. */
  readonly step: number;
}

/** The counter of one node. */
export class TokenCounter {
  readonly #port: ServerPort;
  readonly #clock: ServerClock;

  constructor(port: ServerPort, clock: ServerClock) {
    this.#port = port;
    this.#clock = clock;
  }

  /** Call before the gate's other questions, so that they show a loss from before the count. */
  countBehind({ server, terms, voters }: Ballot): Counting | undefined {
    let floor: number | undefined;
    let takenCount = 0;
    for (const voter of voters) {
      const draw = drawOf(voter.command);
      if (draw !== undefined) floor = Math.max(floor ?? 0, draw.floor);
      if (draw?.takesCount === true) takenCount += 1;
    }
    if (floor === undefined || terms === undefined) return undefined;
    const step = nodeCountOf(terms.membership);
    return { answer: this.#port.count({ server, terms, floor, by: takenCount * step }), step };
  }

  /** Call when the replies have come. It adds a count to each fenced grant, or replaces that grant. */
  *distribute({ voters }: Ballot, counting: Counting, clockReading: Future<void> | undefined): Steps<void> {
    let answer: number | NodeReply;
    try {
      answer = yield* counting.answer;
      if (clockReading !== undefined) yield* clockReading;
    } catch (failure) {
      answer = this.#port.replyTo(failure);
    }
    const clock = this.#latestClock();
    // The last draw gets the highest count.
    for (const voter of voters.toReversed()) {
      const draw = drawOf(voter.command);
      if (draw === undefined) continue;
      if (voter.reply?.kind === "granted")
        voter.reply =
          typeof answer === "number"
            ? { kind: "granted", counted: { count: answer, clock } }
            : afterWrite(answer);
      if (draw.takesCount && typeof answer === "number") answer -= counting.step;
    }
  }

  #latestClock(): Count["clock"] {
    const { latest } = this.#clock;
    if (typeof latest !== "object") return undefined;
    return { serverMs: latest.mostMs + latest.askedAtMs, clientMs: latest.wallMs + latest.askedAtMs };
  }
}
