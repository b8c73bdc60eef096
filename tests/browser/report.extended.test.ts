/** The HTML reports, opened from disk in Chromium. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { writePage } from "../../harness/report/results/html-report.ts";
import { TOUR } from "../../harness/modes/playground/tour.ts";
import { longRun } from "../../harness/report/html/long-run.fixture.ts";
import { runsPage } from "../../harness/report/html/page.ts";
import { s14Result } from "../../harness/verdict/run-result.fixture.ts";
import type { RunResult } from "../../harness/verdict/run-result.ts";
import { ARTICLE_URL, KLEPPMANN_CASES } from "../../scenarios/kleppmann.ts";
import { redlockLab } from "../cli/redlock-lab.fixture.ts";
import { collidingLabels, type OpenPage, type Screen, useBrowser } from "./browser.fixture.ts";
import { releaseTest, sample } from "../sample.ts";

const openUrl = useBrowser();
const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-report-"));
const opened: OpenPage[] = [];

beforeAll(async () => {
  for (const command of [
    "run kleppmann --out results",
    "run kleppmann --ttl-ms 2000 --out other-ttl",
    "run S01 S07 --variant plain,fenced --out list",
    "evaluate --candidates single,redlock-3 --trials 1 --out evaluation",
  ]) {
    expect(await redlockLab(command.split(" "), { cwd, limitMs: 240_000 })).toMatchObject({ exitCode: 0 });
  }
}, 360_000);
afterAll(() => rmSync(cwd, { recursive: true }));
afterEach(() => {
  for (const { errors, requests } of opened.splice(0)) {
    expect({ errors, requests }).toEqual({ errors: [], requests: [expect.stringMatching(/^file:/)] });
  }
});

async function open(address: string, screen?: Screen): Promise<Page> {
  const [folder = "", fragment = ""] = address.split("#");
  const own = await openUrl(`${pathToFileURL(join(cwd, folder, "index.html")).href}#${fragment}`, screen);
  opened.push(own);
  await own.page.locator(".card:visible").first().waitFor();
  return own.page;
}

const overflowOf = (page: Page) => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);

test.each(
  sample(
    ["phone"],
    [
      { device: "laptop", width: 1280, height: 720 },
      { device: "phone", width: 390, height: 720 },
    ],
  ),
)(
  "at $width px, each case opens with its failure, its fix and its timeline",
  async ({ device: _device, ...screen }) => {
    const page = await open("results", screen);
    expect(await page.locator("main").innerText()).not.toMatch(/Passed|Survived|Still open/);
    for (const step of TOUR) {
      await page.locator(".tour-steps a", { hasText: step.name }).click();
      for (const variant of [step.failingVariant, step.mitigatedVariant]) {
        if (variant === step.mitigatedVariant) await page.getByRole("switch").press("Space");
        const { y, height } = (await page
          .locator(`[data-run="${step.scenario}-${variant}-1"] .plot`)
          .boundingBox())!;
        expect(y + (screen.width > 900 ? height : 0)).toBeLessThan(screen.height);
        expect(await overflowOf(page)).toBe(0);
        expect(await collidingLabels(page)).toEqual([]);
      }
      const text = await page.locator(".tour").textContent();
      for (const part of [step.failure, step.fixed, step.argument, step.answer]) expect(text).toContain(part);
      expect(await page.locator(":focus").getAttribute("role")).toBe("switch");
    }
  },
);

test.each([1280, 390])("at %i px, the list of findings shows the whole of each", async (width) => {
  const page = await open("results#S07-plain-1", { width, height: 720 });
  const list = page.getByRole("combobox", { name: "Finding" }).first();
  const optionCount = await list.locator("option").count();
  expect(optionCount).toBeGreaterThan(1);
  for (let index = 0; index < optionCount; index++) {
    await list.selectOption({ index });
    const { shownPx, neededPx, isWrapped } = await list.evaluate((select: HTMLSelectElement) => {
      const copy = select.cloneNode() as HTMLSelectElement;
      copy.append(select.selectedOptions[0]!.cloneNode(true));
      copy.style.cssText = "position: absolute; max-width: none; white-space: nowrap";
      select.after(copy);
      const [neededPx, lineHeight] = [copy.offsetWidth, copy.offsetHeight];
      copy.remove();
      return { shownPx: select.offsetWidth, neededPx, isWrapped: select.offsetHeight > lineHeight };
    });
    expect(isWrapped || shownPx >= neededPx, `${shownPx} of ${neededPx} px`).toBe(true);
  }
  expect(await overflowOf(page)).toBe(0);
});

test("the way back from the details of a case leads to that case", async () => {
  const page = await open("results");
  await page.locator(".tour-steps a", { hasText: "Node restart" }).click();
  await page.getByRole("switch").press("Space");
  await page.locator('[data-run="S14-guarded-1"] > a').click();
  await page.locator('.comparison [data-run="S14-plain-1"]').waitFor();
  await page.getByRole("link", { name: "Overview" }).click();

  await expect.poll(() => page.locator(":focus").getAttribute("href")).toBe("#S14-guarded-1");
  expect(await page.getByRole("switch").isChecked()).toBe(true);
});

test.each(["results", "other-ttl"])(
  "in %s, each lock's result links to the run that decides it",
  async (folder) => {
    const page = await open(folder);
    const links = page.getByRole("row", { name: "3 Clock jump" }).getByRole("link");
    expect(await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")))).toEqual([
      "#S07-guarded-jump-1",
      "#S07-coordinator-1",
      "#S07-fenced-1",
    ]);
    await links.nth(1).click();

    expect(await page.locator('.comparison [data-run="S07-coordinator-1"]').innerText()).toContain(
      "our coordinator",
    );
  },
);

test("with other settings, the cases are in the article's order, each failure beside its fix", async () => {
  const page = await open("other-ttl");
  expect(await page.locator(`a[href="${ARTICLE_URL}"]`).count()).toBe(1);
  expect(await page.locator(".case h2").allTextContents()).toEqual(
    KLEPPMANN_CASES.map(({ claim }, index) => `Case ${index + 1}. ${claim}`),
  );
  expect(await page.locator(".case > p").allTextContents()).toEqual(
    TOUR.flatMap(({ argument, answer }) => [`Kleppmann: ${argument}`, `antirez: ${answer}`]),
  );
  const links = page.locator(".case a");
  expect(await links.evaluateAll((all) => all.map((link) => link.getAttribute("href")))).toEqual(
    KLEPPMANN_CASES.flatMap(({ scenario, failingVariant, mitigatedVariant }) =>
      [failingVariant, mitigatedVariant].map((variant) => `#${scenario}-${variant}-1`),
    ),
  );
  expect((await links.nth(0).boundingBox())!.y).toBe((await links.nth(1).boundingBox())!.y);
});

test("the keyboard filters the runs, opens one next to its mitigation and returns", async () => {
  const page = await open("list");
  expect(await page.getByRole("link").count()).toBe(8);
  // The table of faults comes first, and has a link to each run.
  for (let count = 0; count <= 4; count++) await page.keyboard.press("Tab");
  await page.keyboard.type("s07");
  await expect.poll(() => page.getByRole("link").count()).toBe(4 + 2);
  for (const key of ["Tab", "Tab", "Enter"]) await page.keyboard.press(key);

  await page.locator('[data-run="S07-plain-1"] .plot .is-stale').waitFor();
  expect(await page.locator('[data-run="S07-fenced-1"] .on-rejected').textContent()).toContain("token 1");
  expect(await page.locator(".run .command").first().textContent()).toContain("run S07 --variant plain");

  await page.keyboard.press("Enter");
  await expect.poll(() => page.locator(":focus").getAttribute("href")).toBe("#S07-plain-1");
  await page.getByLabel("Result").selectOption("Lock broke");
  await expect.poll(() => page.getByRole("link").count()).toBe(4 + 1);
});

test("the timeline gives details on focus and hover, and zooms and pans", async () => {
  const page = await open("results#S07-plain-1");
  const plot = page.locator(".plot").first();
  const details = () => page.getByRole("tooltip").textContent();
  const reset = page.getByRole("button", { name: "Reset" }).first();
  await plot.focus();
  await page.keyboard.press("Tab");
  await page.keyboard.press("Shift+Tab");
  await expect.poll(details).toMatch(/^Violation/);
  for (let lane = 0; lane < 3; lane++) await page.keyboard.press("ArrowDown");
  await expect.poll(details).toContain("+2000");
  await plot.locator(".is-lease").last().hover();
  await expect.poll(details).toContain("W2/1");

  const axis = () => plot.locator(".axis").innerHTML();
  const opening = await axis();
  const pinch = () => plot.dispatchEvent("wheel", { deltaY: -50, ctrlKey: true, clientX: 300 });
  const drag = () => plot.dragTo(plot, { targetPosition: { x: 100, y: 100 } });
  for (const act of [() => plot.press("+"), drag, pinch]) {
    const before = await axis();
    await act();
    await expect.poll(axis).not.toBe(before);
  }
  await reset.press("Enter");
  await expect.poll(axis).toBe(opening);
});

test("an evaluation has charts, prints light, and opens a cell's timeline", async () => {
  const page = await open("evaluation", { dark: true });
  const scheme = () => page.evaluate(() => getComputedStyle(document.documentElement).colorScheme);
  await page.getByText("Measurements under each fault").click();
  expect(await page.locator("#matrix a").count()).toBe(24);
  expect(await page.locator(".chart .measure").count()).toBe(4);
  await page.getByLabel("Fault", { exact: true }).selectOption("no fault");
  await expect
    .poll(() => page.locator("#availability svg").getAttribute("aria-label"))
    .toContain("One Redis: none");

  await page.getByRole("link", { name: "Redlock on three servers, paused holder: Two holders" }).click();
  await page.locator('[data-run="redlock-3-holder-paused-worst-1"] .plot .is-stale').waitFor();
  expect(await scheme()).toBe("dark");
  await page.emulateMedia({ media: "print" });
  expect(await scheme()).toBe("light");
});

test("the answers of an evaluation follow the reader's numbers", async () => {
  const page = await open("evaluation");
  const lockStep = () => page.locator("#answer .lead").textContent();
  const firstStep = () => page.locator("#answer li").first().textContent();
  await page.getByLabel("Minutes to repair").fill("30");
  await page.getByLabel("Faults per server").fill("4");
  await page.getByLabel("Cost of a server").fill("600");
  await page.getByLabel("Cost of a minute").fill("50");
  await expect.poll(lockStep).toMatch(/^(Use|Keep) Redlock on three servers/);
  expect(await page.locator("#change").textContent()).toContain("a minute down costs under 10");
  expect(await page.locator("#costs .cost-line").count()).toBe(2);
  expect(await page.locator("#costs .break-even").allTextContents()).toEqual(["10"]);
  const pointX = async () => (await page.locator("#costs .own-point").boundingBox())!.x;
  const breakEvenX = async () => (await page.locator("#costs .break-even line").boundingBox())!.x;
  expect(await pointX()).toBeGreaterThan(await breakEvenX());
  await page.getByLabel("Cost of a minute").fill("5");
  await expect.poll(lockStep).toMatch(/^Use one Redis/);
  expect(await pointX()).toBeLessThan(await breakEvenX());
  await page.getByText("Servers that you already run").click();
  const running = page.getByRole("checkbox", { name: "Redlock on three servers, with our coordinator" });
  await running.check();
  await expect.poll(lockStep).toMatch(/Redlock on three servers/);
  expect(await page.locator("#set-ups").textContent()).toContain("Redlock on three servers (today)");
  expect(await page.locator("#bars .legend").textContent()).toContain("Change");
  await running.uncheck();
  await page.getByLabel("Your case").selectOption("A second holder does damage");
  await expect.poll(firstStep).toMatch(/^Protect the data/);
  await page.getByLabel("Your case").selectOption("All effects are in one database");
  await expect.poll(firstStep).toMatch(/^Use a transaction/);
});

test("a refused number gets its message and no answer, and the address keeps what was typed", async () => {
  const page = await open("evaluation");
  const answer = () => page.locator(".advice").textContent();
  const alerts = () => page.getByRole("alert").allTextContents();
  expect(await answer()).toContain('"Cost of a server per year"');
  expect(await page.locator("#decision").textContent()).not.toMatch(/costPer|Ms\b|--profile/);

  for (const [text, reason] of [
    ["-5", "it must not be negative"],
    ["1e30", "it is too large to calculate with"],
    ["1,5", "it must be a number, such as 1,200 or 0.5"],
  ] as const) {
    await page.getByLabel("Cost of a minute").fill(text);
    await expect.poll(alerts).toEqual([`"Cost of a minute down" is wrong (${reason}).`]);
    expect(await page.locator("#answer, #set-ups, #costs").count()).toBe(0);
  }

  await page.getByLabel("Cost of a minute").fill("50");
  await page.getByLabel("Minutes to repair").fill("30");
  await page.getByLabel("Faults per server").fill("4");
  await page.getByLabel("Cost of a server").fill("600");
  await page.getByLabel("Your case").selectOption("A duplicate only wastes work");
  await page.getByText("Servers that you already run").click();
  await page.getByRole("checkbox", { name: "One Redis", exact: true }).check();
  await expect.poll(answer).toMatch(/^Use Redlock on three servers.*1,200 for servers/);
  const before = await answer();
  await page.reload();
  (opened.at(-1)!.requests as string[]).pop();

  await expect.poll(answer).toBe(before);
  expect(await page.getByLabel("Minutes to repair").inputValue()).toBe("30");
});

test("an evaluation has a bar for each lock, which says if a part of its cost is unknown", async () => {
  const page = await open("evaluation");
  const totals = () => page.locator("#bars .total").allTextContents();
  expect(await totals()).toEqual([]);
  await page.getByLabel("Cost of a server").fill("600");
  await expect.poll(totals).toEqual(["600 or more", "1,800 or more"]);
  const [one, three] = await page
    .locator("#bars .bar span")
    .evaluateAll((parts) => parts.map((part) => part.clientWidth));
  expect(three! / one!).toBeCloseTo(3, 1);

  await page.getByLabel("Minutes to repair").fill("30");
  await page.getByLabel("Faults per server").fill("4");
  await page.getByLabel("Cost of a minute").fill("10000000");
  await page.locator("#answer strong").waitFor();
  expect(await totals()).toEqual(await page.locator(".sums td:last-child").allTextContents());
  expect(await page.locator("#answer strong").textContent()).toBe(
    `${await page.locator("#bars .choice .total").textContent()} a year`,
  );
  expect(await page.locator("#costs .axis text").allTextContents()).toContain("10 million");
  await page.getByLabel("Seconds that a crash").fill("60");
  await expect.poll(totals).toContain("ruled out");
  expect(await page.locator("#bars .lock", { hasText: "ruled out" }).locator(".bar span").count()).toBe(0);

  await page.getByLabel("Your case").selectOption("All effects are in one database");
  await expect.poll(() => page.locator(".choice, #costs").count()).toBe(0);
});

releaseTest(
  "a lock without a total has no bar, and the first screen asks for the missing number",
  async () => {
    const profile = {
      resource: "neither",
      ttlMs: "5m",
      holdMs: "2d",
      locksPerDay: 0.4,
      repairMs: "10m",
      faultsPerServerPerYear: 4,
      costPerServerPerYear: 600,
      costPerMinuteDown: 0.5,
      costPerIncident: 3000,
    };
    writeFileSync(join(cwd, "long-job.json"), JSON.stringify(profile));
    const command = "evaluate --from --profile long-job.json --out long-job";
    expect(await redlockLab(command.split(" "), { cwd })).toMatchObject({ exitCode: 0 });
    const page = await open("long-job", { width: 1280, height: 720 });
    const partsOf = (title: string) =>
      page.locator("#bars .lock", { hasText: title }).locator(".bar span").count();
    const { y, height } = (await page.getByText('give "Seconds for a failover"').first().boundingBox())!;

    expect(y + height).toBeLessThan(720);
    expect(await page.locator("#bars .total").allTextContents()).toContain("1,200 or more");
    expect(await partsOf("Managed Redis")).toBe(0);
    expect(await partsOf("Redlock on three servers")).toBeGreaterThan(0);
  },
);

test.each([
  { width: 1280, advice: "#answer .lead" },
  { width: 390, advice: "#reminder" },
])(
  "at $width px, the advice of an evaluation stays in view at the end of the form",
  async ({ width, advice }) => {
    const page = await open("evaluation", { width, height: 600 });
    await page.getByText("Further faults per year").click();
    await page.locator("#numbers input").last().fill("1");
    const { y, height } = (await page.locator(advice).boundingBox())!;

    expect(await page.evaluate(() => scrollY)).toBeGreaterThan(200);
    expect(y).toBeGreaterThanOrEqual(0);
    expect(y + height).toBeLessThan(600);
    expect(await page.locator(advice).textContent()).toBe(await page.locator("#answer .lead").textContent());
  },
);

releaseTest(
  "the folds of an evaluation open for printing, and on the way back from a cell's address",
  async () => {
    const page = await open("evaluation#single/clock-jump");
    const openFolds = () => page.locator(".fold[open]").evaluateAll((folds) => folds.map(({ id }) => id));
    expect(await openFolds()).toEqual([]);
    await page.getByRole("link", { name: "Overview" }).click();
    await expect.poll(() => page.locator(":focus").getAttribute("href")).toBe("#single/clock-jump");

    await page.evaluate(() => dispatchEvent(new Event("beforeprint")));
    expect(await openFolds()).toEqual(["assumptions", "designs", "measurements"]);
    await page.evaluate(() => dispatchEvent(new Event("afterprint")));
    expect(await openFolds()).toEqual(["measurements"]);
  },
);

releaseTest(
  "the legend of a timeline in an evaluation has the colours and the words of its bars",
  async () => {
    const page = await open("evaluation#single/clock-jump");
    const fillOf = (selector: string) =>
      page
        .locator(selector)
        .first()
        .evaluate((shape) => getComputedStyle(shape).fill);
    for (const kind of ["lease", "section"]) {
      const entry = await page.locator(`.timeline .legend li:has(.is-${kind})`).textContent();
      expect(await fillOf(`.legend .is-${kind}`)).toBe(await fillOf(`.plot .is-${kind}`));
      expect(await page.locator(`.plot .on-${kind}`).first().textContent()).toContain(entry!.toLowerCase());
    }
    expect(await page.locator(".legend .worker").allTextContents()).toEqual(
      expect.arrayContaining(["W1", "W2"]),
    );
  },
);

releaseTest(
  "the decision on the shipped run prints on one sheet, with its chart and assumptions",
  async () => {
    const profile = join(import.meta.dirname, "../../examples/profile.json");
    await redlockLab(["evaluate", "--from", "--profile", profile, "--out", "shipped"], { cwd });
    const page = await open("shipped");
    await page.locator("#costs .own-point").waitFor();
    expect(await page.locator("h1").textContent()).toMatch(/^Is Redlock worth five servers\? No: use/);
    await page.addStyleTag({
      content: ".overview > :not(#decision) { display: none } .sheet { break-after: auto }",
    });

    for (const format of ["A4", "Letter"])
      expect((await page.pdf({ format })).toString("latin1").match(/\/Type \/Page\b/g)).toHaveLength(1);
  },
);

releaseTest("the shipped page asks for a missing TTL, and no cell of a matrix overflows", async () => {
  const prices = { repairMs: "15m", failoverMs: "35s", faultsPerServerPerYear: 3, costPerMinuteDown: 200 };
  writeFileSync(
    join(cwd, "no-ttl.json"),
    JSON.stringify({ ...prices, costPerServerPerYear: 1400, costPerIncident: 5000 }),
  );
  await redlockLab(["evaluate", "--from", "--profile", "no-ttl.json", "--out", "no-ttl"], { cwd });
  const page = await open("no-ttl");
  const decision = () => page.locator("#decision").textContent();
  await page.getByText("Measurements under each fault").click();
  const overflowing = await page
    .locator(".matrix .cell")
    .evaluateAll((cells) => cells.filter((cell) => cell.scrollWidth > cell.clientWidth).length);

  expect(overflowing).toBe(0);
  expect(await decision()).toContain("assumes a TTL of 2.0 s");
  await page.getByLabel("TTL").fill("90");
  await expect.poll(decision).toContain("Use managed Redis with a restart guard");
  expect(await decision()).not.toContain("assumes a TTL");
  await page.getByLabel("Seconds of work").fill("2");
  await page.getByLabel("Locks per day").fill("10");
  await expect
    .poll(() => page.locator("#inputs").textContent())
    .toMatch(/TTL is 90 s, the work takes 2.0 s,.* 10 locks a day/);
});

test.each(sample(["results"], ["results", "list", "evaluation"]))("%s fits into 400 px", async (folder) => {
  const page = await open(folder, { width: 400 });
  for (const summary of await page.locator(".fold > summary").all()) await summary.click();
  expect(await overflowOf(page)).toBe(0);
  await page.getByRole("link").last().click();
  await page.locator(".plot").first().waitFor();
  expect(await overflowOf(page)).toBe(0);
});

test("names and titles stay text", async () => {
  const name = "</script></title><!--<b id=markup>$&é";
  const run = JSON.parse(JSON.stringify(s14Result()).replaceAll(/W1|orders|plain/g, () => name)) as RunResult;
  writePage(join(cwd, "names"), runsPage({ runs: [{ ...run, title: name }], command: name }));
  const page = await open("names", { width: 400 });

  expect(await page.title()).toContain(name);
  expect(await page.locator("h1").textContent()).toBe(name);
  expect(await page.locator(".outcome").textContent()).toContain(name);
  expect(await page.locator("#markup").count()).toBe(0);
  expect(await overflowOf(page)).toBe(0);
});

test("a long history opens on its violation and says that it is partial", async () => {
  const run = longRun(250);
  writePage(join(cwd, "long"), runsPage({ runs: [run] }));
  const page = await open("long");

  await page.locator(".plot .is-stale").first().waitFor();
  expect(await page.locator(".timeline .note").textContent()).toContain(String(run.events.length));
});

test("a finding stands once, above its timeline, with its code set as code", async () => {
  const lock = join(import.meta.dirname, "../../examples/first-lock/lock.mjs");
  await redlockLab(["run", "S01", "--variant", "plain", "--strategy", lock, "--out", "finding"], { cwd });
  const page = await open("finding", { width: 390 });
  const text = await page.locator("main").innerText();
  const fix = await page.locator(".outcome pre", { hasText: "redis.call" }).boundingBox();

  expect(text.match(/without checking whose key/g)).toHaveLength(1);
  expect(text).toMatch(/first-lock\/lock.mjs:9\n.*\n> +9 \| +await redis.del\(name\);/);
  expect(text).not.toMatch(/W2\/1/);
  expect(fix!.y).toBeLessThan((await page.locator(".timeline").boundingBox())!.y);
  expect(await page.locator(".label.on-command").allTextContents()).toContain("W1 DEL");
  expect(await collidingLabels(page)).toEqual([]);
});

test("a long step of a story wraps within its own column", async () => {
  const page = await open("results#S07-plain-1");
  const rows = await page
    .locator(".note:visible .story")
    .first()
    .evaluate((story) => {
      story.style.width = "50ch";
      const range = document.createRange();
      return [...story.childNodes].map((step) => {
        range.selectNodeContents(step);
        const [first, ...others] = range.getClientRects();
        return others.filter(({ top }) => top > first!.top).map(({ left }) => left - first!.left);
      });
    });

  expect(rows.flat().length).toBeGreaterThan(0);
  expect(Math.min(...rows.flat())).toBeGreaterThan(60);
});
