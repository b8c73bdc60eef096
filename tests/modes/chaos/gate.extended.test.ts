/** `chaos --fail-on bug` as a gate: long TTLs, and what a result says that it did not check. */
import { test } from "vitest";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { startLab } from "../../cli/redlock-lab.fixture.ts";
import { sample } from "../../sample.ts";

const FILE = packageFile("tests/modes/chaos/wallet-service.fixture.mjs");
const SHORT = "--faults pause --fault-duration 200ms --duration 3s";

test.concurrent.for(
  sample(4, [
    [
      "",
      "--faults pause,partition,kill,failover --env DB=1",
      0,
      ["were not tested: short-ttl", "Not checked: The data."],
    ],
    ["first-timeout", "--faults pause --timeout 40s", 0, ["its first command had timed out"]],
    [
      "read-first",
      `${SHORT} --env WROTE=1`,
      1,
      ["lost-update", "did not overlap", "before it took", "after it released"],
    ],
    ["fail-open", "--faults partition", 1, ["unlocked-section"]],
    ["ignores-timeout", "--faults pause", 1, ["unlocked-section"]],
    [
      "bare-del",
      "--faults pause --expire-early --env TTL=60000",
      1,
      ["unchecked-delete", "--expire-early --env"],
    ],
    ["", "--faults pause --verify false --env SILENT=1 --lock-key lock:*", 2, ["proves no bug"]],
    [
      "",
      "--faults pause --verify false --env TTL=2000",
      1,
      ["can explain the failure", "--fault-duration 200ms"],
    ],
  ]),
)(
  "a service with the flaw '%s' under %s exits %d",
  async ([flaw, more, exitCode, texts], { expect, onTestFinished }) => {
    const options = `--nodes 1 --instances 2 --duration 1s --fail-on bug --json ${more}`;
    const lab = startLab(["chaos", ...options.split(" "), "--", process.execPath, FILE, flaw]);
    onTestFinished(async () => {
      lab.child.kill("SIGKILL");
      await lab.ended;
      lab.remove();
    });

    expect(await lab.ended, lab.text()).toBe(exitCode);
    for (const text of texts) expect(lab.text()).toContain(text);
  },
);
