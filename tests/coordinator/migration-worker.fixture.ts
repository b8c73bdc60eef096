/** A process of a service that migrates. It takes one lock after another until it gets a message, and reports each hold. */
import { createRequire } from "node:module";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import DropIn from "../../src/drop-in.ts";
import { Redlock } from "../../src/index.ts";

export interface WorkerSettings {
  readonly library: "redlock 5" | "drop-in" | "main";
  readonly urls: readonly string[];
  readonly maxTtlMs: number;
  /** A file beside the installed peers. */
  readonly peers: string;
}

export interface Hold {
  readonly resource: string;
  readonly fromMs: number;
  readonly toMs: number;
}

type Using = (resource: string, work: () => Promise<void>) => Promise<void>;

const TTL_MS = 1000;
const { library, urls, maxTtlMs, peers } = JSON.parse(process.argv[2]!) as WorkerSettings;
/** All processes of a machine share this clock. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6;

async function start(): Promise<Using> {
  if (library === "main") {
    const redlock = new Redlock(urls, { restartGuard: { maxTtlMs } });
    redlock.observe(() => undefined);
    await redlock.ready();
    return (resource, work) => redlock.using(resource, TTL_MS, work);
  }
  const isOld = library === "redlock 5";
  const Client = isOld ? (createRequire(peers)("redlock-5") as { default: typeof DropIn }).default : DropIn;
  const clients = urls.map((url) => new Redis(url));
  const redlock = new Client(clients, { retryCount: 0, restartGuard: { maxTtlMs } });
  redlock.on("error", () => undefined);
  await redlock.using(["start-up"], TTL_MS, { retryCount: 400 }, () => Promise.resolve());
  return (resource, work) => redlock.using([resource], TTL_MS, work);
}

const underLock = await start();
const stop = new AbortController();
process.once("message", () => stop.abort());
process.once("disconnect", () => process.exit());

async function serve(resource: string): Promise<void> {
  while (!stop.signal.aborted) {
    await underLock(resource, async () => {
      const fromMs = nowMs();
      await delay(5);
      process.send?.({ resource, fromMs, toMs: nowMs() } satisfies Hold);
    }).catch(() => undefined);
    await delay(10 * Math.random());
  }
}

await Promise.all(["account:1", "account:2"].map(serve));
process.disconnect();
