/** Whether the connection guard runs on this machine, and what the lab says if it does not. */
import { messageOf, UsageError } from "../../../model/errors.ts";
import { compileC } from "../compile-c.ts";
import { cacheFolder } from "../paths.ts";
import { findCompiler, requireProgram } from "../programs.ts";
import { ServerSet } from "../server-set.ts";
import { startHeld } from "./held-process.ts";

/** As an allowed server, this turns the guard off. */
export const ANY_SERVER = "*";

export type GuardSupport =
  | { readonly kind: "on"; readonly holdPath: string }
  | { readonly kind: "off" }
  | { readonly kind: "unavailable"; readonly reason: string };

const HOLD = {
  title: "The guard",
  source: "harness/execution/infra/guard/hold.c",
  flags: ["-O2", "-Wall"],
  extension: "",
};

let ofThisMachine: Promise<GuardSupport> | undefined;

/** Also looks up the allowed host names, so that no `connect` waits for DNS. */
export async function guardSupport(allowServers: readonly string[] = []): Promise<GuardSupport> {
  if (allowServers.includes(ANY_SERVER)) return { kind: "off" };
  await new ServerSet(allowServers).lookUpNewNames();
  ofThisMachine ??= tryGuard();
  return await ofThisMachine;
}

async function tryGuard(): Promise<GuardSupport> {
  if (process.platform !== "linux") return { kind: "unavailable", reason: "The guard needs Linux." };
  try {
    const compiler = requireProgram(await findCompiler()).path;
    const holdPath = await compileC(HOLD, { compiler, cacheDir: cacheFolder() });
    const holding = { holdPath, list: [], decide: () => Promise.resolve({ kind: "allow" } as const) };
    await startHeld(["/bin/sh", "-c", ":"], { env: {}, stdio: ["ignore", "ignore", "ignore"] }, holding)
      .exited;
    return { kind: "on", holdPath };
  } catch (error) {
    return { kind: "unavailable", reason: messageOf(error).replace(/\.?$/, ".") };
  }
}

export const GUARD_OFF_ADVICE = `To let your code reach any server and change the data there, add --allow-server '${ANY_SERVER}' (the option allowServers in Vitest).`;

/** @param subject what the lab would start, such as "the adapter". */
export const unguardedText = (subject: string, reason: string): string =>
  `The lab did not start ${subject}, because it cannot keep it away from your own servers here. ${reason} ${GUARD_OFF_ADVICE}`;

/** @throws UsageError unless the guard runs, or the user has turned it off. */
export function requireGuard(support: GuardSupport, subject: string): void {
  if (support.kind === "unavailable") throw new UsageError(unguardedText(subject, support.reason));
}
