import { expect, test } from "vitest";
import { engineMessage } from "./engine.ts";
import { textFromFrames } from "./run-container.ts";

test("engineMessage strips the Docker client's wrapping", () => {
  const refusal = new Error(
    "(HTTP code 500) server error - Bind for 127.0.0.1:21000 failed: port is taken. ",
  );

  expect(engineMessage(refusal)).toBe("Bind for 127.0.0.1:21000 failed: port is taken");
  expect(engineMessage("connect ENOENT /docker.sock")).toBe("connect ENOENT /docker.sock");
});

test("textFromFrames joins both streams and drops an incomplete frame header", () => {
  const frame = (stream: number, text: string): Buffer =>
    Buffer.concat([Buffer.of(stream, 0, 0, 0, 0, 0, 0, text.length), Buffer.from(text)]);

  expect(textFromFrames(Buffer.concat([frame(1, "one\n"), frame(2, "two\n"), Buffer.of(1, 0)]))).toBe(
    "one\ntwo\n",
  );
});
