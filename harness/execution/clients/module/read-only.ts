/**
 * Lets a lock read a setting from the user's own server. The exported variable names a relay, which passes on only the
 * commands that change nothing. The relay stays for the whole run, because a lock may write there only after a fault.
 */
import { createServer as createHttpServer } from "node:http";
import { createConnection, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { UsageError } from "../../../model/errors.ts";
import { LOCALHOST } from "../../../model/network.ts";
import { allEnded, Closers } from "../../infra/async.ts";
import { respCommand } from "../../infra/resp/resp-reader.ts";
import { addressOfNode, tlsIdentity } from "../../infra/resp/server-address.ts";
import { sendToLab, type WorkerInit } from "../worker-protocol.ts";
import { skipTlsTo } from "./plain-tls.ts";
import { changesNothing, commandReader, type Words } from "./sent-commands.ts";
import { listen } from "./stand-ins.ts";
import { commandsOf } from "./upstash.ts";

const REDIS_PORT = 6379;
const REMEDY =
  "Lock on the urls that the lab passes. If the lock needs your server for other data, read that address from another variable.";

interface Gate {
  /** Ends the run if the command could write. */
  readonly admits: (words: Words) => boolean;
  readonly isInProcess: boolean;
}

/** Points the variable at a relay, which ends with this process. @throws UsageError */
export async function allowOnlyReads(
  variable: string,
  { strategy, adapterCommand }: WorkerInit,
): Promise<void> {
  const isInProcess = adapterCommand === undefined;
  const situation = `${isInProcess ? strategy : "The adapter"} could not start when the lab replaced your ${variable} with an empty server.`;
  const admits = (words: Words): boolean => {
    if (changesNothing(words)) return true;
    const name = words[0]?.toUpperCase() ?? "an unknown command";
    const sentence = `${situation} The lab therefore passed on its reads, and nothing else, to your server. Your lock then sent ${name}, which could change your data, so the lab blocked that command. ${REMEDY}`;
    sendToLab({ kind: "fault", because: "misuse", sentence });
    return false;
  };
  const value = process.env[variable] ?? "";
  const urls = variable === "REDIS_URLS" ? value.split(",") : [value];
  if (!urls.every((url) => /^\s*(redis|http)s?:\/\//.test(url) && URL.canParse(url)))
    throw new UsageError(
      `${situation} The lab cannot let it read from your server, because your value does not have the form redis://host:port. ${REMEDY}`,
    );
  const open = variable.startsWith("REDIS_") ? redisRelay : upstashRelay;
  process.env[variable] = (await allEnded(urls.map((url) => open(url, { admits, isInProcess })))).join();
}

/** The URL keeps its login and its database. The relay connects with the module's own TLS options. */
async function redisRelay(url: string, { admits, isInProcess }: Gate): Promise<string> {
  const { host, port } = addressOfNode({ url });
  const target = { host, port: port || REDIS_PORT };
  const relayed = new URL(url);
  let tlsOptions: object | undefined = relayed.protocol === "rediss:" ? {} : undefined;
  const server = createServer((client) => {
    const upstream =
      tlsOptions === undefined
        ? createConnection(target)
        : connectTls({ ...tlsIdentity(host), ...tlsOptions, ...target });
    // Each command is encoded again, so the server gets nothing that the relay has not understood.
    const read = commandReader((words) => {
      if (!client.destroyed && admits(words)) upstream.write(respCommand(words));
      else client.destroy();
    });
    upstream
      .setNoDelay()
      .on("error", () => client.destroy())
      .pipe(client);
    client
      .setNoDelay()
      .on("data", read)
      .on("error", () => undefined)
      .on("close", () => upstream.destroy());
  });
  relayed.host = `${LOCALHOST}:${await listen(server, new Closers())}`;
  if (isInProcess) skipTlsTo([relayed.href], (options) => (tlsOptions = options));
  else relayed.protocol = "redis:";
  return relayed.href;
}

async function upstashRelay(base: string, { admits }: Gate): Promise<string> {
  const server = createHttpServer((request, response) => {
    const { url = "" } = request;
    const headers = ["authorization", "upstash-encoding"].flatMap((name) =>
      (request.headersDistinct[name] ?? []).map((value): [string, string] => [name, value]),
    );
    text(request)
      .then(async (body) => {
        if (!(commandsOf(url, body) ?? [[]]).every(admits)) return response.destroy();
        const answer = await fetch(base.replace(/\/$/, "") + url, {
          headers,
          ...(body !== "" && { method: "POST", body }),
        });
        return response
          .writeHead(answer.status, { "content-type": "application/json" })
          .end(await answer.text());
      })
      .catch(() => response.destroy());
  });
  return `http://${LOCALHOST}:${await listen(server, new Closers())}`;
}
