/** The `chaos` command against real services. */
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { packageFile, packageRoot } from "../../../harness/execution/infra/paths.ts";
import { reservePorts } from "../../../harness/execution/infra/port-reservation.ts";
import type { LabReport } from "../../../harness/verdict/run-result.ts";
import { eventually, type LabProcess, redlockLab, startLab } from "../../cli/redlock-lab.fixture.ts";
import { needsLinux } from "../../platform.ts";
import { releaseTest, sample } from "../../sample.ts";

const COUNTER = [process.execPath, packageFile("tests/modes/chaos/counter-service.fixture.mjs")];
/** The shell stays, so the service is a child process. */
const WRAPPED = ["sh", "-c", '"$@"; exit', "sh", ...COUNTER];
const SHORT_PAUSES = ["--fault-duration", "200ms"];
const NO_DUPLICATES = ["--verify", 'test -z "$(sort "$CHAOS_DATA_DIR/numbers" | uniq -d)"'];

function chaos(options: readonly string[], service: readonly string[]): LabProcess {
  const lab = startLab([
    "chaos",
    ..."--nodes 1 --instances 2 --faults pause --duration 1s".split(" "),
    ...options,
    "--",
    ...service,
  ]);
  onTestFinished(async () => {
    lab.child.kill("SIGKILL");
    await lab.ended;
    lab.remove();
  });
  return lab;
}

async function verdictsOf(lab: LabProcess, exitCode: number): Promise<Record<string, string>> {
  expect(await lab.ended, lab.text()).toBe(exitCode);
  const { runs } = JSON.parse(readFileSync(join(lab.out, "result.json"), "utf8")) as LabReport;
  return Object.fromEntries(runs[0]!.checkers.map(({ checker, verdict }) => [checker, verdict.kind]));
}

function copyExample(): string {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-stock-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(packageFile("examples/stock-service"), folder, { recursive: true });
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(packageRoot(), join(folder, "node_modules/redlock-lab"));
  return folder;
}

test("the stock service fails under a pause, and leaves the usual results", async () => {
  const lab = chaos(["--duration", "3s"], ["node", `${copyExample()}/service.mjs`]);

  expect(await verdictsOf(lab, 1)).toMatchObject({ actual: "invalid" });
  expect(lab.text()).toMatch(
    /\(holder-paused\)[^]*^Cause[^]* lab +pauses W\d for [1-9]\d+ ms[^]*^Fix: [^]*^Repeat: npx --no-install redlock-lab chaos /m,
  );
  expect(lab.text()).not.toMatch(/checkers/i);
  const result = readFileSync(join(lab.out, "result.json"), "utf8");
  expect(result).toMatch(/"severity": ?"safeguard"/);
  expect(result).not.toMatch(/"severity": ?"bug"/);
  expect(readFileSync(join(lab.out, "junit.xml"), "utf8")).toContain("<failure");
  expect(readFileSync(join(lab.out, "chaos-service-1/logs/W1.log"), "utf8")).toContain('"lock":"enter"');
  expect(await redlockLab(["check", "chaos-service-1"], { cwd: lab.out })).toMatchObject({ exitCode: 1 });
  expect(await redlockLab(["replay", "chaos-service-1"], { cwd: lab.out })).toMatchObject({ exitCode: 64 });
});

releaseTest(
  "with fencing it passes every kind of fault",
  {
    ...needsLinux("the clock shim"),
    timeout: 120_000,
  },
  async () => {
    const folder = copyExample();
    const lab = chaos(
      [
        "--nodes",
        "3",
        "--faults",
        "pause,restart,partition,kill,latency,clock-jump",
        "--fault-duration",
        "1500ms",
        "--verify",
        `node ${folder}/verify.mjs`,
      ],
      ["node", `${folder}/service.mjs`, "--fencing"],
    );

    expect(await verdictsOf(lab, 0)).toMatchObject({ stale: "valid", "service:verify": "valid" });
    const history = readFileSync(join(lab.out, "chaos-service-1/history.jsonl"), "utf8");
    expect(new Set(history.match(/"fault":"(?!delay)[a-z]+/g)).size).toBe(6);
  },
);

releaseTest("plain lines of a child process prove an overlap", async () => {
  expect(await verdictsOf(chaos(["--duration", "2s"], [...WRAPPED, "lines", "600"]), 1)).toMatchObject({
    actual: "invalid",
  });
});

test("--fail-on bug lists a paused holder as a limit, and passes", async () => {
  const lab = chaos(["--fail-on", "bug", "--duration", "2s"], [...COUNTER, "lines", "600"]);
  expect(await verdictsOf(lab, 0)).toMatchObject({ actual: "invalid" });
  expect(lab.text().replaceAll(/\s+/g, " ")).toMatch(/ause[^:]* two holders Limit of every lease/);
});

test.each(
  sample(
    ["stops lines"],
    [
      ["stops", "lines", 2],
      ["stops", "silent", 2],
      ["loses", "lines", 0],
      ["loses", "silent", 0],
    ],
  ),
)("if an instance %s and its output is %s, the exit code is %d", async (second, mode, exitCode) => {
  const options = ["--faults", "latency", ...SHORT_PAUSES, "--timeout", "5s", "--verify", "true"];
  const lab = chaos(options, [...COUNTER, mode, "600", second]);
  expect(await lab.ended, lab.text()).toBe(exitCode);
  expect(lab.text().includes("W2 took no lock")).toBe(exitCode === 2);
});

releaseTest("only the faults of --faults are injected, and they repeat during --duration", async () => {
  const lab = chaos([...SHORT_PAUSES, "--duration", "12s"], [...COUNTER, "lines", "60000"]);
  await lab.ended;
  const faults = readFileSync(join(lab.out, "chaos-service-1/history.jsonl"), "utf8")
    .split("\n")
    .filter((line) => line.includes('"kind":"fault-applied"'))
    .map((line) => JSON.parse(line) as { atMs: number; faultKind: string });

  expect(new Set(faults.map(({ faultKind }) => faultKind))).toEqual(new Set(["pause-worker"]));
  expect(faults.at(-1)!.atMs).toBeGreaterThan(6000);
});

releaseTest("the first partition lasts ten seconds", async () => {
  const lab = chaos(["--faults", "partition"], [...COUNTER, "lines", "600"]);
  await lab.untilOut("for 10 s");
  expect(lab.text()).toContain("for 10 s");
});

test("--verify catches a service that prints nothing", async () => {
  const lab = chaos([...NO_DUPLICATES, "--duration", "4s"], [...COUNTER, "silent", "600"]);
  expect(await verdictsOf(lab, 1)).toMatchObject({ "service:verify": "invalid" });
});

releaseTest("a correct service passes although the lab itself is paused", async () => {
  const lab = chaos([...SHORT_PAUSES, ...NO_DUPLICATES, "--duration", "3s"], [...COUNTER, "lines", "60000"]);
  await lab.untilOut("lock:orders");
  lab.child.kill("SIGSTOP");
  await delay(1000);
  lab.child.kill("SIGCONT");

  expect(await verdictsOf(lab, 0)).toMatchObject({ actual: "valid" });
});

test.each([
  ["buffered lines", SHORT_PAUSES, [...COUNTER, "buffered", "60000"], 2],
  ["a missing verifier", [...SHORT_PAUSES, "--verify", "./missing"], [...COUNTER, "silent", "60000"], 2],
  ["a crash", ["--verify", "true"], [...COUNTER, "crash", "600"], 2],
  ["no lock", ["--timeout", "1s", "--verify", "true"], ["sleep", "60"], 2],
  ["an exit at start-up", [], ["true"], 70],
  ["a missing program", [], ["./missing"], 64],
  ["an unknown fault", ["--faults", "pause,flood"], ["true"], 64],
  ["an unknown variable", ["--env", "A=${CHAOS_NOTHING}"], ["true"], 64],
  ["no service", [], [], 64],
  ["an empty verifier", ["--verify", ""], ["true"], 64],
])("%s is neither a pass nor a violation", async (_, options, service, exitCode) => {
  const lab = chaos(options, service);
  expect(await lab.ended, lab.text()).toBe(exitCode);
});

test("a failed --verify is no accusation after a refused connection", needsLinux("seccomp"), async () => {
  const { ports, release } = await reservePorts(1);
  const store = createServer((socket) => socket.destroy());
  await once(store.listen(ports[0], "127.0.0.1"), "listening");
  onTestFinished(() => void store.close(() => void release()));
  const service = ["sh", "-c", `"$1" -e 'net.connect(${ports[0]}, "127.0.0.1").resume()'; exec "$@"`, "sh"];
  const lab = chaos([...SHORT_PAUSES, "--verify", "false"], [...service, ...COUNTER, "lines", "60000"]);

  expect(await lab.ended, lab.text()).toBe(64);
  expect(lab.text()).toMatch(new RegExp(`--allow-server\\s+127.0.0.1:${ports[0]}`));
});

releaseTest("--nodes sets the number of servers that an instance gets", async () => {
  const lab = chaos(["--nodes", "2", "--timeout", "3s"], ["sh", "-c", 'echo "$REDIS_URLS"; sleep 60']);
  await lab.ended;

  const log = readFileSync(join(lab.out, "chaos-service-1/logs/W1.log"), "utf8");
  expect(new Set(log.match(/redis:[^,\s]+/g)).size).toBe(2);
});

releaseTest("--env is expanded for each instance, and a run without a lock quotes a log", async () => {
  const service = ["sh", "-c", 'echo "$NAME cannot connect"; sleep 60'];
  const lab = chaos(["--timeout", "3s", "--env", "NAME=shop-${CHAOS_INSTANCE}"], service);
  expect(await lab.ended, lab.text()).toBe(2);
  expect(lab.text()).toMatch(/no\s+instance\s+has\s+sent\s+a\s+command[^]*--timeout/);
  expect(lab.text()).toMatch(/ends\s+with:\s+shop-W1\s+cannot\s+connect/);
  expect(readFileSync(join(lab.out, "chaos-service-1/logs/W2.log"), "utf8")).toContain("shop-W2");
});

test.each([
  ["SIGINT", 130],
  ["SIGKILL", -1],
] as const)("%s leaves nothing behind", needsLinux("/proc"), async (signal, exitCode) => {
  const lab = chaos([], ["sh", "-c", 'setsid sleep 100 & "$@"', "sh", ...COUNTER, "lines", "60000"]);
  await lab.untilOut("lock:orders");
  lab.child.kill(signal);

  expect(await lab.ended).toBe(exitCode);
  const left = () => [...lab.processes(), ...lab.temporaryFiles()];
  await eventually(() => left().length === 0);
  expect(left()).toEqual([]);
});
