/** `--strategy redlock` is the lab's own algorithm. In a project that has the npm package `redlock`, that can mislead. */
import { installedVersion } from "../../execution/clients/module/user-library.ts";
import { isForeignLock, LOCK_LIBRARIES } from "../../model/locks/libraries.ts";
import type { Summary } from "./summary.ts";

/** If a package has the name of this built-in lock, adds that it was not tested, and how to test it. */
export function withNamesake(summary: Summary, strategy: string | undefined): Summary {
  const libraries = LOCK_LIBRARIES.filter((library) => library.package === strategy);
  if (strategy === undefined || isForeignLock(strategy) || libraries.length === 0) return summary;
  const version = installedVersion(strategy);
  if (version === undefined) return summary;
  const { name = "./my-lock.mjs" } =
    libraries.find(({ major }) => major === Number.parseInt(version, 10)) ?? {};
  const item = `your installed package ${strategy} ${version} (to test it, use \`--strategy ${name}\`)`;
  return { ...summary, untested: [item, ...summary.untested] };
}
