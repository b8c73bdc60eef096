/** `npm run scorecard`: its page, how runs become its findings, and a slice of its corpus. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import { PAIRS } from "../../bench/scorecard/corpus.ts";
import { bugsOf, openQuestions, scorecardPage } from "../../bench/scorecard/page.ts";
import { distinct, readScore, type Score, type Scores } from "../../bench/scorecard/results.ts";
import { LIBRARIES, type Library, runLibrary, versionsOf } from "../../bench/scorecard/run-library.ts";
import { LOCK_LIBRARIES } from "../../harness/model/locks/libraries.ts";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { sample } from "../sample.ts";

const LIMIT_MS = 400_000;

describe("the scores of one library", () => {
  const findings = [{ code: "overwrite", severity: "bug", cause: "SET without NX", command: "run S31" }];
  const scores: Scores = { murlock: { machine: "a test", findings, gaps: [] } };
  const chosen = LIBRARIES.filter(({ name }) => ["murlock", "spring"].includes(name));

  test("a missing library and a bug without a label are open questions", () => {
    expect(openQuestions(scores, chosen)).toEqual([
      "spring has not run.",
      mentioning("murlock", "(overwrite)", "not been reviewed"),
    ]);
  });

  test("the page shows the evidence, and no result for a library that has not run", () => {
    const page = scorecardPage(scores);

    expect(page).toMatch(/^\| murlock \| overwrite: SET without NX .*`run S31` \|$/m);
    expect(page).toContain("- spring has not run.");
    expect(page).not.toMatch(/^\| (Spring|redlock)/m);
  });
});

/** Reads one stored run. Causes and evidence are written as `code:severity`. */
function scoreOf(causes: string, evidence: string, outcome = "violated"): Score {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-score-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const parse = (list: string): object[] =>
    (list.match(/\S+/g) ?? []).map((item) => {
      const [code, severity] = item.split(":");
      return { code, severity, cause: code, sentence: code };
    });
  const checkers = [{ verdict: { evidence: parse(evidence) } }];
  const run = {
    scenario: "S25",
    variant: "plain",
    outcome,
    reason: "why",
    diagnoses: parse(causes),
    checkers,
  };
  mkdirSync(join(folder, "run"));
  writeFileSync(join(folder, "run", "result.json"), JSON.stringify(run));
  return readScore(folder, "run S25,S26 --variant plain");
}

test.each([
  ["unchecked-delete:bug", "lease-overlap:bug", ["unchecked-delete"]],
  ["expired-grant:bug", "late-grant:bug section-overlap:limit", ["expired-grant"]],
  ["get-then-del:bug unchecked-extension:bug", "lease-overlap:bug", ["get-then-del"]],
  ["", "lease-overlap:bug", ["lease-overlap"]],
  ["unchecked-extension:bug", "foreign-change:bug section-overlap:limit", []],
  ["live-key-deleted:bug restarted-empty:safeguard", "early-delete:bug lease-overlap:safeguard", []],
  ["overwrite:bug unchecked-delete:bug", "lease-overlap:bug", []],
])("with the causes '%s' and the evidence '%s', harm is shown for %j", (causes, evidence, codes) => {
  const harmful = scoreOf(causes, evidence).findings.filter(({ harm }) => harm !== undefined);
  expect(harmful.map(({ code }) => code)).toEqual(codes);
});

test("an inconclusive run is a gap, with the command that repeats it", () => {
  expect(scoreOf("", "", "inconclusive").gaps).toEqual(["run S25 --variant plain: why"]);
});

test("a bug and its effect count once, with the run that shows harm", () => {
  const runs = [
    scoreOf("set-then-expire:bug", "foreign-change:bug"),
    scoreOf("no-expiry:bug", "unexpiring-key:bug"),
  ];
  expect(distinct(runs.flatMap(({ findings }) => findings))).toMatchObject([
    { code: "set-then-expire", harm: "unexpiring-key" },
  ]);
});

/** Explores 30 schedules instead of 100. */
function runBriefly(library: Library, signal: AbortSignal): Promise<Score> {
  const commands = library.commands.map((words) =>
    words.map((word, at) => (words[at - 1] === "--schedules" ? "30" : word)),
  );
  return runLibrary({ ...library, commands }, signal);
}

describe.each(sample([], ["the lab on the corpus"]))("%s", { timeout: LIMIT_MS }, () => {
  test.for(PAIRS.filter(({ miss }) => miss === undefined))(
    "distinguishes $broken from $fixed",
    async (pair, { signal }) => {
      const [broken, fixed] = versionsOf(pair);
      expect(bugsOf(await runBriefly(broken, signal))).toContain(pair.label);
      const score = await runBriefly(fixed, signal);
      expect(score.gaps).toEqual([]);
      expect(bugsOf(score)).not.toContain(pair.label);
    },
  );

  test("states the condition of an accusation", async ({ signal }) => {
    const library = LIBRARIES.find(({ name }) => name === "redlock-universal")!;
    const commands = [["run", "S29", "--variant", "plain"]];
    expect((await runLibrary({ ...library, commands }, signal)).findings).toContainEqual(
      expect.objectContaining({
        code: "validity-from-replies",
        condition: mentioning("replies delayed by 40% of the TTL"),
      }),
    );
  });

  test("finds no bug in a correct library", async ({ signal }) => {
    const score = await runBriefly(LIBRARIES.find(({ name }) => name === "node-redis-warlock")!, signal);
    expect({ bugs: bugsOf(score), gaps: score.gaps }).toEqual({ bugs: [], gaps: [] });
  });
});

test("the versions that users are asked to install are the tested ones", () => {
  const manifest = JSON.parse(readFileSync(packageFile("bench/scorecard/corpus/package.json"), "utf8")) as {
    readonly dependencies: Readonly<Record<string, string>>;
  };
  const tried = Object.entries(manifest.dependencies).map(([name, version]) =>
    version.startsWith("npm:") ? version.slice("npm:".length) : `${name}@${version}`,
  );
  for (const { install } of LOCK_LIBRARIES) expect(tried).toContain(install[0]);
});
