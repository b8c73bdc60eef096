/** Shows each Redis command that this process sends, before its last byte leaves. A server runs only whole commands. */
import { Socket } from "node:net";
import { actOf, isScript } from "../../../evidence/commands/command-table.ts";
import { isRedisOverHttp } from "./connecting.ts";
import { commandReader, type Words } from "./sent-commands.ts";
import { peerOf } from "./socket-watch.ts";
import { commandsOf } from "./upstash.ts";

type Read = (bytes: Buffer) => void;
type OnCommand = (words: Words) => void;

/** Gets the commands that end in `bytes`. @returns the bytes to send. */
type Filter = (commands: readonly Words[], peer: string, bytes: Buffer) => Buffer;

interface Chunk {
  readonly chunk: Buffer | string;
  readonly encoding: BufferEncoding;
}

/**
 * Lasts as long as the process. Streams pass the data of `write`, `end` and `pipe` to the two methods that this
 * replaces. On a TLS socket, that data is not yet encrypted.
 * @param ignored the addresses whose connections are not read.
 */
export function interceptCommands(ignored: readonly string[], filter: Filter): void {
  const filters = new WeakMap<Socket, ((bytes: Buffer) => Buffer) | undefined>();
  // oxlint-disable-next-line typescript/unbound-method -- It gets its receiver below.
  const { _writev: writeMany } = Socket.prototype;
  const send = (socket: Socket, chunks: Chunk[], callback: (error?: Error | null) => void): void => {
    if (socket.connecting) {
      const onClose = (): void => callback(new Error("Socket closed before the connection was established"));
      socket
        .once("close", onClose)
        .once("connect", () => send(socket.off("close", onClose), chunks, callback));
      return;
    }
    if (!filters.has(socket) && leadsToServer(socket)) {
      const peer = peerOf(socket) ?? "a Unix socket";
      filters.set(socket, ignored.includes(peer) ? undefined : connectionFilter(peer, filter));
      socket.once("close", () => filters.delete(socket));
    }
    const chunk = filters.get(socket)?.(Buffer.concat(chunks.map(bytesOf)));
    writeMany?.call(socket, chunk === undefined ? chunks : [{ chunk, encoding: "latin1" }], callback);
  };
  Socket.prototype._write = function (chunk: Chunk["chunk"], encoding, callback): void {
    send(this, [{ chunk, encoding }], callback);
  };
  Socket.prototype._writev = function (chunks, callback): void {
    send(this, chunks, callback);
  };
}

const bytesOf = ({ chunk, encoding }: Chunk): Buffer =>
  typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk;

function connectionFilter(peer: string, filter: Filter): (bytes: Buffer) => Buffer {
  const commands: Words[] = [];
  const read = connectionReader((words) => commands.push(words));
  return (bytes) => {
    read(bytes);
    return filter(commands.splice(0), peer, bytes);
  };
}

function leadsToServer(socket: Socket): boolean {
  const isOutput = socket === process.stdout || socket === process.stderr;
  const isAccepted = Boolean(Reflect.get(socket, "server"));
  // A TCP connection that was reset has no peer, and would look like a Unix socket.
  const isBroken = socket.pending || (socket.localPort !== undefined && socket.remotePort === undefined);
  return !isOutput && !isAccepted && !isBroken;
}

/** The longest first line that can start a Redis connection. */
const LINE_BYTES_MAX = 65_536;
const REQUEST_LINE = /^[A-Z]+ (\S+) HTTP\/1\.[01]\r\n/;
const GREETING = /^(auth|hello|select|ping|client|info|script|multi|watch)$/i;

const isDataCommand = (name = ""): boolean => actOf(name) !== "unknown" || isScript(name);

/** Reads one connection. Its first line shows the protocol: RESP, inline commands, HTTP, or none that Redis speaks. */
export function connectionReader(onCommand: OnCommand): Read {
  let start = Buffer.alloc(0);
  let read: Read = (bytes) => {
    start = Buffer.concat([start, bytes]);
    if (!start.includes("\n") && start.length < LINE_BYTES_MAX) return;
    read = readerFor(String(start), onCommand);
    read(start);
  };
  return (bytes) => read(bytes);
}

function readerFor(start: string, onCommand: OnCommand): Read {
  if (/^\*\d+\r\n/.test(start)) return commandReader(onCommand);
  if (REQUEST_LINE.test(start)) return httpReader(onCommand);
  const [name = ""] = start.split(/\s/, 1);
  return isDataCommand(name) || GREETING.test(name) ? inlineReader(onCommand) : () => undefined;
}

function inlineReader(onCommand: OnCommand): Read {
  let rest = "";
  return (bytes) => {
    const lines = (rest + String(bytes)).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onCommand(line.trim().split(/\s+/));
  };
}

/** Upstash's interface. A request that comes in several chunks may be reported more than once. */
function httpReader(onCommand: OnCommand): Read {
  let request = "";
  return (bytes) => {
    const text = String(bytes);
    // The clients of Node.js write the head of each request in one piece.
    request = REQUEST_LINE.test(text) ? text : request + text;
    for (const words of commandsIn(request)) onCommand(words);
  };
}

const CHUNK_FRAME = /(^|\r\n)[\da-f]+\r\n/gi;

function commandsIn(request: string): readonly Words[] {
  const [head = "", framed = ""] = request.split(/\r\n\r\n(.*)/s);
  const body = /^transfer-encoding: chunked/im.test(head) ? framed.replace(CHUNK_FRAME, "") : framed;
  const path = REQUEST_LINE.exec(request)?.[1] ?? "/";
  const inBody = commandsOf("/pipeline", body) ?? commandsOf("/", body) ?? [];
  const commands = [...commandInPath(path), ...inBody];
  // The lock may also call other HTTP services.
  return isRedisOverHttp(head) || commands.some(([name]) => isDataCommand(name)) ? commands : [];
}

function commandInPath(path: string): readonly Words[] {
  try {
    return commandsOf(path, "") ?? [];
  } catch {
    // A path with a broken escape is no command.
    return [];
  }
}
