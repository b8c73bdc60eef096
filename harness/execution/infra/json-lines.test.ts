import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { jsonLine, onJsonLine } from "./json-lines.ts";

test("emits each parsed line, but not an incomplete one", async () => {
  const stream = new PassThrough();
  const emitted: unknown[] = [];
  onJsonLine(stream, (message) => emitted.push(message));
  const isOver = new Promise((resolve) => stream.on("close", resolve));
  stream.end(`${jsonLine({ a: 1 })}${jsonLine("two")}{"hal`);
  await isOver;

  expect(emitted).toEqual([{ a: 1 }, "two"]);
});

test("a connection reset reaches only its owner and does not end the process", () => {
  const stream = new PassThrough();
  const heard: Error[] = [];
  stream.on("error", (error) => heard.push(error));
  onJsonLine(stream, () => undefined);
  const reset = new Error("read ECONNRESET");

  // An `error` event without a listener would throw from `emit`.
  expect(() => stream.emit("error", reset)).not.toThrow();
  expect(heard).toEqual([reset]);
});
