/** Writes `index.html` from page data and the prebuilt browser bundle. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { compiledFile } from "../../execution/infra/paths.ts";
import { UsageError } from "../../model/errors.ts";
import { type DocumentParts, generatorTag, htmlDocument } from "../html/document.ts";
import type { Page } from "../html/page.ts";
import { attempt, makeFolder } from "./run-files.ts";

export function webAsset(name: string): string {
  return readFileSync(compiledFile(`web/${name}`), "utf8");
}

/** Whether the file is absent, or an earlier page of this kind. A full disk leaves it empty. */
export function isReplaceable(file: string, kind: DocumentParts["kind"]): boolean {
  const text = existsSync(file) ? attempt(file, () => readFileSync(file, "utf8")) : "";
  return text === "" || text.includes(generatorTag(kind));
}

/** The second name is for a folder that has an `index.html` of its own. */
const PAGE_NAMES = ["index.html", "redlock-lab-report.html"];

/** Returns the path of the file. @throws UsageError */
export function writePage(folder: string, page: Page): string {
  const html = htmlDocument({
    kind: "report",
    title: page.title,
    script: webAsset("report.js"),
    style: webAsset("report.css"),
    data: gzipSync(JSON.stringify(page)).toString("base64"),
    fallback: [
      ...(page.tour === undefined ? [] : [page.tour.headline]),
      ...page.verdicts.map(({ text }) => text),
      page.facts.join(" · "),
      "The full report needs JavaScript. If it does not appear, download this file and open it in a current browser.",
    ],
  });
  const file = PAGE_NAMES.map((name) => join(folder, name)).find((path) => isReplaceable(path, "report"));
  if (file === undefined) {
    throw new UsageError(
      `${PAGE_NAMES.join(" and ")} in ${folder} are not reports. Remove one, or name another folder with --out.`,
    );
  }
  attempt(folder, () => makeFolder(folder));
  attempt(file, () => writeFileSync(file, html));
  return file;
}
