/** The simulator loads a lock together with the application around it. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { WholeStack } from "../../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { hasEvent } from "../../../harness/model/history/events-of.ts";
import { writeDecoratedApp } from "./applications.fixture.ts";
import { scheduleOf, useLockFolder } from "./locks.fixture.ts";

const locks = useLockFolder();
const { folder, lock, write } = locks;
const stack = new WholeStack();
afterAll(() => stack.close());
const grants = (strategy: string) => hasEvent(stack.simulate(scheduleOf(strategy)), "acquire-granted");

function writePackage(project: string, name: string, source: string): void {
  mkdirSync(join(folder, project, "node_modules", name), { recursive: true });
  write(`${project}/node_modules/${name}/index.js`, source);
}

test("the project's TypeScript writes the decorator metadata, also beside imported interfaces", () => {
  expect(grants(writeDecoratedApp(locks, "nest"))).toBe(true);
});

test.each([
  ["awaits", "await 0;", 'new (Reflect.getMetadata("design:paramtypes", Locks)[0])().check();'],
  ["lacks-a-file", 'import "./generated";', ""],
])("a lock loads if the file of a parameter's type %s", (name, start, use) => {
  writeDecoratedApp(locks, name);
  write(`${name}/late.ts`, `${start} export class Late { check() {} }`);
  const top = `import "reflect-metadata"; import { Late } from "./late";
    const mark = () => {}; @mark class Locks { constructor(late: Late) {} } ${use}`;

  expect(grants(lock({ top }, `${name}/lock.ts`))).toBe(true);
});

test("without a compiler for the metadata, the error advises the compiled output", () => {
  const own = new WholeStack();
  onTestFinished(() => own.close());
  writePackage("native", "typescript", 'exports.version = "7.0.0";');
  const plan = scheduleOf(writeDecoratedApp(locks, "native"));

  expect(() => own.simulate(plan)).toThrow(/billing\.ts without the emitDecoratorMetadata.*compiled output/);
});

test.each(["import.meta.url", "__dirname", 'import("node:os")'])(
  "a file with %s keeps its tsconfig",
  (place) => {
    mkdirSync(join(folder, "located"), { recursive: true });
    write("located/tsconfig.json", '{ "compilerOptions": { "experimentalDecorators": true } }');
    const top = `const mark = () => {}; export class Locks { place = ${place}; constructor(@mark guard: string) {} }`;

    expect(grants(lock({ top }, `located/${place.length}.ts`))).toBe(true);
  },
);

test.each([
  [
    "agent",
    'new (require("https").Agent)({ keepAlive: true })',
    'require("https").get("https://127.0.0.1:1", { agent: it })',
  ],
  [
    "pool",
    'new (class extends require("http").Agent {})()',
    'it.createConnection({ host: "127.0.0.1", port: 1 })',
  ],
  ["statsd", 'require("dgram").createSocket("udp4").bind(0).unref()', 'it.send("x", 1, "127.0.0.1")'],
  ["health", 'require("http").createServer()', 'it.listen(0, "127.0.0.1")'],
  ["names", 'new (require("dns").promises.Resolver)()', 'it.resolve4("localhost")'],
])("the package %s may build its client, and is named when it sends", (name, build, send) => {
  writePackage("app", name, `const it = ${build}; exports.send = () => ${send};`);
  const top = `import client from "${name}";`;
  const onAcquire = "try { client.send(); } catch {}";

  expect(grants(lock({ top }, `app/idle-${name}.mjs`))).toBe(true);
  expect(() => grants(lock({ top, onAcquire }, `app/busy-${name}.mjs`))).toThrow(
    new RegExp(`package ${name} .*${name}/index.js.*busy-${name}.mjs`),
  );
});

test("the slowest import is named, and only if it is slow", () => {
  const adviceFor = (name: string, rounds: number) => {
    writePackage("app", name, `require("crypto").pbkdf2Sync("a", "b", ${rounds}, 8, "sha512");`);
    const plan = scheduleOf(lock({ top: `import "${name}";` }, `app/${name}-user.mjs`));
    for (let run = 0; run < 6; run++) stack.simulate(plan);
    return stack.slowImports;
  };

  expect(adviceFor("heavy", 60_000)).toContain("The slowest is the package heavy (");
  expect(adviceFor("light", 1)).toBeUndefined();
});

test("a package manager that patches require and fs, as Yarn does, never sees a simulated process", () => {
  const hooks = write(
    "package-manager.mjs",
    `import fs from "node:fs"; import Module from "node:module";
    const pids = new Set();
    for (const [owner, name] of [[Module, "_load"], [fs, "readFileSync"]]) {
      const real = owner[name];
      owner[name] = (...given) => (pids.add(process.pid), real.apply(owner, given));
    }
    export const report = () => [...pids];`,
  );
  const own = new WholeStack({ hooks });
  onTestFinished(() => own.close());

  own.simulate(
    scheduleOf(lock({ top: 'import "node:path"; import fs from "node:fs"; fs.readFileSync(__filename);' })),
  );

  expect(own.report()).toEqual([process.pid]);
});

test("an import may compile WebAssembly and ask for the terminal's size, as AdonisJS does", () => {
  const top = `const bytes = Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0);
    if (!process.stdout.columns || !process.stdout.rows) throw new Error("no size");
    Object.keys((await WebAssembly.compile(bytes).then(WebAssembly.instantiate)).exports);
    Object.keys((await WebAssembly.instantiate(bytes)).instance.exports);`;

  expect(grants(lock({ top }, "lexer.mjs"))).toBe(true);
});
