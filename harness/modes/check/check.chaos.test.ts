import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { leased, Service } from "../chaos/observations.fixture.ts";
import type { ChaosRecord } from "../chaos/watching/record.ts";
import { evaluateChaos } from "../chaos/judging/verdict.ts";
import { unknown, VALID, verdictFromEvidence } from "../../verdict/checker.ts";
import { writeRunFiles } from "../../report/results/run-files.ts";
import { runResult } from "../../verdict/run-result.fixture.ts";
import { fakeContext } from "../../cli/cli-context.fixture.ts";
import { main } from "../../cli/main.ts";

const FAILED = verdictFromEvidence([{ sentence: "oversold", fromMs: 0, toMs: 1, seqs: [] }]);
const line = (ms: number) => ({ afterMs: ms, beforeMs: ms, stamp: ms });

/** W2 enters at 100 ms. With `versions`, the service fences. */
function sections(firstLeaveMs: number, versions: readonly (bigint | null)[] = []): ChaosRecord["sections"] {
  return [
    { worker: "W1", enter: line(10), leave: line(firstLeaveMs), wrote: versions[0], token: 1n },
    { worker: "W2", enter: line(100), leave: line(150), wrote: versions[1], token: 2n },
  ].map((section) => ({ ...section, resource: "orders" }));
}

test.each<[string, Partial<ChaosRecord>, number[]]>([
  ["a clean run", { sections: sections(50) }, [0, 2]],
  ["an overlap", { sections: sections(200) }, [1, 1]],
  ["a fenced overlap", { sections: sections(200, [null, 1n]) }, [0, 2]],
  ["a lost update", { sections: sections(200, [1n, 1n]) }, [1, 1]],
  ["a failed verifier", { sections: sections(50), verified: FAILED }, [1, 2]],
  ["a hung verifier", { sections: sections(50), verified: unknown("timeout") }, [2, 2]],
  ["a verifier alone", { verified: VALID }, [0, 2]],
  ["a crash", { sections: sections(50), gaps: ["W1 exited"] }, [2, 2]],
])("check of %s, with and without its result", async (_, record, exitCodes) => {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-chaos-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const run = evaluateChaos({
    sections: [],
    pauses: [],
    gaps: [],
    verified: undefined,
    epochMs: 0,
    endMs: 300,
    ...leased(["W1", 9], ["W2", 99]),
    header: { scenario: "chaos", backend: "local", nodes: ["A"] },
    events: [{ kind: "fault-applied", fault: "restart-1", nodes: ["A"], workers: [], atMs: 1 }],
    ...record,
  });
  writeRunFiles(folder, { ...runResult(), ...run, plan: undefined }, "1.0.0");

  const withResult = await main(["check", folder], fakeContext());
  rmSync(join(folder, "result.json"));
  expect([withResult, await main(["check", folder], fakeContext())]).toEqual(exitCodes);
});

test("check finds the causes again in the history", async () => {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-chaos-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const service = new Service().set("old", 100).renew("old", 400).pause("W1", 500, 1790).turn("W2", 1410);
  const run = evaluateChaos(service.renew("old", 1791, true).work("W1", [101, 1800]).record("field"));
  writeRunFiles(folder, { ...runResult(), ...run, plan: undefined }, "1.0.0");

  expect(await main(["check", folder], fakeContext())).toBe(0);
  expect(await main(["check", folder, "--fail-on", "limit"], fakeContext())).toBe(1);
});

test("a released chaos run keeps its verdict, with and without its result", async () => {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-chaos-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(join(import.meta.dirname, "../../../tests/cli/released/3ac8e8d/chaos"), folder, { recursive: true });
  const run = join(folder, "chaos-service-1");

  expect(await main(["check", folder], fakeContext())).toBe(1);
  expect(await main(["check", run, "--only", "vacuity"], fakeContext())).toBe(0);
  rmSync(join(run, "result.json"));
  expect(await main(["check", run], fakeContext())).toBe(1);
});

test.each([
  [[], 0],
  [["--fail-on", "bug"], 0],
  [["--fail-on", "limit"], 1],
])("a released fenced run with %j exits %d", async (flags, exitCode) => {
  const folder = join(import.meta.dirname, "../../../tests/cli/released/3ac8e8d/chaos-fenced");
  expect(await main(["check", folder, ...flags], fakeContext())).toBe(exitCode);
});
