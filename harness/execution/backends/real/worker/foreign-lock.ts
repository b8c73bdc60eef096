/** Leads a user's module or adapter to the lab's servers, and prepares it in a real worker. */
import { StoppedCodeError, UsageError } from "../../../../model/errors.ts";
import { adapterClientOf } from "../../../../model/locks/libraries.ts";
import {
  labVariables,
  redirectedVariables,
  redisUrlsOf,
  replacedText,
  setVariables,
} from "../../../clients/lab-variables.ts";
import type { ReadKeys } from "../../../clients/module/key-layout.ts";
import { prepareWatched } from "../../../clients/module/other-store.ts";
import { prepareModule } from "../../../clients/module/prepare-module.ts";
import { LAB_URL, UpstashFetch } from "../../../clients/module/upstash.ts";
import type { PreparedLock } from "../../../clients/worker-lock.ts";
import { permittedServers, type WorkerInit } from "../../../clients/worker-protocol.ts";
import { addressOfNode, loginCommand, openSocket } from "../../../infra/resp/server-address.ts";
import { ElectorThreads } from "./elector-threads.ts";

export async function prepareForeignLock(
  init: WorkerInit,
  readKeys: ReadKeys | undefined,
): Promise<PreparedLock> {
  const { nodes, dataUrl = "" } = init;
  const redirected = redirectedVariables(process.env, { dataUrl, permitted: permittedServers(init) });
  const hint = replacedText(process.env, redirected);
  try {
    if (adapterClientOf(init.strategy) !== undefined) {
      const { prepareAdapter } = await import("../../../clients/subprocess/adapter-lock.ts");
      return await prepareAdapter(init, readKeys);
    }
    const urls = nodes.map(({ url }) => url);
    setVariables({ ...redirected, ...labVariables({ urls, dataUrl, upstashUrl: LAB_URL }) });
    answerUpstash(init);
    const threads = new ElectorThreads(init);
    const host = {
      readKeys,
      spawnElector: threads.spawn.bind(threads),
      prepareElector: () => threads.prepare(),
    };
    return await prepareWatched(init, () => prepareModule(init, undefined, host));
  } catch (cause) {
    const mayLackData = cause instanceof UsageError && !(cause instanceof StoppedCodeError);
    if (mayLackData && hint !== undefined) cause.message += `\n${hint}`;
    throw cause;
  }
}

/** From now on, `fetch` in this thread sends the requests of Upstash's client to the first node. */
export function answerUpstash({ nodes, dataUrl = "" }: WorkerInit): void {
  const [url] = redisUrlsOf({ urls: nodes.map((node) => node.url), dataUrl });
  const address = addressOfNode({ ...nodes[0], url });
  const upstash = new UpstashFetch({
    connect: () => openSocket(address).setNoDelay(),
    login: loginCommand(address),
    refuse: (reason) => {
      throw new UsageError(`The lab cannot run this lock: ${reason}.`);
    },
  });
  const { fetch } = globalThis;
  const answer = (...given: Parameters<typeof fetch>): unknown => upstash.answer(...given) ?? fetch(...given);
  Reflect.set(globalThis, "fetch", answer);
}
