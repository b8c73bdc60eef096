/** The example of an HTTP service with a SQL transaction, on a real PostgreSQL server. */
import { readFileSync } from "node:fs";
import pg from "pg";
import { test } from "vitest";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { redlockLab, startLab } from "../../cli/redlock-lab.fixture.ts";
import { startPostgres } from "../../servers/postgres.fixture.ts";
import { sample } from "../../sample.ts";

const FOLDER = packageFile("examples/order-service");
const OPTIONS = "--fail-on bug --nodes 1 --instances 2 --faults pause --duration 10s".split(" ");

test.concurrent.for(
  sample(
    ["--late-commit"],
    [
      ["", 0, /at its release[^]*^Passed/m],
      ["--late-commit", 1, /^Bug: update lost \(lost-update\)[^]*^Fix: Read and commit inside the lock/m],
    ],
  ) as const,
)("the order service with '%s' exits %d", async ([flag, exitCode, text], { expect, onTestFinished }) => {
  const { url, close } = await startPostgres();
  onTestFinished(close);
  const pool = new pg.Pool({ connectionString: url });
  await pool.query(readFileSync(`${FOLDER}/schema.sql`, "utf8")).finally(() => pool.end());
  const service = ["sh", "-c", `cd "$0"; node load.mjs & exec node service.mjs ${flag}`, FOLDER];
  const lab = startLab(["chaos", ...OPTIONS, "--env", `DATABASE_URL=${url}`, "--", ...service]);
  onTestFinished(async () => {
    lab.child.kill("SIGKILL");
    await lab.ended;
    lab.remove();
  });

  expect(await lab.ended, lab.text()).toBe(exitCode);
  expect(lab.text()).toMatch(text);
  expect(lab.text()).not.toContain("short-ttl");
  expect(await redlockLab(["check", "."], { cwd: lab.out })).toMatchObject({ exitCode });
});
