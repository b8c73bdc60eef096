/** The `redlock` package, version 5, shares three servers with the coordinator. It is installed with the benchmark's peers. */
import { createRequire } from "node:module";
import { join } from "node:path";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { installPeers } from "../../bench/coordinator/peers/install-peers.ts";
import type * as dropIn from "../../src/drop-in.ts";
import { LONG_MS, openClient, startServers, urlsOf } from "./deployment.fixture.ts";

test.each([{}, { label: "web-1: job 42" }])(
  "each excludes the other, also across a transfer (%j)",
  async (options) => {
    const peers = await installPeers(new AbortController().signal);
    const { default: Redlock5 } = createRequire(join(peers, "peers.js"))("redlock-5") as typeof dropIn;
    const urls = urlsOf(await startServers(3));
    const clients = urls.map((url) => new Redis(url));
    onTestFinished(() => clients.forEach((client) => client.disconnect()));
    const old = new Redlock5(clients, { retryCount: 0 });
    const current = openClient(urls, { firstUse: "trust" });

    const oldLock = await old.acquire(["invoices"], LONG_MS);
    const refusal = { code: "contended", holderLabel: undefined };
    await expect(current.acquire("invoices", LONG_MS, options)).rejects.toMatchObject(refusal);
    await oldLock.extend(LONG_MS);

    const expectExcluded = () => expect(old.acquire(["orders"], LONG_MS)).rejects.toThrow("quorum");
    const lock = await current.acquire("orders", LONG_MS, options);
    await expectExcluded();
    const text = lock.transfer();
    await expectExcluded();
    const resumed = await current.resume(text, LONG_MS, options);
    await expectExcluded();
    await resumed.release();
    await old.acquire(["orders"], LONG_MS, { retryCount: 10 });
  },
);
