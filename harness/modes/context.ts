/**
 * The CLI's dependencies. Slow modules and servers are injected, so that `list` starts quickly and tests can
 * replace them.
 */
import pico from "picocolors";
import type { Backend, BackendName } from "../execution/backends/backend.ts";
import type { BackendOptions, ImageOptions } from "../execution/create-backend.ts";
import type { Scenario } from "../model/plan/scenario.ts";
import type { RunResult } from "../verdict/run-result.ts";
import { type Palette, WIDTH_DEFAULT, WIDTH_MIN } from "../report/text.ts";
import type { LabRequest } from "../runner/lab-request.ts";
import type { ExternalFlags } from "../cli/options/backend-options.ts";

export interface Output {
  readonly write: (text: string) => void;
  readonly isTerminal: boolean;
  /** `undefined` if the output is not a terminal. */
  readonly columns: number | undefined;
}

export interface DoctorOptions extends ImageOptions, ExternalFlags {
  readonly json: boolean;
  /** The backend that must be usable for exit code 0. */
  readonly backend: BackendName;
}

export interface LabServices {
  readonly loadScenarios: () => Promise<readonly Scenario[]>;
  readonly runLab: (request: LabRequest) => Promise<readonly RunResult[]>;
  readonly createBackend: (name: BackendName, options: BackendOptions) => Promise<Backend>;
  readonly runDoctor: (
    options: DoctorOptions,
  ) => Promise<{ readonly text: string; readonly exitCode: number }>;
}

export interface Invocation<Options> {
  readonly options: Options;
  /** The command line as typed, for the report. */
  readonly command: string;
}

export interface CliContext {
  readonly version: string;
  readonly out: Output;
  readonly err: Output;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
  /** Calls back for SIGINT, SIGTERM and SIGHUP until the returned function is called. */
  readonly onInterrupt: (listener: () => void) => () => void;
  /** Ends the process at once. */
  readonly exitNow: (code: number) => void;
  readonly lab: LabServices;
}

/** Replaces the current line of a terminal. Does nothing if the output is piped. */
export function liveLine(output: Output, text: string): void {
  if (output.isTerminal) output.write(`\r\u001b[2K${text}`);
}

const WIDTH_MAX = 160;

export function layoutFor({ out, env }: CliContext): { readonly width: number; readonly palette: Palette } {
  const width = Math.max(WIDTH_MIN, Math.min(out.columns ?? WIDTH_DEFAULT, WIDTH_MAX));
  return { width, palette: paletteFor(out, env) };
}

export function paletteFor({ isTerminal }: Output, env: CliContext["env"]): Palette {
  const colours = pico.createColors(wantsColour(isTerminal, env));
  return {
    good: colours.green,
    bad: (text) => colours.bold(colours.red(text)),
    notable: colours.yellow,
    faint: colours.dim,
    strong: colours.bold,
    workers: [colours.cyan, colours.magenta, colours.blue, colours.yellow],
  };
}

/** Follows NO_COLOR (https://no-color.org) and FORCE_COLOR. */
function wantsColour(isTerminal: boolean, env: CliContext["env"]): boolean {
  if (isSet(env["NO_COLOR"])) return false;
  if (isSet(env["FORCE_COLOR"])) return env["FORCE_COLOR"] !== "0";
  return isTerminal && env["TERM"] !== "dumb";
}

function isSet(value: string | undefined): boolean {
  return value !== undefined && value !== "";
}
