// `npm start`. It does not build, because `npm ci` has just done so and a newcomer should see something at once.
import { existsSync } from "node:fs";
import { EXIT_INFRASTRUCTURE, trySetUp } from "./try-set-up.js";

const compiled = new URL("../dist/harness/cli/start/start.js", import.meta.url);

if (existsSync(compiled)) {
  const { start } = await import(compiled.href);
  process.exitCode = await start(() => trySetUp("ignore"));
} else {
  console.error("redlock-lab: the compiled code is missing; run `npm ci` first.");
  process.exitCode = EXIT_INFRASTRUCTURE;
}
