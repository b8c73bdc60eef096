import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { httpRequest } from "./http-request.ts";
import { reservePorts } from "./port-reservation.ts";

const NEVER = new AbortController().signal;

async function serve(listener: RequestListener): Promise<URL> {
  const { ports, release } = await reservePorts(1);
  const server = createServer(listener).listen(ports[0], "127.0.0.1");
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await release();
  });
  await once(server, "listening");
  return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
}

test("a redirect keeps the method and the body", async () => {
  const url = await serve((request, response) => {
    if (request.url === "/") response.writeHead(308, { location: "/moved" }).end();
    else void text(request).then((body) => response.writeHead(201).end(`${request.method} ${body}`));
  });

  const answer = await httpRequest(url, { method: "PATCH", json: { name: "é" }, signal: NEVER });

  expect(answer).toEqual({ status: 201, text: 'PATCH {"name":"é"}' });
});

test("a loop of redirects ends with the last answer", async () => {
  const url = await serve((_request, response) => response.writeHead(307, { location: "/" }).end());

  expect(await httpRequest(url, { method: "GET", signal: NEVER })).toMatchObject({ status: 307 });
});

test("the signal ends a body that never ends", async () => {
  const url = await serve((_request, response) => response.write("part"));

  await expect(httpRequest(url, { method: "GET", signal: AbortSignal.timeout(100) })).rejects.toThrow(
    "abort",
  );
});
