/** Node list conflicts under the client-side fallback, where no script checks the guard. */
import { expect, test } from "vitest";
import { createNodes } from "../../src/index.ts";
import { LONG_MS, openClient, startServers, urlsOf, WAIT } from "./deployment.fixture.ts";

const TTL_MS = 1000;
const GUARD = { maxTtlMs: TTL_MS };

test("a client without scripts gets no lock beside a holder with another node list", {
  tags: "extended",
}, async () => {
  const urls = urlsOf(await startServers(3));
  await openClient(urls.slice(0, 1), { firstUse: "trust" }).acquire("orders", LONG_MS);
  const rival = openClient(createNodes(urls, { scripts: "never" }), GUARD);
  await expect(rival.acquire("orders", TTL_MS, WAIT)).rejects.toMatchObject({ code: "misuse" });

  // The old lock is still valid after the guards have changed.
  await openClient(urls, GUARD).reconfigure();
  await expect(rival.acquire("orders", TTL_MS, { waitMs: 2 * TTL_MS })).rejects.toMatchObject({
    code: "unavailable",
  });
});

test("it recovers after reconfigure()", async () => {
  const urls = urlsOf(await startServers(3));
  await openClient(urls.slice(0, 1), { ...GUARD, firstUse: "trust" }).ready();
  const client = openClient(createNodes(urls, { scripts: "never" }), GUARD);
  await expect(client.ready()).rejects.toMatchObject({ code: "misuse" });
  await openClient(urls, GUARD).reconfigure();
  await expect(client.ready()).resolves.toBeUndefined();
});
