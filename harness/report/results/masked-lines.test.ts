import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { checkLog } from "../../modes/logs/check-log.ts";
import { readLog } from "../../modes/logs/history/read-log.ts";
import { EPOCH_MS } from "../../modes/logs/log.fixture.ts";
import { LogFile } from "../../modes/logs/reading/log-file.ts";

/** Known secrets are never forgotten, so each case loads the modules anew. */
async function maskerFor(variables: readonly (readonly [string, string])[]) {
  vi.resetModules();
  const { addServiceVariable } = await import("../../model/secrets/given-secrets.ts");
  for (const [name, value] of variables) addServiceVariable(name, value);
  return (await import("./masked-lines.ts")).maskedLines;
}

function verdictOf(logs: readonly string[]) {
  const files = logs.map((text, index) => {
    const file = new LogFile(`W${index + 1}.log`);
    file.write(Buffer.from(text));
    return file;
  });
  const { outcome, checkers } = checkLog(readLog(files));
  return [
    outcome,
    ...checkers.map(({ verdict }) => (verdict.kind === "invalid" ? verdict.evidence.length : verdict.kind)),
  ];
}

type Fields = Record<string, string | number>;
const json = JSON.stringify;
const iso = (ms: number): string => new Date(ms).toISOString();
const FORMATS: readonly ((fields: Fields, ms: number) => string)[] = [
  (fields, time) => json({ ...fields, time }),
  (fields, ms) => json({ "@timestamp": iso(ms), message: json(fields) }),
  (fields, ms) =>
    [`time=${iso(ms)}`, ...Object.entries(fields).map(([name, value]) => `${name}=${json(value)}`)].join(" "),
  (fields, ms) =>
    [
      `[${iso(ms).replace("T", " ").replace("Z", " +0000")}] INFO: section`,
      ...Object.entries(fields).map(([name, value]) => `    ${name}: ${json(value)}`),
    ].join("\n"),
];

const TOKEN = 4_829_137;
const NAME = fc.oneof(
  fc.constantFrom(
    "orders",
    "invoices",
    "Xy7k2pqA9",
    "Xy7k2pqA91",
    "enter",
    "resource",
    "***1***",
    String(TOKEN),
  ),
  fc.constantFrom("ftp://u:one@a", "ftp://u:two@a", "password=a", "password=b", "a b", "a%20b"),
  fc.stringMatching(/^[!-Z^-~][ -~]{0,10}$/),
);
const OTHER_VALUE = fc.constantFrom(
  ...[
    "lock",
    "leave",
    "token",
    "wrote",
    "time",
    "pid",
    "message",
    "INFO",
    '"',
    ":",
    "=",
    "1",
    "2025-03-04",
    "10:00",
  ],
  ...[EPOCH_MS, TOKEN + 1].map(String),
  '{"lock"',
);
const SECTION = fc.record({ host: fc.nat(1), lock: fc.nat(1), fromMs: fc.nat(900), wrote: fc.nat(20) });

test("check gives the same verdict from masked logs, whatever --env holds", async () => {
  const outcomes = new Set<unknown>();
  const property = fc.property(
    fc.record({
      names: fc.uniqueArray(NAME, { minLength: 2, maxLength: 2 }),
      others: fc.array(OTHER_VALUE, { maxLength: 3 }),
      variable: fc.constantFrom("QUEUE", "PASSWORD"),
      format: fc.constantFrom(...FORMATS),
      sections: fc.array(SECTION, { minLength: 2, maxLength: 6 }),
      isFenced: fc.boolean(),
    }),
    async ({ names, others, variable, format, sections, isFenced }) => {
      const lines = sections.flatMap(({ host, lock, fromMs, wrote }, index) => {
        const fields = { resource: names[lock]!, pid: index, ...(isFenced && { token: TOKEN + index }) };
        return [
          { host, ms: fromMs, fields: { lock: "enter", ...fields } },
          { host, ms: fromMs + 200, fields: { lock: "leave", ...fields, ...(isFenced && { wrote }) } },
        ];
      });
      const logs = [
        ...Map.groupBy(
          lines.toSorted((left, right) => left.ms - right.ms),
          ({ host }) => host,
        ).values(),
      ].map((own) => own.map(({ fields, ms }) => `${format(fields, EPOCH_MS + ms)}\n`).join(""));
      const mask = await maskerFor([...names, ...others].map((value) => [variable, value]));

      outcomes.add(verdictOf(logs)[0]);
      expect(verdictOf(logs.map(mask)), logs.map(mask).join("")).toEqual(verdictOf(logs));
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 150 });

  expect([...outcomes]).toEqual(expect.arrayContaining(["matched", "violated"]));
});

test.for([
  ['{"lock":"enter","resource":"a","pin":4829137}', "4829137"],
  ['{"lock":"enter","resource":"a","config":{"key":"hunter22"}}', '{"key":"hunter22"}'],
  ["{lock=enter, resource=a, password=hunter22}", "hunter22"],
  ["lock=enter resource=a\n-----\nfirst line\nsecond line", "first line\nsecond line"],
] as const)("the lock record %s keeps its facts, and loses its secret", async ([line, secret]) => {
  const hidden = (await maskerFor([["ANY", secret]]))(line);

  expect(hidden).toMatch(/lock\W+enter\W+resource\W+a\b/);
  expect(hidden).not.toMatch(/4829137|hunter22|line/);
});
