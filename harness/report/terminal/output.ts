/** Where a command prints, and how wide and colourful that may be. */
import { type Layout, type Palette, WIDTH_DEFAULT, WIDTH_MIN } from "../text.ts";

export type Style = "bold" | "dim" | "red" | "green" | "yellow" | "blue" | "magenta" | "cyan";

export interface Output {
  readonly write: (text: string) => void;
  readonly isTerminal: boolean;
  /** `undefined` if the output is not a terminal. */
  readonly columns: number | undefined;
  /** Absent if the output has no colours. */
  readonly styled?: (styles: Style[], text: string) => string;
}

export interface Terminal {
  readonly out: Output;
  readonly err: Output;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** With `--json`, standard output has nothing but the JSON. */
export function outputForPeople(
  { out, err }: Terminal,
  { json }: { readonly json?: true | undefined },
): Output {
  return json === true ? err : out;
}

/** Replaces the current line of a terminal. Does nothing if the output is piped. */
export function liveLine(output: Output, text: string): void {
  if (output.isTerminal) output.write(`\r\u001b[2K${text}`);
}

const WIDTH_MAX = 160;

export function layoutFor({ out, env }: Terminal): Layout {
  const width = Math.max(WIDTH_MIN, Math.min(out.columns ?? WIDTH_DEFAULT, WIDTH_MAX));
  return { width, palette: paletteFor(out, env) };
}

export function paletteFor({ isTerminal, styled }: Output, env: Terminal["env"]): Palette {
  const isColoured = styled !== undefined && wantsColour(isTerminal, env);
  const style =
    (...styles: Style[]): Palette["good"] =>
    (text) =>
      isColoured ? styled(styles, text) : text;
  return {
    good: style("green"),
    bad: style("bold", "red"),
    notable: style("yellow"),
    faint: style("dim"),
    strong: style("bold"),
    workers: [style("cyan"), style("magenta"), style("blue"), style("yellow")],
  };
}

/** Follows NO_COLOR (https://no-color.org) and FORCE_COLOR. */
function wantsColour(isTerminal: boolean, env: Terminal["env"]): boolean {
  if (isSet(env["NO_COLOR"])) return false;
  if (isSet(env["FORCE_COLOR"])) return env["FORCE_COLOR"] !== "0";
  return isTerminal && env["TERM"] !== "dumb";
}

function isSet(value: string | undefined): boolean {
  return value !== undefined && value !== "";
}
