import type { DoctorOptions } from "../../modes/context.ts";
import {
  backendOption,
  dockerOptions,
  externalOptions,
  nodeAddressesOption,
} from "../options/backend-options.ts";
import { COMMON, jsonOption, OTHER } from "../options/shared-options.ts";
import type { Subcommand } from "../subcommand.ts";

export const DOCTOR: Subcommand<DoctorOptions> = {
  description: "check the required programs and show how to install them",
  options: {
    [COMMON]: [
      backendOption("exit 70 if this backend is unavailable").default("local"),
      jsonOption().default(false),
    ],
    ...dockerOptions(),
    ...externalOptions(nodeAddressesOption()),
    [OTHER]: [],
  },
  run: async ({ options }, context) => {
    const { text, exitCode } = await context.lab.runDoctor(options);
    context.out.write(text.endsWith("\n") ? text : `${text}\n`);
    return exitCode;
  },
};
