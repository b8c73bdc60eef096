/** etcd's JSON gateway. Keys are base64, integers are strings, and false or zero fields are omitted. */
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";

export class EtcdError extends Error {
  readonly isNotFound: boolean;

  constructor(status: number | undefined, body: string) {
    super(`etcd answered ${body.trim()}`);
    this.isNotFound = status === 404;
  }
}

/** @throws EtcdError if etcd refuses the request. */
export async function post(url: string, body: object, limitMs: number): Promise<unknown> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method: "POST", signal: AbortSignal.timeout(limitMs) }, resolve)
      .on("error", reject)
      .end(JSON.stringify(body));
  });
  const reply = await text(response);
  if (response.statusCode !== 200) throw new EtcdError(response.statusCode, reply);
  return JSON.parse(reply);
}
