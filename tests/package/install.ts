/** Installs a tarball as a user would. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";

/** npm hands its settings down to the tests that it runs; the user's project must not see them. */
export const CLEAN_ENVIRONMENT = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^npm_|^INIT_CWD$|^NODE_PATH$/i.test(name)),
);

/** The tarball's folder becomes the project. */
export async function installTarball(tarball: string): Promise<void> {
  const cwd = dirname(tarball);
  await writeFile(join(cwd, "package.json"), JSON.stringify({ name: "user", private: true, type: "module" }));
  const flags = ["--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"];
  await promisify(execFile)("npm", ["install", ...flags, `./${basename(tarball)}`], {
    cwd,
    env: CLEAN_ENVIRONMENT,
  });
}
