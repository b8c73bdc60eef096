import fc from "fast-check";
import { expect, test } from "vitest";
import { SITUATION_NAMES, SITUATIONS } from "../../model/faults/situations.ts";
import { adviceIn } from "../../model/locks/measured-advice.ts";
import { RENEWAL_TEXTS, RENEWALS } from "../../model/locks/renewal.ts";
import { lateHoldersOf } from "./dangers.ts";
import { RESULTS } from "./fault-outcomes.ts";
import { faultRows } from "./fault-table.ts";

const kind = fc.constantFrom("alone", "paused", "cut-off", "late", "delay", "outage", "other", "failover");
const counts = fc
  .tuple(fc.integer({ min: 0, max: 2 }), fc.uniqueArray(kind, { maxLength: 2 }))
  .filter(([harmless, kinds]) => harmless + kinds.length > 0)
  .map(([harmless, kinds]) => ({
    met: harmless + kinds.length,
    harmed: kinds.length,
    harms: Object.fromEntries(kinds.map((one) => [one, 1])),
  }));
const allCounts = fc.dictionary(fc.constantFrom(...SITUATION_NAMES), counts);

test("whatever was counted, each fault has one row, the worst come first, and only a harmless fault is safe", () => {
  const property = fc.property(allCounts, fc.constantFrom(...RENEWALS), (situations, renewal) => {
    const exposure = { situations, overlapCount: 0, nodeCounts: [1, 1], ttlsMs: [1000, 1000] } as const;
    const inherent = lateHoldersOf(renewal, exposure);
    const rows = faultRows({ exposure, renewal, seen: [], inherent, howToTest: () => "" });
    const ranks = rows.map(({ result }) => RESULTS.indexOf(result));
    const resultOf = (name: string) => rows.find(({ fault }) => fault === name)?.result;

    expect(new Set(rows.map(({ fault }) => fault)).size).toBe(rows.length);
    expect(ranks).toEqual(ranks.toSorted((left, right) => left - right));
    for (const name of SITUATION_NAMES) {
      const { row, family } = SITUATIONS[name];
      const { met = 0, harmed = 0 } = situations[name] ?? {};
      // A fault without a row of its own has the result of its family.
      const lead = SITUATION_NAMES.find((other) => other === family);
      const shown = resultOf(row) ?? (lead && met > 0 ? resultOf(SITUATIONS[lead].row) : undefined);
      expect(shown === "safe" && (met === 0 || harmed > 0), name).toBe(false);
    }
  });

  fc.assert(property, { seed: 1, numRuns: 500 });
});

const KEY = 'Measured: the lock uses the key "a.b" on one server (--nodes 1).';
const PASS_TTL =
  "It renewed after 2.5 s, so the lab tests it at a TTL that suits this interval: 7.5 s. If your callers use another TTL, pass --ttl-ms.";
const COLLECTION =
  'Measured: the lock uses the key "a" on several servers, a collection, so only what callers see is checked.';

test.each([
  [
    `${KEY} A holder that dies blocks others for 1.5 s, whatever TTL the lab asks for. ${RENEWAL_TEXTS.none}`,
    "",
  ],
  [`${KEY} ${RENEWAL_TEXTS.reported} ${PASS_TTL}`, PASS_TTL],
  [`${KEY} ${RENEWAL_TEXTS.hidden}`, RENEWAL_TEXTS.hidden],
  [`${COLLECTION} A holder that dies blocks others for one TTL.`, COLLECTION],
])("without --verbose, only the advice of %s is left", (note, advice) => {
  expect(adviceIn(note)).toBe(advice);
});
