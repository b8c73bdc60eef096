import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { checkerResults, invalid, runResult } from "../../verdict/run-result.fixture.ts";
import { fakeContext } from "../../cli/cli-context.fixture.ts";
import { main } from "../../cli/main.ts";

let folder = "";

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "redlock-lab-github-"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const VIOLATED = runResult({
  outcome: "violated",
  checkers: checkerResults({ declared: invalid("W1 and W2 both believed") }),
});

async function onGithub(argv: readonly string[], env: Record<string, string>) {
  const context = { ...fakeContext([VIOLATED]), env: { GITHUB_ACTIONS: "true", ...env } };
  const code = await main(["run", "--out", join(folder, "out"), ...argv], context);
  return { code, ...context.printed };
}

describe("on GitHub Actions", () => {
  test("a violation is annotated and the summary is appended", async () => {
    const file = join(folder, "step-summary.md");
    writeFileSync(file, "before\n");
    const { code, out } = await onGithub([], { GITHUB_STEP_SUMMARY: file });

    expect(code).toBe(1);
    expect(out).toMatch(
      /^::error title=redlock-lab%3A declared broken in S16 plain::W1 and W2 both believed/m,
    );
    expect(readFileSync(file, "utf8")).toMatch(/^before\n\n\*\*Failed /);
  });

  test("--json keeps standard output pure JSON", async () => {
    const { out, err } = await onGithub(["--json"], {});

    expect(JSON.parse(out)).toMatchObject({ exitCode: 1 });
    expect(err).toContain("::error ");
  });

  test("an unwritable summary only warns", async () => {
    const { code, err } = await onGithub([], { GITHUB_STEP_SUMMARY: join(folder, "no", "where", "x") });

    expect(code).toBe(1);
    expect(err).toMatch(/^redlock-lab: the step summary cannot be written: /m);
  });
});

test("prints no annotations elsewhere", async () => {
  const context = fakeContext([VIOLATED]);
  await main(["run", "--out", join(folder, "elsewhere")], context);

  expect(context.printed.out + context.printed.err).not.toContain("::error");
});

describe("the last lines", () => {
  async function printed(run: ReturnType<typeof runResult>): Promise<string> {
    const context = fakeContext([run]);
    await main(["run", "--out", join(folder, "last-lines")], context);
    return context.printed.out.replaceAll(/\s+/g, " ");
  }

  test("explain the name of a hold only if the report shows one", async () => {
    const checkers = checkerResults({ declared: invalid("W3 (W3/4) and W1 (W1/2) both held a lease") });

    expect(await printed({ ...VIOLATED, checkers })).toContain("W3/4 means hold number 4 of W3.");
    expect(await printed(VIOLATED)).not.toContain("hold number");
  });
});

describe("thresholds", () => {
  test("an unmeasured limit is inconclusive", async () => {
    const context = fakeContext([runResult()]);
    const code = await main(["run", "--max-p99-ms", "300", "--out", join(folder, "limits")], context);

    expect(code).toBe(2);
    expect(context.printed.out).toMatch(/unmeasured: p99/m);
    expect(JSON.parse(readFileSync(join(folder, "limits", "result.json"), "utf8"))).toMatchObject({
      thresholds: [{ name: "max-p99-ms", limitMs: 300, worst: null, outcome: "unmeasured" }],
    });
  });

  test.each(["-1", "a", "600001"])("rejects the limit %s", async (limit) => {
    expect(await main(["run", `--max-recovery-ms=${limit}`], fakeContext())).toBe(64);
  });
});
