/** Lets a lock module with TLS options talk to a stand-in, which has no certificate that those options would trust. */
import { syncBuiltinESMExports } from "node:module";
import { createConnection } from "node:net";
import tls from "node:tls";

/**
 * From now on, `tls.connect` in this process opens a plain connection to each of these URLs, and TLS to all others.
 * @param onSkipped receives the options of each such connection.
 */
export function skipTlsTo(urls: readonly string[], onSkipped?: (options: object) => void): void {
  const addresses = new Set(urls.map((url) => new URL(url).host));
  const { connect } = tls;
  Reflect.set(tls, "connect", (...given: unknown[]): unknown => {
    const [first, second] = given;
    const options = given.find((one) => typeof one === "object" && one !== null) ?? {};
    const port = Number(typeof first === "object" ? Reflect.get(options, "port") : first);
    const host = String(typeof second === "string" ? second : Reflect.get(options, "host"));
    if (!addresses.has(`${host}:${port}`)) {
      const secure: unknown = Reflect.apply(connect, tls, given);
      return secure;
    }
    onSkipped?.(options);
    const socket = Object.assign(createConnection({ host, port }), { authorized: true, encrypted: true });
    const listener = given.at(-1);
    if (typeof listener === "function")
      socket.once("secureConnect", () => void Reflect.apply(listener, socket, []));
    return socket.once("connect", () => socket.emit("secureConnect"));
  });
  syncBuiltinESMExports();
}
