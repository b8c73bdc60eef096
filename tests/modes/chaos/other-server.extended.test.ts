/** A service that prints no lines, and never locks on the lab's servers. */
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { listen } from "../../../harness/execution/clients/module/stand-ins.ts";
import { Closers } from "../../../harness/execution/infra/async.ts";
import { redlockLab } from "../../cli/redlock-lab.fixture.ts";
import { useLockFolder } from "../../execution/whole-stack/locks.fixture.ts";
import { startRedisServers } from "../../servers/redis-servers.fixture.ts";

const { folder: cwd } = useLockFolder();

test("chaos names the service's other Redis when it sees it and at the end, but not the lab's own", async () => {
  const servers = await startRedisServers(1);
  onTestFinished(() => servers.close());
  const { host, port } = new URL(servers.urls[0]!);
  const to = "/dev/tcp/127.0.0.1";
  const service = `exec 3<>${to}/${port} 4<>${to}/$CHAOS_REDIS_PORT 5<>${to}/\${CHAOS_DATA_URL##*:}; exec sleep 600`;
  const options = "chaos --nodes 1 --instances 2 --verify true --timeout 5s -- bash -c".split(" ");
  const { exitCode, out, err } = await redlockLab([...options, service], { cwd });
  const text = (out + err).replaceAll(/\s+/g, " ");
  const named = `service is connected to another Redis server, at ${host}.`;

  expect(exitCode, text).toBe(2);
  expect(text).toContain(`Warning: The ${named}`);
  expect(text).toContain(`No lock appeared on the nodes, but the ${named}`);
  expect(text).not.toContain("needs requests");
});

test("chaos names the peer of a service that is still starting, and sends it nothing", async () => {
  const closers = new Closers();
  onTestFinished(() => closers.closeAll());
  const received: unknown[] = [];
  const ledger = createServer((socket) => socket.on("data", (bytes) => received.push(bytes)));
  const port = await listen(ledger, closers);
  const options = "chaos --nodes 1 --instances 2 --verify true -- bash -c".split(" ");
  const { out, err } = await redlockLab([...options, `exec 3<>/dev/tcp/127.0.0.1/${port}; sleep 4; exit 1`], {
    cwd,
  });

  expect(out + err).toContain(`connected to 127.0.0.1:${port}`);
  expect(received).toEqual([]);
});
