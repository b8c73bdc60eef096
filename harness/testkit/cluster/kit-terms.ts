/** The judge of `chaos` names that command's options in its remedies. A test has other means. */
const TERMS: readonly (readonly [RegExp, string])[] = [
  [/--lock-key '?([^\s'.]*[^\s'.,](?:\.[^\s'.,]+)*)'?/g, 'lockKey: "$1"'],
  [/--lock-key/g, "the option lockKey"],
  [/use \* or repeat the option/g, "use * or a list"],
  [/, or pass --verify/g, ""],
  [/either print "wrote" or pass --verify/g, 'print "wrote"'],
  [/Raise --duration, so that more pauses test that/g, "Inject more pauses"],
  [/Raise --duration, or lengthen/g, "Lengthen"],
  [/Raise --(?:duration|timeout), or give/g, "Give"],
  [/partition in --faults/g, "a cutLink"],
  [/ \(--fail-on bug\)/g, ""],
];

export function inKitTerms(text: string): string {
  return TERMS.reduce((changed, [pattern, replacement]) => changed.replace(pattern, replacement), text);
}
