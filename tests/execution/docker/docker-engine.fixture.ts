/**
 * A Docker engine for tests: the one that is running, or one of their own with its socket and all its data in a
 * temporary folder, started from the programs that `scripts/set-up.sh docker` installs. It changes no firewall.
 */
import { execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { cacheFolder, packageRoot } from "../../../harness/execution/infra/paths.ts";

export interface TestEngine {
  /** The environment that the lab needs to use it with the stand-in images. */
  readonly environment: Readonly<Record<string, string>>;
  /** Containers of any state, and networks beyond the engine's own: `docker` prints one a line. */
  readonly leftovers: () => readonly string[];
  readonly docker: (...args: readonly string[]) => string;
  readonly stop: () => Promise<void>;
}

const PROGRAMS = join(cacheFolder(), "servers", "docker");
const PATH = [process.env["PATH"] ?? "", PROGRAMS].join(delimiter);
const START_POLLS_MAX = 400;
const POLL_MS = 50;
const ANSWER_LIMIT_MS = 60_000;

/** @param hasServerImages whether to build the stand-in images, which takes a while. */
export async function startEngine({ hasServerImages = true } = {}): Promise<TestEngine> {
  const own = isAnswering({}) ? undefined : await startOwn();
  const environment: Record<string, string> = { PATH, ...own?.environment };
  const docker = (...args: readonly string[]): string =>
    execFileSync("docker", args, { encoding: "utf8", env: { ...process.env, ...environment } });
  const { stdout } = !hasServerImages
    ? { stdout: "" }
    : await promisify(execFile)("bash", [join(packageRoot(), "scripts/build-images.sh")], {
        env: { ...process.env, ...environment },
      });
  for (const [, name = "", image = ""] of stdout.matchAll(/(\w+_IMAGE)=(\S+)/g)) environment[name] = image;
  return {
    environment,
    docker,
    leftovers: () =>
      [
        docker("ps", "--all", "--filter", "label=redlock-lab.run", "--format", "{{.Names}}"),
        docker("network", "ls", "--filter", "label=redlock-lab.run", "--format", "{{.Name}}"),
        docker("volume", "ls", "--quiet"),
      ].flatMap((lines) => lines.split("\n").filter((line) => line !== "")),
    stop: async () => await own?.stop(),
  };
}

function isAnswering(environment: Readonly<Record<string, string>>): boolean {
  try {
    execFileSync("docker", ["info"], {
      stdio: "ignore",
      env: { ...process.env, PATH, ...environment },
      timeout: ANSWER_LIMIT_MS,
    });
    return true;
  } catch {
    return false;
  }
}

async function startOwn() {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-docker-"));
  const environment = { DOCKER_HOST: `unix://${join(folder, "docker.sock")}` };
  const places = ["data-root", "exec-root", "pidfile"].map((name) => `--${name}=${join(folder, name)}`);
  // A pipe would fill while `isAnswering` blocks this process, and the engine would then never answer.
  const logFile = join(folder, "dockerd.log");
  const log = openSync(logFile, "w");
  // Ends with the test runner, however that ends.
  const child = spawn(
    "setpriv",
    [
      ...["--pdeathsig", "TERM", "dockerd", ...places, `--host=${environment.DOCKER_HOST}`],
      ...["--bridge=none", "--iptables=false", "--ip6tables=false", "--ip-forward=false", "--ip-masq=false"],
    ],
    { env: { ...process.env, PATH }, stdio: ["ignore", "ignore", log] },
  );
  closeSync(log);
  let said = "";
  const ended = new Promise<void>((resolve) => {
    child.once("error", (error) => {
      said += error.message;
      resolve();
    });
    child.once("exit", () => resolve());
  });
  const stop = async (): Promise<void> => {
    child.kill("SIGTERM");
    await ended;
    // The engine mounts the host's network here for a container that uses it, and leaves it mounted.
    spawnSync("umount", [join(folder, "exec-root", "netns", "default")]);
    rmSync(folder, { recursive: true, force: true });
  };
  for (let poll = 0; poll < START_POLLS_MAX && child.exitCode === null; poll++) {
    if (isAnswering(environment)) return { environment, stop };
    await delay(POLL_MS);
  }
  said += readFileSync(logFile, "utf8").slice(-2000);
  await stop();
  throw new Error(`dockerd did not start; install it with \`scripts/set-up.sh docker\`: ${said}`);
}
