/** A service under `chaos` reaches the user's own Upstash database only if `--env` passes it on. */
import { expect, onTestFinished, test } from "vitest";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { redlockLab } from "./redlock-lab.fixture.ts";

const env = {
  UPSTASH_REDIS_REST_URL: "http://127.0.0.1:1/locks",
  UPSTASH_REDIS_REST_TOKEN: "lock-secret",
  KV_REST_API_URL: "http://127.0.0.1:1/cache",
  KV_REST_API_TOKEN: "cache-secret",
};

test("chaos replaces exported Upstash variables and says so, except for those that --env passes", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "upstash-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  // The service only prints what it got, and exits. The lab quotes that output.
  const service = [
    "sh",
    "-c",
    `echo ${Object.keys(env)
      .map((name) => `$${name}`)
      .join(" ")}`,
  ];
  const options = ["--nodes", "1", "--instances", "2", "--env", "KV_REST_API_URL"];
  const { out, err } = await redlockLab(["chaos", ...options, "--", ...service], { cwd, env });
  const text = (out + err).replaceAll(/\s+/g, " ");

  expect(text).toMatch(/http:\/\/127.0.0.1:\d{4,} redlock-lab http:\/\/127.0.0.1:1\/cache cache-secret/);
  expect(text).toMatch(
    /Warning: The lab replaced your UPSTASH_REDIS_REST_URL,.*--env UPSTASH_REDIS_REST_URL/,
  );
  expect(text).not.toContain("lock-secret");
});
