/** The model of the restart guard, with a smaller bound than `npm run verify`. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { optionalProgram } from "../servers/other-servers.ts";

test("Spin verifies every scenario with one fault", async () => {
  optionalProgram("spin");
  const runner = join(import.meta.dirname, "..", "..", "verification", "verify.js");
  const { stdout } = await promisify(execFile)(process.execPath, [runner, "--small"]);
  expect(stdout.match(/^ok .*verified, \d+ states$/gm)).toHaveLength(6);
}, 240_000);
