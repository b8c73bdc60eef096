import { expect, test } from "vitest";
import { withOptionalTypes } from "./type-imports.ts";

test.each([
  ["{ A as B }", 'typeof B !== "undefined" && B', ".A"],
  ["B", 'typeof B === "undefined" ? Object : B', ".default"],
  ["{ A, B }", 'typeof B === "undefined" || typeof B.C === "undefined" ? Object : B.C', ".B?.C"],
])("metadata no longer needs the import %s", (names, metadata, member) => {
  const rewritten = withOptionalTypes(`import ${names} from "./types";\nuse(${metadata});`);

  expect(rewritten).toContain(`use((__labTypes0${member} ?? Object));`);
});
