import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { describe, expect, test } from "vitest";
import { processStartTime } from "../../../harness/execution/infra/supervisor/supervised.ts";
import { InfrastructureError } from "../../../harness/model/errors.ts";
import { needsLinux } from "../../platform.ts";
import { shim, useRig, within } from "./lab-rig.fixture.ts";

const rig = useRig();

describe("a redis-server that cannot start", () => {
  const message = async (start: Promise<unknown>) => {
    const error = await start.then(
      () => undefined,
      (reason: unknown) => reason,
    );
    expect(error).toBeInstanceOf(InfrastructureError);
    const text = (error as Error).message;
    expect(text).toMatch(/^[^\n]+\.$/);
    return text;
  };

  test("reports a port in use", async () => {
    const node = await rig.node();
    const server = createServer().listen(node.port, "127.0.0.1");
    rig.onClose(() => server.close());
    await once(server, "listening");
    expect(await message(node.start())).toMatch(
      `did not start on port ${node.port}: Failed listening on port`,
    );
    expect(node.isRunning).toBe(false);
  });

  test("is not confused with another Redis on its port", async () => {
    const first = await rig.startedNode();
    const second = await rig.node({ port: first.port });
    expect(await message(second.start())).toMatch("Failed listening on port");
  });

  test("names a missing program", async () => {
    const node = await rig.node({ program: "/no/such/redis-server" });
    expect(await message(node.start())).toMatch(/\/no\/such\/redis-server\) did not start .*ENOENT/);
  });

  test("reports the exit status of a program that is not Redis", async () => {
    const node = await rig.node({ program: "false" });
    expect(await message(node.start())).toMatch("it ended with exit code 1");
  });

  test("reports a missing control file of the clock shim", needsLinux("the clock shim"), async () => {
    const node = await rig.node({ shimPath: await shim() });
    await writeFile(node.clockControl!.path, "");
    expect(await message(node.start())).toMatch("did not start");
  });
});

describe("a redis-server that runs", () => {
  test("is found by its label, in a process group of its own", needsLinux("/proc"), async () => {
    const node = await rig.startedNode({ runLabel: "label-7" });
    const environment = await readFile(`/proc/${String(node.pid)}/environ`, "latin1");
    expect(environment.split("\0")).toContain("REDLOCK_LAB_RUN=label-7");
    const stat = await readFile(`/proc/${String(node.pid)}/stat`, "utf8");
    expect(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[2]).toBe(String(node.pid));
  });

  test("is killed and comes back on its port", async () => {
    const node = await rig.startedNode();
    const firstPid = node.pid!;
    await node.kill();
    expect(processStartTime(firstPid)).toBeUndefined();
    expect(node.isRunning).toBe(false);
    await node.start();
    expect(node.pid).not.toBe(firstPid);
  });

  test("runs commands sent during a stall when it resumes", async () => {
    const node = await rig.startedNode();
    const redis = await rig.client(node.port);
    node.stall();
    const set = redis.set("k", "v", "PX", 5_000, "NX");
    expect(await within(150, set)).toBe("silence");
    node.resume();
    expect(await set).toBe("OK");
  });

  test("can be stopped twice while it is stalled", async () => {
    const node = await rig.startedNode();
    node.stall();
    const pid = node.pid!;
    await node.stop();
    await node.stop();
    await node.kill();
    expect(processStartTime(pid)).toBeUndefined();
  });

  test("is noticed when it exits by itself", async () => {
    const node = await rig.startedNode();
    process.kill(node.pid!, "SIGTERM");
    await expect.poll(() => node.isRunning).toBe(false);
  });

  test("five start together", async () => {
    const nodes = await Promise.all(Array.from({ length: 5 }, () => rig.node()));
    const starting = Promise.all(nodes.map((node) => node.start()));
    // No start waits for another.
    expect(nodes.map(({ pid }) => pid)).not.toContain(undefined);
    await starting;
    for (const { port } of nodes) expect(await (await rig.client(port)).ping()).toBe("PONG");
  });
});
