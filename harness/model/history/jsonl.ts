/** A history as a file: JSON Lines, the header first and then one line for each event. */
import type { z } from "zod";
import { messageOf } from "../errors.ts";
import { PLAIN_ERRORS } from "../schema-errors.ts";
import { EVENT_KINDS, EVENT_SCHEMA, HEADER_SCHEMA } from "./event-schema.ts";
import type { HistoryEvent } from "./event.ts";
import { completeHeader, type History, type HistoryHeader } from "./history.ts";
import { findMalformation } from "./malformation.ts";

interface Refusal {
  readonly kind: "refused";
  /** Counts from 1. */
  readonly line: number;
  readonly problem: string;
}

export type ParsedHistory = { readonly kind: "parsed"; readonly history: History } | Refusal;

type ParsedLine<Value> =
  { readonly kind: "parsed"; readonly value: Value } | { readonly kind: "refused"; readonly problem: string };

/** The header is on the first line, so the event with index 0 is on the second. */
const FIRST_EVENT_LINE = 2;

export function formatHistory({ header, events }: History): string {
  return [header, ...events].map((line) => `${JSON.stringify(line)}\n`).join("");
}

/** Parses the output of `formatHistory`. An invalid or incomplete history is refused with its line and the reason. */
export function parseHistory(fileText: string): ParsedHistory {
  const [first = "", ...lines] = fileText.replace(/\n$/, "").split("\n");
  const header = parseLine(first, headerFrom);
  if (header.kind === "refused") return { ...header, line: 1 };
  const events: HistoryEvent[] = [];
  for (const line of lines) {
    const event = parseLine(line, eventFrom);
    if (event.kind === "refused") return { ...event, line: events.length + FIRST_EVENT_LINE };
    events.push(event.value);
  }
  const history = { header: header.value, events };
  const malformation = findMalformation(history);
  if (malformation === undefined) return { kind: "parsed", history };
  return { kind: "refused", line: malformation.index + FIRST_EVENT_LINE, problem: malformation.problem };
}

export function headerFrom(json: unknown): ParsedLine<HistoryHeader> {
  const checked = HEADER_SCHEMA.safeParse(json, PLAIN_ERRORS);
  if (checked.success) return { kind: "parsed", value: completeHeader(checked.data) };
  return { kind: "refused", problem: `not a header: ${firstIssue(checked.error)}` };
}

export function eventFrom(json: unknown): ParsedLine<HistoryEvent> {
  const kind = kindOf(json);
  if (kind === undefined) return { kind: "refused", problem: "an event needs a kind" };
  if (!EVENT_KINDS.has(kind)) return { kind: "refused", problem: `unknown kind ${JSON.stringify(kind)}` };
  const checked = EVENT_SCHEMA.safeParse(json, PLAIN_ERRORS);
  if (checked.success) return { kind: "parsed", value: checked.data };
  return { kind: "refused", problem: `${kind}: ${firstIssue(checked.error)}` };
}

function parseLine<Value>(line: string, from: (json: unknown) => ParsedLine<Value>): ParsedLine<Value> {
  if (line.trim() === "") return { kind: "refused", problem: "the line is empty" };
  try {
    return from(JSON.parse(line));
  } catch (error) {
    return {
      kind: "refused",
      problem: `not JSON: ${messageOf(error)}`,
    };
  }
}

function kindOf(value: unknown): string | undefined {
  if (typeof value !== "object" || value === null || !("kind" in value)) return undefined;
  return typeof value.kind === "string" ? value.kind : undefined;
}

function firstIssue(error: z.ZodError): string {
  const [issue] = error.issues;
  if (issue === undefined) return error.message;
  return issue.path.length === 0 ? issue.message : `${issue.path.join(".")}: ${issue.message}`;
}
