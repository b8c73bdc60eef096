/** Whatever a lock's design, the search finds its bug and shows no other cause. To try other designs, change the seeds. */
import { expect, test } from "vitest";
import { sample } from "../sample.ts";
import { measure, missingCleanUps, shownBySearch } from "./search.fixture.ts";
import { drawMember, type Trait, TRAITS } from "./family.fixture.ts";
import { useFamily } from "./modules.fixture.ts";

const SEEDS = ["1", "2"];
/** Further designs that have neither a bug nor an oddity. */
const CONTROL_SEEDS = ["3", "4", "5", "6"];
const IN_CI = ["stop-after-release 1"];

const moduleOf = useFamily();

const draw = (trait: Trait, seed: string) => [trait, seed, drawMember(trait, seed)] as const;
/** A random design seldom has a heartbeat that is too slow for the usual TTLs. */
const SLOW_HEARTBEAT = {
  renew: ["timer"],
  ttlMs: ["asked"],
  heartbeat: ["fixed", "floor", "ticker"],
} as const;
const SLOW_DRAWS = (Object.keys(TRAITS) as Trait[])
  .map((trait) => [trait, "slow", drawMember(trait, "slow", SLOW_HEARTBEAT)] as const)
  .filter(([, , { renew, heartbeat }]) => renew === "timer" && heartbeat !== "share");
const DRAWS = [
  ...SLOW_DRAWS,
  ...SEEDS.flatMap((seed) => Object.keys(TRAITS).map((trait) => draw(trait as Trait, seed))),
  ...CONTROL_SEEDS.map((seed) => draw("correct", seed)),
];

test.each(sample(IN_CI, DRAWS))("%s, seed %s: %j", (trait, seed, member) => {
  const { causes: right = [], lacks } = TRAITS[trait];
  const { options } = measure({ strategy: moduleOf(member), nodeCount: member.nodes, seed });
  const shown = shownBySearch(options);
  const wrong = shown.filter(({ code }) => !right.some((one) => one === code));

  expect(wrong, `shown: ${shown.map(({ code }) => code).join(", ")}`).toEqual([]);
  expect(
    shown.some(({ severity }) => severity === "bug"),
    "a bug is found",
  ).toBe(right.length > 0);
  if (right.length === 0)
    expect(missingCleanUps(options).map(({ code }) => code)).toEqual(lacks ? [lacks] : []);
});
