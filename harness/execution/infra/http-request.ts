/** One HTTP request. `fetch` would do, but its first call costs half a CPU-second, because it compiles its parser. */
import { Agent, type IncomingMessage, request } from "node:http";
import { text as textOf } from "node:stream/consumers";

export interface HttpRequest {
  readonly method: string;
  readonly json?: unknown;
  /** It also ends the reading of the body, where a hanging server can stop too. */
  readonly signal: AbortSignal;
}

export interface HttpAnswer {
  readonly status: number;
  readonly text: string;
}

/** Closes an idle connection before the server does, so that no request is sent on one that is closing. */
const AGENT = new Agent({ keepAlive: true, timeout: 4000 });

/** The redirects that keep the method and the body. An ingress uses them to lead from HTTP to HTTPS. */
const REDIRECTS = [307, 308];
const REDIRECTS_MAX = 5;

export async function httpRequest(
  url: URL,
  asked: HttpRequest,
  redirectsLeft = REDIRECTS_MAX,
): Promise<HttpAnswer> {
  const response = await send(url, asked);
  const { statusCode: status = 0, headers } = response;
  const text = await textOf(response);
  if (!REDIRECTS.includes(status) || headers.location === undefined || redirectsLeft === 0)
    return { status, text };
  return await httpRequest(new URL(headers.location, url), asked, redirectsLeft - 1);
}

async function send(url: URL, { method, json, signal }: HttpRequest): Promise<IncomingMessage> {
  const agent = url.protocol === "https:" ? (await import("node:https")).globalAgent : AGENT;
  const headers = json === undefined ? {} : { "Content-Type": "application/json" };
  return await new Promise((resolve, reject) => {
    request(url, { method, headers, agent, signal }, resolve)
      .on("error", reject)
      .end(json === undefined ? undefined : JSON.stringify(json));
  });
}
