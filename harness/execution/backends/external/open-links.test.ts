import { describe, expect, test } from "vitest";
import { InfrastructureError } from "../../../model/errors.ts";
import { LinkPorts } from "./open-links.ts";

const NONE_IN_USE = new Set<number>();
const portsFor = (count: number) => new LinkPorts({ firstPort: 100, lastPort: 99 + count }, "proxy.example");

describe("LinkPorts", () => {
  test("gives each run its own ports and skips those in use", async () => {
    const ports = portsFor(5);
    expect(await ports.take(2, new Set([101]))).toEqual([100, 102]);
    expect(await ports.take(2, NONE_IN_USE)).toEqual([101, 103]);
  });

  test("a run waits until another one has ended", async () => {
    const ports = portsFor(3);
    const first = await ports.take(2, NONE_IN_USE);
    const second = ports.take(2, NONE_IN_USE);
    const third = ports.take(1, NONE_IN_USE);
    expect(await third).toEqual([102]);
    await ports.giveBack(first);
    expect(await second).toEqual([100, 101]);
  });

  test("two labs on one machine never get the same port", async () => {
    const range = { firstPort: 19_301, lastPort: 19_304 };
    const [one, other] = [new LinkPorts(range, "127.0.0.1"), new LinkPorts(range, "localhost")];
    const first = await one.take(2, NONE_IN_USE);
    const second = await other.take(2, NONE_IN_USE);
    expect([first, second]).toEqual([
      [19_301, 19_302],
      [19_303, 19_304],
    ]);
    await one.giveBack(first);
    expect(await other.take(2, NONE_IN_USE)).toEqual(first);
    await other.giveBack([...first, ...second]);
  });

  test("refuses an impossible request at once, naming the option", async () => {
    await expect(portsFor(3).take(4, NONE_IN_USE)).rejects.toThrow(InfrastructureError);
    await expect(portsFor(3).take(3, new Set([100]))).rejects.toThrow("2 free ports between 100 and 102");
    await expect(portsFor(3).take(3, new Set([100]))).rejects.toThrow("--toxiproxy-listen");
  });
});
