/** Effect constructors. Effects with a result are typed generators, so that `yield* now()` needs no cast. */
import type { SentCommand } from "../ports/command.ts";
import type {
  DetachedResult,
  Effect,
  Grace,
  Mailbox,
  Procedure,
  ReplyRecord,
  Resumption,
  SendAll,
  TokenSource,
  Waiter,
} from "../ports/effect.ts";
import type { Round } from "./round.ts";

const NOW: Effect = { kind: "now" };
const GENERATE_VALUE: Effect = { kind: "draw-value" };
const RANDOM_FRACTION: Effect = { kind: "draw-fraction" };

/** The monotonic time in milliseconds. */
export function* now(): Procedure<number> {
  const resumption = yield NOW;
  if (resumption.kind !== "time") throw mismatch(NOW, resumption);
  return resumption.nowMs;
}

/** A fresh owner value. */
export function* generateValue(): Procedure<string> {
  const resumption = yield GENERATE_VALUE;
  if (resumption.kind !== "value") throw mismatch(GENERATE_VALUE, resumption);
  return resumption.value;
}

/** Uniform in [0, 1). */
export function* randomFraction(): Procedure<number> {
  const resumption = yield RANDOM_FRACTION;
  if (resumption.kind !== "fraction") throw mismatch(RANDOM_FRACTION, resumption);
  return resumption.fraction;
}

/** Sends one command; its reply goes to `record`, whenever it comes. */
export function send(
  record: ReplyRecord,
  nodeIndex: number,
  { command, untilMs }: { readonly command: SentCommand; readonly untilMs: number },
): Effect {
  return { kind: "send", nodeIndex, command, untilMs, record };
}

/** One of the sends that a `send-all` stands for. */
export function sendOf(effect: SendAll, nodeIndex: number): Extract<Effect, { kind: "send" }> {
  const { untilMsOf, record } = effect;
  return {
    kind: "send",
    nodeIndex,
    command: commandOf(effect, nodeIndex),
    untilMs: untilMsOf(nodeIndex),
    record,
  };
}

/** The command of a `send-all` for one node. */
export function commandOf({ command, unproven }: SendAll, nodeIndex: number): SentCommand {
  return unproven?.includes(nodeIndex) === true ? Object.assign({}, command, { isUnproven: true }) : command;
}

/** Waits until the mailbox is notified, or until `untilMs`. */
export function* receive(record: Mailbox, untilMs: number, grace?: Grace): Procedure<"reply" | "deadline"> {
  const effect: Effect = { kind: "receive", record, untilMs, grace };
  const resumption = yield effect;
  if (resumption.kind !== "reply" && resumption.kind !== "deadline") throw mismatch(effect, resumption);
  return resumption.kind;
}

/** Wakes the procedure that waits on a notified mailbox. */
export function notify(mailbox: Mailbox): Effect {
  return { kind: "notify", mailbox };
}

/** Waits until `untilMs`. */
export function sleepUntil(untilMs: number): Effect {
  return { kind: "sleep", untilMs };
}

export type IssuedToken =
  | { readonly kind: "drawn"; readonly token: bigint }
  /** With `round`, the nodes were the source, and these were their votes. */
  | { readonly kind: "failed"; readonly cause: unknown; readonly round?: Round };

/** Requests a fencing token. No answer by `untilMs` is a failure. */
export function* issueToken(source: TokenSource, resource: string, untilMs: number): Procedure<IssuedToken> {
  const effect: Effect = { kind: "draw-token", source, resource, untilMs };
  const resumption = yield effect;
  switch (resumption.kind) {
    case "token":
      return { kind: "drawn", token: resumption.token };
    case "token-failed":
      return { kind: "failed", cause: resumption.cause };
    case "deadline":
      return { kind: "failed", cause: "the token source did not answer before the lock's deadline" };
    default:
      throw mismatch(effect, resumption);
  }
}

/** Starts a background procedure. */
export function detach(procedure: Procedure<DetachedResult>): Effect {
  return { kind: "detach", procedure };
}

function mismatch(effect: Effect, resumption: Resumption): Error {
  return new Error(`driver fault: the effect "${effect.kind}" was resumed with "${resumption.kind}"`);
}

/** A mailbox with one flag. `post`, followed by the `notify` effect, wakes its waiter. */
export class Notifier implements Mailbox {
  waiter: Waiter | undefined;
  isNotified = false;

  post(): void {
    this.isNotified = true;
  }
}
