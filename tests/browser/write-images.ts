/** `npm run docs:images -- EVALUATION`: takes the screenshots in docs/images. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { CLI_SCRIPT } from "../cli/redlock-lab.fixture.ts";
import { launchChromium } from "./chromium.ts";

const [evaluation] = process.argv.slice(2);
if (evaluation === undefined) throw new Error("Name the results folder of `evaluate --backend local`.");

const IMAGES = [
  { name: "two-holders", command: ["playground"], fragment: "#case=3", selector: ".pg-result" },
  { name: "timeline", command: ["run", "S07", "--variant", "plain,fenced"], selector: ".comparison" },
  { name: "break-even", command: ["report", evaluation], selector: "#costs" },
];
const STYLE =
  ".toolbar, .hint, .outcome .note, .run > footer, .pg .checks, .pg-export { display: none } .card { margin: 0 } #costs { width: 930px }";

const folder = mkdtempSync(join(tmpdir(), "redlock-lab-images-"));
const browser = await launchChromium();
try {
  const page = await browser.newPage({ viewport: { width: 1280, height: 1000 } });
  for (const { name, command, fragment = "", selector } of IMAGES) {
    execFileSync(process.execPath, [CLI_SCRIPT, ...command, "--out", join(folder, name)]);
    await page.goto(pathToFileURL(join(folder, name, "index.html")).href + fragment);
    await page.locator(`${selector} svg`).first().waitFor();
    await page.addStyleTag({ content: STYLE });
    await page.locator(selector).screenshot({ path: `docs/images/${name}.png` });
  }
} finally {
  await browser.close();
  rmSync(folder, { recursive: true });
}
