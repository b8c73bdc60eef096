/** The conversions for which the Lua engine, built for 32 bits, differs from the one in a 64-bit Redis. */

const RADIXES: Readonly<Record<string, number>> = { o: 8, x: 16, X: 16 };

/** One integer directive of `string.format`, such as `%013d`. */
export function formatInteger(directive: string, value: number): string {
  const [, flags = "", width = "", precision, kind = ""] =
    /^%([-+ #0]*)(\d*)(?:\.(\d*))?(.)$/.exec(directive) ?? [];
  const isSigned = "di".includes(kind);
  const whole = Math.abs(value) < 2 ** (isSigned ? 63 : 64) ? BigInt(Math.trunc(value)) : -(2n ** 63n);
  const size = isSigned && whole < 0n ? -whole : BigInt.asUintN(64, whole);
  const bare = size === 0n && precision !== undefined ? "" : size.toString(RADIXES[kind] ?? 10);
  const octal = flags.includes("#") && kind === "o" ? bare.replace(/^0?/, "0") : bare;
  const digits = octal.padStart(Number(precision ?? 0), "0");
  const sign = whole < 0n ? "-" : (["+", " "].find((flag) => flags.includes(flag)) ?? "");
  const prefix = isSigned ? sign : flags.includes("#") && RADIXES[kind] === 16 && size > 0n ? "0x" : "";
  const hasZeros = flags.includes("0") && !flags.includes("-") && precision === undefined;
  const text = prefix + digits.padStart(hasZeros ? Number(width) - prefix.length : 0, "0");
  const padded = flags.includes("-") ? text.padEnd(Number(width)) : text.padStart(Number(width));
  return kind === "X" ? padded.toUpperCase() : padded;
}

/** `tonumber` with a base other than ten, for a valid numeral. It is unsigned and saturates. */
export function parseInBase(numeral: string, base: number): number {
  const digits = numeral.replace(base === 16 ? /0x|\W/gi : /\W/g, "");
  const size = Array.from(digits).reduce(
    (sum, digit) => sum * BigInt(base) + BigInt(Number.parseInt(digit, base)),
    0n,
  );
  return size >= 2n ** 64n ? 2 ** 64 : Number(BigInt.asUintN(64, numeral.includes("-") ? -size : size));
}

/** A number as the argument of a command. */
export function argumentText(value: number): string {
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 62) return BigInt(value).toString();
  return String(value).replace("Infinity", "inf").replace("NaN", "nan");
}

/** The operations of the `bit` library on two 32-bit numbers. */
export const BIT_OPERATIONS: Readonly<Record<string, (left: number, right: number) => number>> = {
  band: (left, right) => left & right,
  bor: (left, right) => left | right,
  bxor: (left, right) => left ^ right,
  lshift: (left, right) => left << right,
  rshift: (left, right) => (left >>> right) | 0,
  arshift: (left, right) => left >> right,
};
