import { describe, expect, test } from "vitest";
import type { WireCommand } from "./wire.ts";
import type { Recipient } from "./quick-command.ts";
import { writeEncoded } from "./writer.ts";

const TAKE: WireCommand = { name: "SET", args: ["orders", "v1", "PX", "1000", "NX"] };
const SWAP = { name: "SET", args: ["orders", "v1", "PX", "1000", "IFEQ", "v0"], orElse: TAKE } as const;
const syntaxError = Object.assign(new Error("ERR syntax error"), { name: "ReplyError" });
const broken = new Error("the connection was closed");

/** The reply to the swap, given the server's answers to its two commands. */
function replyTo(...answers: readonly unknown[]): readonly unknown[] {
  const heard: unknown[] = [];
  const recipients: Recipient[] = [];
  const write = (_command: WireCommand, recipient: Recipient) => recipients.push(recipient);
  writeEncoded({ write }, SWAP, { onAnswer: (one) => heard.push(one), onFailure: (one) => heard.push(one) });
  for (const [index, answer] of answers.entries()) {
    if (answer instanceof Error) recipients[index]?.onFailure(answer);
    else recipients[index]?.onAnswer(answer);
  }
  return heard;
}

describe("writing an encoded command", () => {
  test("writes a single command unchanged", () => {
    const written: WireCommand[] = [];
    const recipient = { onAnswer: () => undefined, onFailure: () => undefined };
    writeEncoded({ write: (command) => written.push(command) }, TAKE, recipient);
    expect(written).toEqual([TAKE]);
  });

  test.each([
    ["the value was swapped", ["OK", null], "OK"],
    ["the value was gone, and the resource was free", [null, "OK"], "OK"],
    ["another client holds the resource", [null, null], null],
    ["the server cannot compare, and the old value is still there", [syntaxError, null], null],
    ["the value was swapped, and the server refused the other command", ["OK", syntaxError], "OK"],
    ["the connection broke before the second reply, so that command may still run", ["OK", broken], broken],
  ])("a hand-off of two commands has one reply: %s", (_what, answers, answer) => {
    expect(replyTo(...answers)).toEqual([answer]);
  });
});
