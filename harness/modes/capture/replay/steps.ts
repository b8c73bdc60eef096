/**
 * Turns the text of a capture into *steps*. A step is one command of a client, or one script with all its calls.
 *
 * Redis 6 to 8 and Valkey show a script's line first, and then its calls as `lua` lines. They show MULTI when it
 * arrives, and the commands of the transaction only when EXEC runs them.
 */
import { type ClientRequest, TrafficReader } from "../../../evidence/traffic/reader.ts";
import { unwrapped } from "./line-wrapping.ts";
import { detached, type MonitorLine, parseMonitorLine } from "../../../evidence/traffic/monitor-line.ts";

/** A line is held in memory several times while it is parsed. */
const LINE_MEGABYTES_MAX = 32;

export interface ReplayStep {
  readonly line: number;
  /** The server's wall clock, which is also the clock that expires its keys. */
  readonly atMs: number;
  /** The address of the connection. All clients of a Unix socket share one. */
  readonly client: string;
  /** Its arguments keep the escapes of MONITOR, because decoding could make two binary values equal. */
  readonly request: ClientRequest;
}

/**
 * A place where commands may be missing:
 * - `restart`: MONITOR was started again, or the time went back.
 * - `damage`: a line cannot be read.
 * - `no-caller`: a script ran, but its own line is missing. Early versions of Redis 7.0 do not show FCALL.
 * - `filtered`: scripts ran, but the file has none of their calls.
 * - `mixed`: the prefixes of the lines name several pods or files.
 */
export interface Gap {
  readonly kind: "restart" | "damage" | "no-caller" | "filtered" | "mixed";
  readonly line: number;
}

interface Listener {
  readonly onStep: (step: ReplayStep) => void;
  readonly onGap: (gap: Gap) => void;
}

const LINE_START = /^\d+\.\d{6} \[\d+ /;
/** A script's calls follow each other at once. After a longer time, a call belongs to a script whose line is missing. */
const CALL_WITHIN_MS = 1_000;
/** An EVALSHA has no calls if the server lacks its script, but the client then loads the script. */
const EMPTY_SCRIPTS_MAX = 2;
/** What redis-cli and a shell print around a capture, such as the warning about a password. */
const OTHER_LINES_MAX = 5;
/** A time server may set the clock back by a little, which changes no conclusion. */
const STEP_BACK_MS = 10;
const asIs = (text: string): string => text;

/** Whether a text that begins like this is the output of MONITOR. */
export function isCapture(head: string): boolean {
  const lines = head.split(/[\r\n]+/).flatMap((line) => unwrapped(line).text || []);
  const count = lines.filter((line) => LINE_START.test(line)).length;
  // A line of a log may also end in OK, so a greeting alone counts only without a prefix.
  if (count === 0) return lines.length <= OTHER_LINES_MAX && /(?:^|[\r\n])[+"]?OK"?\s*$/.test(head);
  return lines.length - count <= Math.max(OTHER_LINES_MAX, count);
}

export class Steps {
  /** The MONITOR lines so far. */
  commandCount = 0;
  readonly #listener: Listener;
  readonly #reader = new TrafficReader();
  #script: ReplayStep | undefined;
  /** A file that was cut from a longer one may begin with the last calls of a script. */
  #hasClient = false;
  #hasCalls = false;
  /** The runs of scripts that name a key, and the line of the first. */
  #keyedScripts: { count: number; readonly line: number } | undefined;
  #source: string | undefined;
  #rest = "";
  #endsInReturn = false;
  #line = 0;
  #latestMs = -Infinity;
  /** A line that could not be read. It is a gap only if commands follow, because a capture may end inside a line. */
  #damagedLine: number | undefined;

  constructor(listener: Listener) {
    this.#listener = listener;
  }

  write(text: string): void {
    // Redis escapes every carriage return in an argument, so a bare one ends a line.
    const hasReturn = text.includes("\r") || this.#endsInReturn;
    const lines = hasReturn ? (this.#rest + text).split(/\r*\n|\r(?=[^\r])/) : text.split("\n");
    if (!hasReturn) lines[0] = this.#rest + (lines[0] ?? "");
    this.#endsInReturn = text === "" ? this.#endsInReturn : text.endsWith("\r");
    this.#rest = lines.pop() ?? "";
    for (const line of lines) this.#take(line);
    if (this.#rest.length > LINE_MEGABYTES_MAX * 2 ** 20)
      throw new RangeError(
        `line ${this.#line + 1} is longer than ${LINE_MEGABYTES_MAX} MB, the limit for a line of a capture. Remove that line, or capture again`,
      );
  }

  end(isCut: boolean): void {
    // A SET that is cut between two arguments would look whole, but may have lost its NX.
    if (!/\] "set" /i.test(this.#rest)) this.#take(this.#rest);
    this.#rest = "";
    this.#endScript();
    if (isCut) this.#gap("damage");
    const { count = 0, line } = this.#keyedScripts ?? {};
    if (!this.#hasCalls && count > EMPTY_SCRIPTS_MAX) this.#gap("filtered", line);
  }

  #take(raw: string): void {
    this.#line += 1;
    const line = parseMonitorLine(raw, asIs) ?? this.#unwrap(raw);
    if (line === undefined) return;
    if (this.#damagedLine !== undefined) this.#gap("damage", this.#damagedLine);
    const atMs = Number(line.shownNs / 1000n) / 1000;
    if (atMs < this.#latestMs - STEP_BACK_MS) this.#gap("restart");
    if (atMs > this.#latestMs + CALL_WITHIN_MS) this.#endScript();
    this.#hasCalls ||= line.isFromScript;
    this.#latestMs = atMs;
    this.commandCount += 1;
    const { client, database, args } = line;
    if (client !== undefined) this.#begin(line, { client: detached(client), atMs });
    else if (this.#script !== undefined) this.#reader.read({ client, database, args });
    else if (this.#hasClient) this.#gap("no-caller");
  }

  #unwrap(raw: string): MonitorLine | undefined {
    const { text, source } = unwrapped(raw);
    const line = parseMonitorLine(text, asIs);
    if (line !== undefined) {
      if (source !== undefined && source !== (this.#source ?? source)) this.#gap("mixed");
      this.#source = source;
    } else if (this.commandCount > 0) {
      if (text === "OK") this.#gap("restart");
      else if (/\d\.\d{6} \[|" "|"$/.test(text)) this.#damagedLine ??= this.#line;
    }
    return line;
  }

  #begin({ database, args }: MonitorLine, { client, atMs }: Pick<ReplayStep, "client" | "atMs">): void {
    this.#endScript();
    this.#hasClient = true;
    // The reader keeps watched keys until their EXEC, which may never come.
    this.#reader.read({ client, database, args: /^watch$/i.test(args[0] ?? "") ? args.map(detached) : args });
    const step: ReplayStep = { line: this.#line, atMs, client, request: this.#reader.request };
    if (step.request.script === undefined) this.#listener.onStep(step);
    else this.#script = step;
    if (this.#script !== undefined && Number(args[2]) > 0)
      (this.#keyedScripts ??= { count: 0, line: this.#line }).count += 1;
  }

  #endScript(): void {
    if (this.#script !== undefined) this.#listener.onStep(this.#script);
    this.#script = undefined;
  }

  #gap(kind: Gap["kind"], line = this.#line): void {
    this.#endScript();
    this.#damagedLine = undefined;
    this.#latestMs = -Infinity;
    this.#hasClient = false;
    this.#listener.onGap({ kind, line });
  }
}
