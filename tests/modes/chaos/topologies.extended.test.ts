/** `chaos` against a service that expects Sentinel, cluster mode, TLS or a password. The runs mostly sleep, so they run together. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "vitest";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { type LabProcess, startLab } from "../../cli/redlock-lab.fixture.ts";
import { sample } from "../../sample.ts";

const FILE = packageFile("tests/modes/chaos/topology-service.fixture.mjs");

/** @param options a list if one of them contains a space. */
function chaos(
  options: string | readonly string[],
  service: string,
  { onTestFinished }: TestContext,
): LabProcess {
  const own = typeof options === "string" ? options.split(" ") : options;
  const words = [..."chaos --instances 2 --duration 1s --fail-on bug".split(" "), ...own];
  const lab = startLab([...words, "--", process.execPath, FILE, ...service.split(" ")]);
  onTestFinished(async () => {
    lab.child.kill("SIGKILL");
    await lab.ended;
    lab.remove();
  });
  return lab;
}

const FAULTS = "--faults pause,partition,failover";
const ADDRESS = "--env ADDRESS=${CHAOS_REDIS_HOST}:${CHAOS_REDIS_PORT}";

test.concurrent.for(
  sample(
    ["--topology cluster --faults"],
    [
      [`--topology sentinel --tls --password ${FAULTS}`, "sentinel tls", 0, /The failover of A lost/],
      [`--topology cluster --tls --password ${FAULTS}`, "cluster tls", 0, /The failover of A lost/],
      ["--topology cluster --faults pause,failover --json", "cluster bare-del", 1, /unchecked-delete/],
      ["--topology sentinel --faults pause,failover --json", "sentinel bare-del", 1, /unchecked-delete/],
      [`--nodes 1 --faults pause ${ADDRESS}`, "host probe", 0, /Paused W/],
    ],
  ),
)("%s with %s exits %d", async ([options, service, exitCode, text], context) => {
  const lab = chaos(options, service, context);

  context.expect(await lab.ended, lab.text()).toBe(exitCode);
  context.expect(lab.text()).toMatch(text);
});

test.concurrent("the results of a run open, and hold neither the password nor the key", async (context) => {
  const options = "--topology sentinel --tls --password --faults failover --verify".split(" ");
  const lab = chaos([...options, "printenv CHAOS_REDIS_PASSWORD | tee password"], "sentinel tls", context);
  context.expect(await lab.ended, lab.text()).toBe(0);

  const files = readdirSync(lab.out, { recursive: true, withFileTypes: true }).filter((one) => one.isFile());
  const stored = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8")).join();
  const password = readFileSync(join(lab.folder, "password"), "utf8").trim();
  const present = ["Connecting to rediss://default:***", '"cause":"deposed"'];
  const texts = [...present, password, "PRIVATE KEY"];
  context.expect(texts.filter((text) => (stored + lab.text()).includes(text))).toEqual(present);
  const check = startLab(["check", join(lab.out, "chaos-service-1"), "--fail-on", "bug"]);
  context.onTestFinished(() => check.remove());
  context.expect(await check.ended, check.text()).toBe(0);
});

test.concurrent.for(
  sample(
    ["sentinel", "host tls"],
    [
      ["", "sentinel", "Add --topology sentinel."],
      ["", "cluster", "Add --topology cluster."],
      ["", "host tls", "Add --tls."],
      ["--tls", "host", "remove --tls."],
      ["--password", "host", "Give it CHAOS_REDIS_PASSWORD"],
    ],
  ),
)("%s with %s says early: %s", async ([options, service, advice], context) => {
  const lab = chaos(`--nodes 1 --timeout 30m ${options}`.trim(), service, context);
  await lab.untilOut("No lock yet.");

  context.expect(lab.text().replaceAll(/\s+/g, " ")).toContain(advice);
  context.expect(lab.child.exitCode).toBeNull();
});

test.concurrent("the quoted log of a service that cannot start lacks the password", async (context) => {
  const lab = chaos("--nodes 1 --password --json", "unknown-connection", context);

  context.expect(await lab.ended).toBe(70);
  context.expect(lab.text()).toContain("redis://default:***@");
});

test.concurrent.for([
  ["--topology sentinel --nodes 3", "Remove --nodes"],
  ["--topology cluster --env A=${CHAOS_SENTINELS}", "CHAOS_SENTINELS"],
] as const)("refuses %s", async ([options, text], context) => {
  const lab = chaos(options, "url", context);

  context.expect(await lab.ended).toBe(64);
  context.expect(lab.text().replaceAll(/\s+/g, " ")).toContain(text);
});
