import { execFileSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { Closers } from "../../../infra/async.ts";
import { reservePorts } from "../../../infra/port-reservation.ts";
import { openQuorumRelays } from "./quorum-relay.ts";

test("a follower reaches its leader while the lab's main thread is blocked", async () => {
  const closers = new Closers();
  onTestFinished(() => closers.closeAll());
  const reservation = await reservePorts(2, {});
  closers.add(() => reservation.release());
  const [port, leaderPort] = reservation.ports as [number, number];
  await openQuorumRelays([{ port, leaderPort }], closers);
  const members = `
    net.createServer((leader) => leader.write("ping")).listen(${leaderPort}, "127.0.0.1", () =>
      net.connect(${port}, "127.0.0.1").on("data", (data) => process.stdout.write(data, () => process.exit())));`;

  expect(execFileSync(process.execPath, ["--eval", members], { encoding: "utf8", timeout: 60_000 })).toBe(
    "ping",
  );
}, 90_000);
