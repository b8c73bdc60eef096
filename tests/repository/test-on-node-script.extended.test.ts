import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";

const script = join(import.meta.dirname, "..", "..", "scripts", "test-on-node.sh");

test.each(["twenty", "22 ; ls", "--fast"])(
  "scripts/test-on-node.sh refuses %j in one sentence",
  (version) => {
    const { status, stdout, stderr } = spawnSync(script, [version], { encoding: "utf8" });
    expect({ status, stdout }).toEqual({ status: 64, stdout: "" });
    expect(stderr).toEqual(mentioning("test-on-node:", `"${version}"`, "22 or 24.1.0"));
  },
);
