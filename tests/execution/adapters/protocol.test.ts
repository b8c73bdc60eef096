import { readFileSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { fakeContext } from "../../../harness/cli/cli-context.fixture.ts";
import { main } from "../../../harness/cli/main.ts";
import { AdapterProcess } from "../../../harness/execution/clients/subprocess/adapter-process.ts";
import { parseMessage } from "../../../harness/execution/clients/subprocess/protocol.ts";
import { Closers } from "../../../harness/execution/infra/async.ts";
import { guardSupport } from "../../../harness/execution/infra/guard/guard-support.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { Supervisor } from "../../../harness/execution/infra/supervisor/supervisor.ts";
import { listRuns } from "../../../harness/runner/run-list.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { temporaryFolder } from "./run-adapter.fixture.ts";
import { ServerSet } from "../../../harness/execution/infra/server-set.ts";

const supervisor = await Supervisor.start();
afterAll(() => supervisor.close());

const say = (message: object): string => `echo '${JSON.stringify(message)}'`;
const HELLO = { type: "hello", protocol: 1, topology: "single", fencing: true };
const GRANT = { type: "ok", id: 1, validUntilMs: null, token: 1 };
const onRequest = (script: string): string => `${say(HELLO)}; read request; ${script}`;

async function acquire(script: string, limitMs?: number): Promise<unknown> {
  const closers = new Closers();
  onTestFinished(() => closers.closeAll());
  const adapter = AdapterProcess.supervised(
    `echo my-log >&2; ${script}; sleep 600`,
    { supervisor, closers, support: await guardSupport(), env: {}, permitted: () => new ServerSet([]) },
    limitMs,
  );
  await adapter.hello();
  return await adapter.ask({ type: "acquire", resource: "orders", ttlMs: 1000, waitMs: 0 });
}

test.each([
  ["a crash at the start", "exit 7", "code 7"],
  ["a crash in a call", onRequest("kill -9 $$"), 'SIGKILL.*"acquire"'],
  ["a stray log line", onRequest("echo Connected"), "line 2.*Connected"],
  ["an endless line", "yes | tr -d '\\n'", "65536"],
  ["another version", say({ ...HELLO, protocol: 2 }), "version 1"],
  ["a reply before hello", say(GRANT), "line 1.*hello"],
  ["an unknown id", onRequest(say({ ...GRANT, id: 9 })), "id 9"],
  ["an unknown lease", onRequest(say({ type: "lost", lease: 9 })), "lease:"],
  ["a deadline in seconds", onRequest(say({ ...GRANT, validUntilMs: 1.8e9 })), "validUntilMs:"],
  ["a missing token", onRequest(say({ ...GRANT, token: null })), "token:"],
  ["a rounded token", onRequest(say({ ...GRANT, token: 2 ** 60 })), "token:"],
  ["an unclassified error", onRequest(say({ type: "error", id: 1, message: "" })), "definite:"],
])("%s is reported with the adapter's standard error", async (_name, script, cause) => {
  await expect(acquire(script)).rejects.toThrow(new RegExp(`${cause}.*my-log`, "s"));
});

test("a hang is reported with the unfinished line", { tags: "extended" }, async () => {
  await expect(acquire(onRequest("printf half"), 2000)).rejects.toThrow(/acquire within 2 s.*half.*my-log/s);
});

test("accepts a grant without a deadline", async () => {
  expect(await acquire(onRequest(say({ ...GRANT, validUntilMs: undefined })))).toMatchObject({ type: "ok" });
});

test("accepts CRLF, blank lines and a message in pieces", async () => {
  const script = onRequest(`printf '\\r\\n{"id":1,'; sleep 0.05; printf '"type":"refused"}\\r\\n'`);
  expect(await acquire(script)).toEqual({ id: 1, type: "refused" });
});

test.each([
  [{}, "S14", true],
  [{}, "S14 --variant guarded", false],
  [{ restartGuard: true }, "S14", false],
])(
  "with %j in hello, run %s skips the guarded variant: %s",
  { tags: "extended" },
  async (features, args, isSkipped) => {
    const context = fakeContext([], { scenarios: SCENARIOS });
    const exec = `${say({ ...HELLO, ...features })}; read request`;
    await main(
      ["run", ...args.split(" "), "--backend", "local", "--exec", exec, "--out", temporaryFolder()],
      context,
    );

    expect(
      context.requests.flatMap(listRuns).find(({ variant }) => variant.name === "guarded"),
    ).toMatchObject({
      whyNot: isSkipped ? expect.stringContaining("restartGuard") : undefined,
    });
  },
);

test("the adapter's messages in docs/reference/protocol.md are valid", () => {
  const lines =
    readFileSync(packageFile("docs/reference/protocol.md"), "utf8").match(/(?<=^adapter +)\{.*/gm) ?? [];
  expect(lines.map(parseMessage)).toMatchObject(
    ["hello", "ok", "ok", "error", "lost", "refused"].map((type) => ({ type })),
  );
});
