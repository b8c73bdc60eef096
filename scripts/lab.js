// Runs the catalogue in simulation, then on real servers if they can be installed, then prints the README's answer.
// The catalogue runs receive the arguments. With --backend, the catalogue runs only there, and missing servers are an error.
import { spawnSync } from "node:child_process";
import { constants } from "node:os";
import { join } from "node:path";

const EXIT_INFRASTRUCTURE = 70;
const args = process.argv.slice(2);
const backend = /(?:^|\0)--backend[=\0]([^\0]*)/.exec(args.join("\0"))?.[1];
const options = { cwd: join(import.meta.dirname, "..") };

// Ctrl-C reaches the child too, which needs time to stop its servers.
process.on("SIGINT", () => undefined);

function exitIfFailed({ status, signal, error }) {
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 128 + constants.signals[signal]);
}

function lab(...command) {
  exitIfFailed(
    spawnSync(process.execPath, ["bin/redlock-lab.js", ...command], { ...options, stdio: "inherit" }),
  );
  if (command[0] === "run") console.log();
}

/** Returns the reason and the remedy if the servers cannot be installed. */
function setUp() {
  if (process.platform === "win32") return "They need Linux or macOS: run this command in WSL.";
  const result = spawnSync("bash", ["scripts/set-up.sh"], {
    ...options,
    stdio: ["ignore", "inherit", "pipe"],
    encoding: "utf8",
  });
  if (result.error !== undefined) return "The set-up needs Bash: install it, then run this command again.";
  if (result.status === EXIT_INFRASTRUCTURE) return result.stderr.trim();
  process.stderr.write(result.stderr);
  exitIfFailed(result);
  return undefined;
}

if (backend === undefined) {
  const simulated = ["run", "--backend", "simulated", "--quiet", ...args];
  lab(...simulated);
  // The default strategy runs the algorithm alone; this one runs the public class with its Lua scripts.
  // A selection of scenarios may have no variant for it.
  if (args.length === 0) lab(...simulated, "--strategy", "coordinator");
}
const problem = backend === undefined || backend === "local" ? setUp() : undefined;
const notice = `The scenarios were not run on real servers, because the servers are unavailable.\n${problem}`;
if (problem === undefined) {
  lab("run", "--backend", "local", "--quiet", ...args);
} else if (backend === "local") {
  console.error(notice);
  process.exit(EXIT_INFRASTRUCTURE);
}
// A simulated evaluation compares only Redis, so its answer would differ from the README's.
console.log("From the stored run on real servers, priced with the placeholders in examples/profile.json:\n");
lab("evaluate", "--from", "--profile", "examples/profile.json", "--quiet");
if (problem !== undefined) console.log(`\nThe scenarios above were simulated. ${notice}`);
