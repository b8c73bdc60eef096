/** Tests need no types, so `npm run check` leaves them out. A few assert through the compiler, and are checked here. */
import ts from "typescript";
import { expect, test } from "vitest";
import { packageFile, packageRoot } from "../../harness/execution/infra/paths.ts";

/** A matcher for types, or a mapped type or a Record that demands one example of each kind. */
const TYPE_ASSERTION =
  /expectTypeOf[<(]|\[\w+ in \w+\]:|(?:const \w+: (?:Readonly<)?|satisfies )Record<[A-Z]/;

test("the type assertions in the tests hold", () => {
  const { config } = ts.readConfigFile(packageFile("tsconfig.json"), ts.sys.readFile);
  const { fileNames, options } = ts.parseJsonConfigFileContent(config, ts.sys, packageRoot());
  const files = fileNames.filter(
    (file) => /\.(test|fixture)\.ts$/.test(file) && TYPE_ASSERTION.test(ts.sys.readFile(file)!),
  );
  const program = ts.createProgram(files, { ...options, noEmit: true });
  const errors = files.flatMap((file) => program.getSemanticDiagnostics(program.getSourceFile(file)));

  expect(files).toContain(packageFile("harness/model/faults/fault-names.test.ts"));
  expect(files).toContain(packageFile("harness/model/plan/validate-plan.test.ts"));
  expect(files).toContain(packageFile("tests/execution/determinism/search.release.test.ts"));
  expect(ts.formatDiagnostics(errors, ts.createCompilerHost(options))).toBe("");
});
