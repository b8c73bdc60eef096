/** The Docker checks of `redlock-lab doctor`. They pull and start nothing. */
import {
  connectToEngine,
  type Engine,
  engineCommands,
  engineMessage,
  INSTALL,
  loadTestcontainers,
  whyNoEngine,
  within,
} from "../../infra/docker/engine.ts";
import { DEFAULT_IMAGES, findImage, type ImageNames, missingImageError } from "../../infra/docker/images.ts";
import { InfrastructureError } from "../../../model/errors.ts";

export type DockerExamination =
  | { readonly kind: "found"; readonly version: string; readonly images: readonly string[] }
  | {
      readonly kind: "missing";
      readonly reason: string;
      /** Commands that install the missing parts. */
      readonly commands: readonly string[];
    };

const REGISTRY_LIMIT_MS = 15_000;

/** Never rejects for what is missing: that is what it is asked. */
export async function examineDocker(images: Partial<ImageNames>): Promise<DockerExamination> {
  const { redis, toxiproxy } = { ...DEFAULT_IMAGES, ...images };
  let commands = engineCommands(process.env);
  try {
    await loadTestcontainers();
  } catch {
    // Nothing else asks the engine, but whether there is any can be seen.
    const engine = commands.length === 0 ? "" : ` ${whyNoEngine(process.env)}`;
    const reason = `testcontainers is not installed.${engine}`;
    return { kind: "missing", reason, commands: [INSTALL, ...commands] };
  }
  try {
    const engine = await connectToEngine();
    commands = [];
    for (const name of [redis, toxiproxy]) await requireImage(engine, name);
    return { kind: "found", version: engine.version, images: [redis, toxiproxy] };
  } catch (cause) {
    if (cause instanceof InfrastructureError) return { kind: "missing", reason: cause.message, commands };
    throw cause;
  }
}

async function requireImage(engine: Engine, name: string): Promise<void> {
  if ((await findImage(engine, name)) !== undefined) return;
  try {
    await within(REGISTRY_LIMIT_MS, engine.docker.getImage(name).distribution());
  } catch (cause) {
    throw missingImageError(name, engineMessage(cause));
  }
}
