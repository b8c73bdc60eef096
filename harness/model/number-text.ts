/** Numbers in sentences. */

/** `1 fault`, `2 faults`. */
export function countText(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Always includes the sign. */
export function signedText(value: number): string {
  return value < 0 ? String(value) : `+${value}`;
}
