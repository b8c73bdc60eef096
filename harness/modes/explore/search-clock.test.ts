import { once } from "node:events";
import { expect, test } from "vitest";
import { InterruptedError } from "../../model/errors.ts";
import { SearchClock } from "./search-clock.ts";

async function endless(stop: AbortSignal): Promise<number> {
  if (!stop.aborted) await once(stop, "abort");
  throw new InterruptedError("The run was interrupted.");
}

test("the time limit ends the measuring, and Ctrl-C stays an interruption", async () => {
  const clock = new SearchClock(0.01, () => 0);

  expect(await clock.measure(new AbortController().signal, endless)).toBeUndefined();
  await expect(clock.measure(AbortSignal.abort(), endless)).rejects.toThrow(InterruptedError);
});
