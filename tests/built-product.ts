/**
 * A test imports `harness/x.ts`, and gets `dist/harness/x.js`. Node.js loads that file itself, which is faster than
 * through Vitest. The code also runs faster, because Vitest turns each use of an import into the call of a getter.
 */
import { existsSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import type { Plugin } from "vitest/config";

const ROOT = join(import.meta.dirname, "..");

export const builtProduct: Plugin = {
  name: "built-product",
  enforce: "pre",
  config: () => ({ test: { server: { deps: { external: [/\/dist\/.*\.js$/] } } } }),
  resolveId(specifier, importer) {
    if (importer === undefined || !specifier.startsWith(".") || !specifier.endsWith(".ts")) return undefined;
    const source = resolve(dirname(importer), specifier);
    const built = join(ROOT, "dist", relative(ROOT, source).replace(/\.ts$/, ".js"));
    return existsSync(source) && existsSync(built) ? built : undefined;
  },
};
