import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { ReconnectPauses } from "./connection-policy.ts";

const LONGEST_MS = 100;

describe("reconnection delays", () => {
  test("grow up to the maximum while the node does not answer", () => {
    const pauses = new ReconnectPauses();

    expect([1, 2, 3, 4, 5].map((nowMs) => pauses.nextMs(nowMs))).toEqual([20, 40, 80, 100, 100]);
  });

  test("of an idle client get a jittered addition, up to 2 s in all", () => {
    const addedMs = (fraction: number): number[] => {
      const pauses = new ReconnectPauses();
      return Array.from({ length: 8 }, () => pauses.nextIdleMs(fraction));
    };

    expect(addedMs(0)).toEqual([25, 50, 100, 200, 400, 800, 950, 950]);
    expect(Math.max(...addedMs(1)) + LONGEST_MS).toBe(2000);
  });

  test.each([
    ["stay short if each connection to a master works for a while", true, 500, [50, 50, 50]],
    ["grow if a master closes right after the handshake", true, 1, [50, 100, 200]],
    ["grow if a proxy keeps the connection, but no master answers", false, 500, [50, 100, 200]],
  ])("of an idle client %s", (_what, reachesMaster, lastsMs, expected) => {
    const pauses = new ReconnectPauses();
    const addedMs = [0, 1000, 2000].map((nowMs) => {
      pauses.noteConnected(nowMs);
      if (reachesMaster) pauses.noteMaster(nowMs);
      pauses.nextMs(nowMs + lastsMs);
      return pauses.nextIdleMs(1);
    });

    expect(addedMs).toEqual(expected);
  });

  test("reset after a connection that lasted as long as the maximum pause", () => {
    const pauses = new ReconnectPauses();
    for (const nowMs of [0, 20, 60, 140]) pauses.nextMs(nowMs);
    pauses.noteConnected(240);

    expect(pauses.nextMs(240 + LONGEST_MS)).toBe(20);
  });

  test("keep growing if a proxy accepts and closes at once because its server is down", () => {
    const pauses = new ReconnectPauses();
    pauses.noteConnected(0);
    let nowMs = 1000;
    const delays: number[] = [];
    for (let count = 0; count < 5; count++) {
      const pauseMs = pauses.nextMs(nowMs);
      delays.push(pauseMs);
      nowMs += pauseMs;
      pauses.noteConnected(nowMs);
      nowMs += 1;
    }

    expect(delays).toEqual([20, 40, 80, 100, 100]);
  });

  test.prop([fc.array(fc.record({ lastsMs: fc.option(fc.nat(LONGEST_MS - 1)) }), { minLength: 20 })])(
    "limit a flapping node to ten connection attempts a second in the long run",
    (connections) => {
      const pauses = new ReconnectPauses();
      let nowMs = 0;
      const delays = connections.map(({ lastsMs }) => {
        if (lastsMs !== null) pauses.noteConnected(nowMs);
        nowMs += lastsMs ?? 0;
        return pauses.nextMs(nowMs);
      });

      expect(new Set(delays.slice(3))).toEqual(new Set([LONGEST_MS]));
    },
  );
});
