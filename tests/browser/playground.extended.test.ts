import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { setUp } from "../../harness/modes/playground/controls.ts";
import type { JobResult } from "../../harness/modes/playground/jobs.ts";
import { select } from "../../harness/modes/playground/route.ts";
import { ANSWERS } from "../../harness/modes/playground/tour.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { CLI_SCRIPT, redlockLab, spawnNode } from "../cli/redlock-lab.fixture.ts";
import { collidingLabels, type OpenPage, useBrowser } from "./browser.fixture.ts";

const open = useBrowser();
const cwd = mkdtempSync(join(tmpdir(), "playground-"));
const site = pathToFileURL(join(cwd, "some/sub path/index.html")).href;
beforeAll(async () => {
  expect((await redlockLab(["playground", "--out", "some/sub path"], { cwd })).exitCode).toBe(0);
});
afterAll(() => rmSync(cwd, { recursive: true }));

const untilStatus = (page: Page, status: string) =>
  page.locator(`[aria-busy=false] [role=status][data-status=${status}]`).waitFor({ state: "attached" });

const rowTexts = (page: Page, node: string) =>
  page.locator(`[data-group=Nodes]:has(.name:text-is("${node}")) .label`).allTextContents();

/** The only request is the page itself. A blob: URL is memory. */
function expectQuiet({ errors, requests }: OpenPage, url = site): void {
  expect(errors).toEqual([]);
  const fetched = requests.filter((each) => !each.startsWith("blob:")).map((each) => each.split("#")[0]);
  expect(new Set(fetched)).toEqual(new Set([url]));
}

async function download(page: Page, name: string): Promise<string> {
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: `Download ${name}` }).click(),
  ]);
  await file.saveAs(join(cwd, file.suggestedFilename()));
  return readFileSync(join(cwd, name), "utf8");
}

async function cliRuns(...args: string[]) {
  const { out } = await redlockLab([...args, "--json"], { cwd });
  return (JSON.parse(out) as { runs: { scenario: string; variant: string; digest: string }[] }).runs;
}

describe("the playground in Chromium", () => {
  it("keeps the focus when a link or a button removes itself", async () => {
    const { page } = await open(site);
    const focused = () => page.evaluate("document.activeElement.id || document.activeElement.tagName");

    await page.getByRole("link", { name: /^Try it/ }).press("Enter");
    const reset = page.getByRole("button", { name: "Reset all" });
    await reset.waitFor();
    expect(await focused()).toBe("MAIN");

    await reset.press("Enter");
    await reset.waitFor({ state: "detached" });
    expect(await focused()).toBe("seed");
  });

  it("serves a tour that works by keyboard at 400 px", async () => {
    const server = spawnNode([CLI_SCRIPT, "playground"], { cwd });
    onTestFinished(() => void server.child.kill("SIGKILL"));
    await server.untilOut("/\n");
    const url = /http:\S+/.exec(server.stdout())![0];
    const opened = await open(url, { width: 400, dark: true });
    const { page } = opened;
    for (const fixed of ["contained", "contained", "contained", "held", "contained", "held", "held"]) {
      await untilStatus(page, "broken");
      const top = await page
        .locator(".timeline")
        .evaluate((one) => one.getBoundingClientRect().top + scrollY);
      expect(top).toBeLessThan(page.viewportSize()!.height);
      expect(await collidingLabels(page)).toEqual([]);
      await page.getByRole("switch").press("Space");
      await untilStatus(page, fixed);
      expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(400);
      await page.locator(".pg-primary").press("Enter");
    }
    await page.locator("#scenario").waitFor();
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(400);
    expectQuiet(opened, url);
  });

  it("shows each whole timeline on the first screen of a laptop, and no violation once it is fixed", async () => {
    const { page } = await open(site, { width: 1280, height: 720 });
    const expectReadable = async () => {
      const bottom = await page
        .locator(".plot")
        .evaluate((one) => one.getBoundingClientRect().bottom + scrollY);
      expect(bottom).toBeLessThanOrEqual(720);
      expect(await collidingLabels(page)).toEqual([]);
      expect(await page.locator(".outcome").textContent()).not.toMatch(/W\d\/\d/);
    };
    for (const fixed of ["contained", "contained", "contained", "held", "contained", "held", "held"]) {
      await untilStatus(page, "broken");
      await expectReadable();
      await page.getByRole("switch").click();
      await untilStatus(page, fixed);
      await expectReadable();
      expect(await page.locator(".is-violation").count()).toBe(0);
      await page.locator(".pg-primary").click();
    }
  });

  it("switches the tour to our coordinator, and draws why C's vote is late", async () => {
    const opened = await open(`${site}#case=3`, { height: 720 });
    const { page } = opened;
    await untilStatus(page, "broken");
    await page.getByRole("radio", { name: "textbook Redlock", checked: true }).press("ArrowRight");
    await untilStatus(page, "held");
    expect(await rowTexts(page, "C")).toContain("clock gained 2.0 s: this vote counts 1.0 s later");
    expect(await collidingLabels(page)).toEqual([]);

    await page.setViewportSize({ width: 400, height: 900 });
    await expect.poll(() => rowTexts(page, "C")).toContain("clock gained 2.0 s");
    await page.locator(".pg-primary").click();
    await expect.poll(() => rowTexts(page, "C")).toContain("may have lost keys: no vote for 1.0 s");
    expect(await page.getByRole("radio", { name: "our coordinator" }).isChecked()).toBe(true);
    expectQuiet(opened);
  });

  it("switches a scenario to our coordinator, whose schedule the CLI replays", async () => {
    const { page } = await open(`${site}#scenario=S44&variant=plain`);
    const coordinator = page.getByRole("radio", { name: "our coordinator" });
    await untilStatus(page, "broken");
    await coordinator.check();
    await untilStatus(page, "held");
    await page.reload();
    await untilStatus(page, "held");
    expect(await rowTexts(page, "C")).toContain("evicted keys: no vote for 1.0 s");
    await download(page, "schedule.json");
    expect(await cliRuns("replay", "schedule.json")).toMatchObject([
      { digest: await page.textContent("#digest") },
    ]);

    await page.selectOption("#scenario", "S12");
    await expect.poll(() => page.url()).toContain("S12&variant=plain&lock=coordinator");
    await page.selectOption("#variant", "wall-clock");
    await untilStatus(page, "broken");
    expect([await coordinator.isDisabled(), await coordinator.isChecked()]).toEqual([true, false]);
  });

  it("has both arguments in the tour, and ends it with the evaluation's answers", async () => {
    const { page } = await open(site);
    await untilStatus(page, "broken");
    expect(await page.getByRole("heading", { name: /'s argument$/ }).count()).toBe(2);
    await page.getByRole("link", { name: "Late votes" }).click();
    await page.locator("#conclusion").waitFor();
    expect(await page.locator("#conclusion h3").allTextContents()).toEqual(
      ANSWERS.map(({ situation }) => situation),
    );
  });

  it("loses S07's violation at quorum 4, and follows reload and Back", async () => {
    const opened = await open(`${site}#scenario=S07`);
    const { page } = opened;
    await untilStatus(page, "broken");
    expect(await page.locator("#pause").isDisabled()).toBe(true);
    await page.getByRole("slider", { name: "Quorum" }).press("ArrowRight");
    await untilStatus(page, "held");
    await page.reload();
    await untilStatus(page, "held");
    await page.goBack();
    await untilStatus(page, "broken");
    expect(await page.locator("#quorum").inputValue()).toBe("3");
    expectQuiet(opened);
  });

  it("explains a bad link and an impossible setting, and shows no result for it", async () => {
    const opened = await open(`${site}#scenario=S07&quorum=2&ttl=<b>x</b>`);
    const { page } = opened;
    expect(await page.getByRole("alert").first().textContent()).toContain("ttl=<b>x</b>");
    expect(await page.locator("#quorum-hint[role=alert]").textContent()).toContain("2 of 5");
    expect(await page.locator("#digest").count()).toBe(0);
    await page.getByRole("button", { name: "Reset Quorum" }).click();
    await untilStatus(page, "broken");
    expectQuiet(opened);
  });

  it("downloads a changed schedule that the CLI replays with the same digest", async () => {
    const { page } = await open(`${site}#scenario=S01&ttl=700&pause=2345&nodes=7&quorum=5&seed=8&fencing=on`);
    await untilStatus(page, "contained");
    await download(page, "schedule.json");
    expect(await cliRuns("replay", "schedule.json")).toMatchObject([
      { digest: await page.textContent("#digest") },
    ]);
  });

  it("downloads the run of a number that has just been typed", async () => {
    const { page } = await open(`${site}#scenario=S01&seed=8`);
    await untilStatus(page, "broken");
    await page.locator("#seed").fill("4711");

    expect(await download(page, "schedule.json")).toMatch(/"seed": ?"4711"/);
  });

  it("agrees with the CLI on the digest of every variant", { timeout: 240_000 }, async () => {
    const runs = await cliRuns("run");
    expect(runs).toHaveLength(SCENARIOS.flatMap(({ variants }) => variants).length);
    const opened = await open(site);
    const jobs = runs.map(({ scenario, variant }) => setUp(select(scenario, variant)).experiment);
    // Talks to the page's worker directly: rendering every timeline would take most of the time.
    const digests = await opened.page.evaluate(async (json) => {
      const source = JSON.parse(document.querySelector("#data")!.textContent) as string;
      const worker = new Worker(URL.createObjectURL(new Blob([source], { type: "text/javascript" })));
      const found: (string | undefined)[] = [];
      for (const job of JSON.parse(json) as unknown[]) {
        const { data } = await new Promise<MessageEvent<JobResult>>((resolve) => {
          worker.onmessage = resolve;
          worker.postMessage(job);
        });
        found.push("error" in data ? data.error : data.recording?.digest);
      }
      return found;
    }, JSON.stringify(jobs));
    expect(digests).toEqual(runs.map(({ digest }) => digest));
    expectQuiet(opened);
  });

  it("checks a dropped history, and names a file that it cannot use", async () => {
    const opened = await open(`${site}#case=3`);
    const { page } = opened;
    const history = await download(page, "history.jsonl");
    const schedule = await download(page, "schedule.json");
    await page.evaluate((text) => {
      const dataTransfer = new DataTransfer();
      dataTransfer.items.add(new File([text], "history.jsonl"));
      document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
    }, history);
    await page.locator(".pg-drop", { hasText: "history.jsonl" }).waitFor();
    await untilStatus(page, "broken");
    expect(await page.locator(".pg-result svg", { hasText: "W2" }).count()).toBeGreaterThan(0);
    const choose = (name: string, content: string | Buffer) =>
      page.setInputFiles("[type=file]", { name, mimeType: "text/plain", buffer: Buffer.from(content) });
    const bad = {
      "empty.log": "",
      "<i>.txt": "hello\n",
      "schedule.json": schedule,
      "cut.gz": gzipSync(history).subarray(0, 40),
    };
    for (const [name, content] of Object.entries(bad)) {
      await choose(name, content);
      await page.getByRole("alert").filter({ hasText: name }).waitFor();
    }
    await choose("history.jsonl.gz", gzipSync(history));
    await untilStatus(page, "broken");
    await page.getByRole("button", { name: "example" }).click();
    await page.locator(".outcome[data-status=broken]", { hasText: "web-2" }).waitFor();
    expectQuiet(opened);
  });
});
