/** Installing the coordinator alone brings it and ioredis, and nothing of the lab. */
import { existsSync, readFileSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { describeCommonJs } from "./commonjs.fixture.ts";
import { testPackaging } from "./packaging.fixture.ts";
import { packAndInstall, type PackedProject } from "./packed-project.fixture.ts";
import { describeShipping } from "./shipped.fixture.ts";

const repository = join(import.meta.dirname, "..", "..");
const source = join(repository, "src");

interface Tree {
  /** Absent for an optional peer that is not there. */
  readonly version?: string;
  readonly dependencies?: Readonly<Record<string, Tree>>;
}

const installed = ({ dependencies = {} }: Tree = {}): readonly string[] =>
  Object.keys(dependencies).filter((name) => dependencies[name]?.version !== undefined);

describe("the packed coordinator", () => {
  let project: PackedProject;

  beforeAll(async () => {
    project = await packAndInstall(source);
  }, 180_000);

  afterAll(async () => {
    await project.dispose();
    await rm(join(source, "dist"), { recursive: true, force: true });
  });

  test("depends on ioredis alone", async () => {
    const { stdout } = await project.run("npm", "ls", "--json", "--depth", "1");
    const tree = JSON.parse(stdout) as Tree;

    expect(installed(tree)).toEqual(["@redlock-lab/coordinator"]);
    expect(installed(tree.dependencies?.["@redlock-lab/coordinator"])).toEqual(["ioredis"]);
  });

  test("includes nothing of the lab", async () => {
    const lock = (await project.readJson("package-lock.json")) as { packages: Record<string, unknown> };
    const manifest = JSON.parse(await readFile(join(repository, "package.json"), "utf8")) as {
      dependencies: Record<string, string>;
    };
    const laboratory = Object.keys(manifest.dependencies).filter((name) => name !== "ioredis");
    const present = Object.keys(lock.packages);

    expect(laboratory.filter((name) => present.includes(`node_modules/${name}`))).toEqual([]);
  });

  test("contains only code, types and documents", async () => {
    const needed =
      /^package\/(package[.]json|(README|CHANGELOG)[.]md|LICENSE|examples\/recipes\/[^/]+|docs\/.+[.]md|dist\/[^ ]+(?<![.](test|fixture))[.](c?js|d[.]c?ts))$/;

    expect((await project.files()).filter((file) => !needed.test(file))).toEqual([]);
  });

  test("includes the recipes and the alert rules", async () => {
    const recipes = ["leader.mjs", "once-per-tick.mjs", "alerts.yml"];

    expect(await project.files()).toEqual(
      expect.arrayContaining(recipes.map((name) => `package/examples/recipes/${name}`)),
    );
  });

  test("includes the documents that it names, without dead links", async () => {
    const root = join(project.folder, "node_modules", "@redlock-lab", "coordinator");
    const readIn = (path: string) => readFileSync(join(root, path), "utf8");
    const documents = (await project.files())
      .filter((file) => file.endsWith(".md"))
      .map((file) => file.replace("package/", ""));
    const named = ["README.md", "dist/drop-in.d.ts", "dist/opentelemetry.d.ts"].flatMap((path) =>
      [...readIn(path).matchAll(/\bdocs\/[\w/-]+[.]md/g)].map(([document]) => document),
    );
    const links = documents.flatMap((document) =>
      [...readIn(document).matchAll(/\]\((?!#|https?:)([^)#]+)/g)].map(([, path = ""]) =>
        join(dirname(document), path),
      ),
    );

    expect(documents.toSorted()).toEqual(["CHANGELOG.md", "README.md", ...new Set(named.toSorted())]);
    expect(links.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  });

  test("can be imported", async () => {
    await project.write(
      "use.js",
      `import { Redlock, RedlockError } from "@redlock-lab/coordinator";
       console.log(typeof Redlock, typeof RedlockError);`,
    );

    expect(await project.run("node", "use.js")).toMatchObject({ code: 0, stdout: "function function\n" });
  });

  test("can be required by CommonJS", async () => {
    await project.write(
      "use.cjs",
      `const { Redlock } = require("@redlock-lab/coordinator");
       const { ExecutionError } = require("@redlock-lab/coordinator/drop-in");
       console.log(typeof Redlock, typeof ExecutionError);`,
    );

    expect(await project.run("node", "use.cjs")).toEqual({
      code: 0,
      stdout: "function function\n",
      stderr: "",
    });
  });

  test("has types that a strict project accepts", async () => {
    await project.write(
      "use.ts",
      `import { Redlock, createNodes } from "@redlock-lab/coordinator";
       const redlock = new Redlock(createNodes(["redis://127.0.0.1:7001"]));
       const lock = await redlock.acquire("orders", 1000);
       const remaining: number = lock.remainingMs();
       console.log(remaining, lock.signal.aborted);`,
    );
    const compilerOptions = {
      module: "nodenext",
      target: "es2023",
      lib: ["es2023", "esnext.disposable"],
      strict: true,
      exactOptionalPropertyTypes: true,
      noEmit: true,
      skipLibCheck: true,
      types: ["node"],
      typeRoots: [join(repository, "node_modules", "@types")],
    };
    await project.write("tsconfig.json", JSON.stringify({ compilerOptions, files: ["use.ts"] }));

    const tsc = join(repository, "node_modules", "typescript", "bin", "tsc");

    expect(await project.run(tsc, "-p", "tsconfig.json")).toMatchObject({ code: 0, stdout: "" });
  });

  testPackaging("@redlock-lab/coordinator", () => project);

  // Last, because it installs more packages.
  describeCommonJs("@redlock-lab/coordinator", () => project);
  describeShipping("@redlock-lab/coordinator", () => project);
});
