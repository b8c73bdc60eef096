import { describe, expect, test } from "vitest";
import { runResult } from "../verdict/run-result.fixture.ts";
import { PLAIN_PALETTE } from "../report/text.ts";
import { ProgressLines } from "./progress-lines.ts";

function recorded(isTerminal: boolean) {
  const written: string[] = [];
  const output = {
    write: (text: string) => written.push(text),
    isTerminal,
    columns: isTerminal ? 40 : undefined,
  };
  return { written, progress: new ProgressLines(output, PLAIN_PALETTE, true) };
}

const STARTED = { kind: "run-started", scenario: "S16", variant: "plain", repetition: 1 } as const;

describe("ProgressLines", () => {
  test("verbose piped output has one line for each run", () => {
    const { written, progress } = recorded(false);
    progress.show(STARTED);
    progress.show({ kind: "run-finished", result: runResult() });
    progress.finish();

    expect(written).toEqual([expect.stringMatching(/^ok +S16 plain #1 .*\n$/)]);
  });

  test("the live line stays below the finished runs and fits the terminal", () => {
    const { written, progress } = recorded(true);
    progress.start(2, "local");
    progress.show(STARTED);
    progress.show({ ...STARTED, variant: "a-very-long-name-of-a-variant" });

    expect(written.at(-1)).toMatch(/^\r\u001b\[2K0\/2 .*S16 plain #1/);
    expect(written.at(-1)?.length).toBeLessThanOrEqual("\r\u001b[2K".length + 39);

    progress.show({ kind: "run-finished", result: runResult() });
    expect(written.at(-2)).toMatch(/^\r\u001b\[2Kok {3}S16 plain #1.*\n$/);
    expect(written.at(-1)).toMatch(/1\/2 .*S16 a-very/);

    progress.finish();
    expect(written.at(-1)).toBe("\r\u001b[2K");
  });

  test("a retry gives its reason", () => {
    const { written, progress } = recorded(false);
    progress.show({ ...STARTED, kind: "run-staged-again", why: "W1 was granted by A, B only." });

    expect(written).toEqual(["     S16 plain #1 is repeated: W1 was granted by A, B only.\n"]);
  });

  test("user text cannot move the cursor", () => {
    const { written, progress } = recorded(false);
    progress.show({ kind: "run-finished", result: runResult({ variant: "bad \u001b[31m\r\nline" }) });

    expect(written.join("")).toMatch(/^[ -~]*\n$/);
  });
});
