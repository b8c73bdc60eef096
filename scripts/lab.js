// Runs the catalogue in simulation, then on real servers if they can be installed, then prints the README's answer.
// The catalogue runs receive the arguments. With --backend, the catalogue runs only there, and missing servers are an error.
import { spawnSync } from "node:child_process";
import { EXIT_INFRASTRUCTURE, exitIfFailed, ROOT, trySetUp } from "./try-set-up.js";

const args = process.argv.slice(2);
const backend = /(?:^|\0)--backend[=\0]([^\0]*)/.exec(args.join("\0"))?.[1];

// Ctrl-C reaches the child too, which needs time to stop its servers.
process.on("SIGINT", () => undefined);

function lab(...command) {
  exitIfFailed(
    spawnSync(process.execPath, ["bin/redlock-lab.js", ...command], { cwd: ROOT, stdio: "inherit" }),
  );
  if (command[0] === "run") console.log();
}

if (backend === undefined) {
  const simulated = ["run", "--backend", "simulated", "--quiet", ...args];
  lab(...simulated);
  // The default strategy runs the algorithm alone; this one runs the public class with its Lua scripts.
  // A selection of scenarios may have no variant for it.
  if (args.length === 0) lab(...simulated, "--strategy", "coordinator");
}
const problem = backend === undefined || backend === "local" ? trySetUp("inherit") : undefined;
const notice = `The scenarios were not run on real servers, because the servers are unavailable.\n${problem}`;
if (problem === undefined) {
  lab("run", "--backend", "local", "--quiet", ...args);
} else if (backend === "local") {
  console.error(notice);
  process.exit(EXIT_INFRASTRUCTURE);
}
// A simulated evaluation compares only Redis, so its answer would differ from the README's.
console.log("The decision, with the example prices in examples/profile.json:\n");
lab("evaluate", "--from", "--profile", "examples/profile.json", "--quiet");
if (problem !== undefined) console.log(`\nThe scenarios above were simulated. ${notice}`);
