import { Command } from "commander";
import { expect, test } from "vitest";
import type { ChaosOptions } from "../../modes/chaos/chaos-result.ts";
import { CHAOS, repeatCommand } from "./chaos.ts";

test.each([
  [[], "--seed 1 --faults 'pause,restart,partition'"],
  [
    [
      "--out",
      "old",
      "--verify",
      "test -f done",
      "--fault-duration",
      "1500ms",
      "--duration",
      "2m",
      "--faults",
      "jump-clock",
    ],
    "--seed 1 --faults clock-jump --duration 120s --fault-duration 1500ms --verify 'test -f done'",
  ],
  [
    ["--password", "--topology", "cluster", "--tls"],
    "--seed 1 --faults 'pause,restart,partition' --topology cluster --tls --password",
  ],
])("a run with %j is repeated by %s", (args, words) => {
  const command = new Command();
  for (const option of Object.values(CHAOS.options).flat()) command.addOption(option);
  const options = command.parse(args, { from: "user" }).opts<ChaosOptions>();
  expect(repeatCommand(options, ["node", "my app.js"], {})).toBe(
    `npx --no-install redlock-lab chaos ${words} -- node 'my app.js'`,
  );
});
