import { runInNewContext } from "node:vm";
import { transformSync } from "esbuild";
import { expect, test, vi } from "vitest";
import { withLazyTypes } from "./type-imports.ts";

test.each([
  ["{ A as B }", 'typeof (_a = typeof B !== "undefined" && B) === "function" ? _a : Object', Map],
  ["B", 'typeof B === "undefined" ? Object : B', Set],
  ["* as B", "B.A", Map],
  ["{ A, B }", 'typeof B === "undefined" || typeof B.C === "undefined" ? Object : B.C', Object],
])("metadata loads the import %s only when it is read", (names, type, expected) => {
  const compiled = `import ${names} from "./types";\nvar _a; _ts_metadata("design:paramtypes", [\n${type}, void 0\n]);`;
  const { code } = transformSync(withLazyTypes(compiled, "commonjs"), { loader: "ts", format: "cjs" });
  const require = vi.fn(() => ({ __esModule: true, A: Map, default: Set }));
  const metadata = (_key: string, types: unknown) => types;
  const types: unknown[] = runInNewContext(code, { require, Object, Reflect: { metadata } });

  expect(require).not.toHaveBeenCalled();
  expect([...types]).toEqual([expected, undefined]);
});
