/**
 * Builds and caches the clock shim for an image. It is compiled inside the image to match its C library. Images
 * from scripts/build-images.sh already contain it.
 */
import { createHash, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { cacheFolder, FOLDER_PREFIX, makeCacheFolder, packageFile } from "../paths.ts";
import type { Supervisor } from "../supervisor/supervisor.ts";
import { type Engine, engineMessage } from "./engine.ts";
import type { FoundImage } from "./images.ts";
import { createContainer, type Mount, startContainer, whyEnded } from "./run-container.ts";
import { openRunNetwork } from "./run-network.ts";

export interface ClockShim {
  readonly kind: "found";
  /** As the server sees it. */
  readonly path: string;
  /** Empty if the image contains the shim. */
  readonly mounts: readonly Mount[];
}

export interface MissingShim {
  readonly kind: "missing";
  readonly sentence: string;
}

export interface ShimOptions {
  readonly engine: Engine;
  readonly image: FoundImage;
  readonly supervisor: Supervisor;
  readonly notify: (sentence: string) => void;
}

const SOURCE = "harness/execution/infra/clock/clock-shim.c";
const SHIM_PATH = "/usr/lib/redlock-lab/clock-shim.so";
/** An image that has the shim says of which source; scripts/build-images.sh repeats both. */
const SHIM_LABEL = "redlock-lab.clock-shim";
const COMPILE_LIMIT_MS = 180_000;

/** In the image, as root: Debian's and Alpine's have no compiler. The result belongs to the user in $1. */
const COMPILE = `set -e
if ! command -v cc >/dev/null; then
  if command -v apk >/dev/null; then apk add --no-cache gcc musl-dev
  elif command -v apt-get >/dev/null; then
    apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev
  else echo "it has no C compiler and no package manager that could bring one"; exit 1; fi
fi
cc -O2 -fPIC -shared -o /out/clock-shim.so /clock-shim.c
chown "$1" /out/clock-shim.so`;

/** Does not reject if the build fails, because only some scenarios need the shim. */
export async function ensureClockShim(options: ShimOptions): Promise<ClockShim | MissingShim> {
  const { image, notify } = options;
  const source = packageFile(SOURCE);
  const fingerprint = createHash("sha256")
    .update(await readFile(source))
    .digest("hex");
  if (image.labels[SHIM_LABEL] === fingerprint) return { kind: "found", path: SHIM_PATH, mounts: [] };

  const folder = join(cacheFolder(), `docker-${shortHash(`${image.id} ${fingerprint}`)}`);
  const file = join(folder, "clock-shim.so");
  if (!existsSync(file)) {
    notify(`Compiling the clock shim in a container of ${image.name}, once.`);
    const why = await compile(options, { source, folder });
    if (why !== undefined) {
      const sentence = `clock and power-loss faults need a clock shim, which could not be compiled in ${image.name}: ${why}.`;
      return { kind: "missing", sentence };
    }
  }
  return { kind: "found", path: SHIM_PATH, mounts: [{ source: file, at: SHIM_PATH, isReadOnly: true }] };
}

/** @returns why it did not succeed. */
async function compile(
  { engine, image, supervisor }: ShimOptions,
  { source, folder }: { readonly source: string; readonly folder: string },
): Promise<string | undefined> {
  const unfinished = join(dirname(folder), `${FOLDER_PREFIX}${randomUUID()}`);
  supervisor.watchFolder(unfinished);
  const network = await openRunNetwork({ engine, supervisor, runLabel: randomUUID() });
  try {
    await makeCacheFolder(unfinished);
    const container = await createContainer(engine.docker, {
      name: "clock-shim",
      image: image.name,
      runLabel: network.runLabel,
      network: network.name,
      user: "0:0",
      entrypoint: ["sh", "-c"],
      command: [COMPILE, "sh", engine.user],
      mounts: [
        { source, at: "/clock-shim.c", isReadOnly: true },
        { source: unfinished, at: "/out" },
      ],
    });
    await startContainer(container, "the compiler");
    await container.wait({ abortSignal: AbortSignal.timeout(COMPILE_LIMIT_MS) });
    if (!existsSync(join(unfinished, "clock-shim.so"))) return await whyEnded(container);
    await rename(unfinished, folder);
    return undefined;
  } catch (cause) {
    return engineMessage(cause);
  } finally {
    await network.remove();
    if (existsSync(unfinished)) await rm(unfinished, { recursive: true, force: true });
    supervisor.forgetFolder(unfinished);
  }
}

function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
