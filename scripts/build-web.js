// Bundles web/NAME/main.tsx into dist/web/NAME.js and NAME.css, and web/NAME/worker.ts into dist/web/NAME-worker.js.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";

const OUT = "dist/web";

const entryPoints = readdirSync("web")
  .flatMap((name) => [
    { in: `web/${name}/main.tsx`, out: name },
    { in: `web/${name}/worker.ts`, out: `${name}-worker` },
  ])
  .filter((entry) => existsSync(entry.in));

/** The lab loads its Node.js-only parts with `import()`, which a page never reaches. */
const skipDynamicImports = {
  name: "skip-dynamic-imports",
  setup: ({ onResolve }) =>
    onResolve({ filter: /./ }, ({ kind }) => (kind === "dynamic-import" ? { external: true } : undefined)),
};

const { outputFiles, metafile } = await build({
  entryPoints,
  outdir: OUT,
  bundle: true,
  minify: true,
  format: "iife",
  target: "es2023",
  tsconfig: "web/tsconfig.json",
  plugins: [skipDynamicImports],
  metafile: true,
  write: false,
});

/** A comment with the licence of every package in a bundle. Packages with the same text share one copy. */
function licenceNotices(inputs) {
  const folders = Object.keys(inputs).flatMap(
    (path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  );
  const packagesByText = new Map();
  for (const folder of new Set(folders)) {
    const file = readdirSync(folder).find((name) => /^licen[cs]e/i.test(name));
    if (file === undefined) throw new Error(`${folder} has no licence file, so it cannot be bundled.`);
    const text = readFileSync(join(folder, file), "utf8").trim().replaceAll("*/", "* /");
    packagesByText.set(text, [...(packagesByText.get(text) ?? []), folder.split("node_modules/").at(-1)]);
  }
  return [...packagesByText].map(([text, names]) => `/*! ${names.join(", ")}\n\n${text}\n*/\n`).join("");
}

mkdirSync(OUT, { recursive: true });
for (const { path, text } of outputFiles) {
  // esbuild's keys use "/" on Windows too.
  const { inputs } = metafile.outputs[`${OUT}/${basename(path)}`];
  writeFileSync(path, text + licenceNotices(inputs));
}
