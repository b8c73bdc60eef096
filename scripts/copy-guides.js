// Copies the recipes, and the pages that src/README.md names, into src/ while the coordinator is packed. The pages also
// link to pages of the lab, which are not in that package, so those links become plain text.
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";

const root = join(import.meta.dirname, "..");
const read = (path) => readFileSync(join(root, path), "utf8");

const guides = new Set(read("src/README.md").match(/docs\/[a-z/-]+\.md|CHANGELOG\.md/g));
const LINK_TO_FILE = /\[([^\]]+)\]\((?!https?:)([^)#]+)[^)]*\)/g;

for (const guide of guides) {
  const isShipped = (path) => guides.has(posix.join(posix.dirname(guide), path));
  const page = read(guide).replaceAll(LINK_TO_FILE, (link, text, path) => (isShipped(path) ? link : text));
  mkdirSync(dirname(join(root, "src", guide)), { recursive: true });
  writeFileSync(join(root, "src", guide), page);
}

cpSync(join(root, "examples/recipes"), join(root, "src/examples/recipes"), { recursive: true });
