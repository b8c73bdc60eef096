/**
 * `redlock-lab chaos`: injects faults under a user's service, and reports like `run`.
 *
 * In the JSON, `service` is the command or the image, and the `remarks` of the kind `unchecked` say what a pass
 * did not test. `skippedExperiments` has what the options asked for and did not run. The results include the first 100 faults.
 */
import { basename, join } from "node:path";
import type { ServiceImage } from "../../execution/backends/real/live/service-container.ts";
import { nodeCountOf, variableNames } from "../../execution/backends/real/live/setup.ts";
import type { CommandResult } from "../../report/results/publish.ts";
import type { OutputOptions } from "../flags.ts";
import { runJob, type RunJob } from "../run-job.ts";
import { type ChaosOutcome, type ChaosRequest, runChaos } from "./chaos-run.ts";
import { attempt } from "../../report/results/run-files.ts";
import { connectToEngine } from "../../execution/infra/docker/engine.ts";
import { findImage } from "../../execution/infra/docker/images.ts";
import { exportedServerNotes } from "../../execution/infra/variable-servers.ts";
import { InfrastructureError, InterruptedError, messageOf, UsageError } from "../../model/errors.ts";
import { repeatNotes, withAttempts } from "../../runner/attempts.ts";
import { shellWord } from "../../runner/replay-command.ts";
import { runFolder, type RunResult } from "../../verdict/run-result.ts";
import { plainText } from "../../report/text.ts";
import type { CommandContext, Invocation } from "../context.ts";
import type { ChaosSettings } from "./options.ts";
import { serviceVariables } from "./service-variables.ts";
import { clearLogs, keepLogs, maskLogs } from "./log-folder.ts";

export type ChaosOptions = Omit<ChaosSettings, "nodes"> &
  OutputOptions & {
    /** The default depends on the topology. */
    readonly nodes?: number;
    readonly image?: string;
    /** Each is `NAME` or `NAME=VALUE`. */
    readonly env?: readonly string[];
  };

const LABELS = {
  version: 1,
  scenario: "chaos",
  variant: "service",
  repetition: 1,
  title: "A service under faults",
  stagings: [],
  digest: undefined,
} as const;

const DOCKER_RUN_NOTE =
  "A pause or a kill reaches only the docker client, not the container that it starts. Use --image NAME instead of docker run.";

export async function chaosResult(
  { words: service, commandWith }: { readonly words: readonly string[] } & Pick<ChaosRequest, "commandWith">,
  { options, command }: Invocation<ChaosOptions>,
  context: CommandContext,
): Promise<CommandResult> {
  const { seed } = options;
  const settings = { ...options, nodes: nodeCountOf(options, options.nodes, "--nodes") };
  const { image, env } = await serviceOf(service, options, context);
  const notes = image === undefined && isDockerRun(service) ? [DOCKER_RUN_NOTE] : [];
  const execute: RunJob["execute"] = async ({ backend, signal, onPlanned, onProgress, folder, say }) => {
    const logFolder = join(folder, runFolder(LABELS), "logs");
    attempt(logFolder, () => clearLogs(logFolder));
    onPlanned(1);
    // A container inherits no variable, and --env replaces an inherited value.
    const inherited = Object.entries(image === undefined ? context.env : {}).filter(
      ([name]) => !(name in env({})),
    );
    for (const note of [...notes, ...exportedServerNotes(Object.fromEntries(inherited))]) say(note);
    const outcome = await repeatedOutcomeOf({
      backend,
      signal,
      logFolder,
      image,
      env,
      command: service,
      settings,
      commandWith,
      say: (sentence) => say(plainText(sentence)),
    });
    if (outcome === undefined) return [];
    const result: RunResult = {
      ...LABELS,
      service: options.image ?? service.map(shellWord).join(" "),
      backend: backend.name,
      seed,
      ...outcome,
      notes: [...notes, ...(outcome.notes ?? [])],
    };
    onProgress({ kind: "run-finished", result });
    return [result];
  };
  return await runJob({ options, command, scenarios: [LABELS.scenario], execute }, context);
}

async function serviceOf(
  command: readonly string[],
  { image, env = [], ...setup }: ChaosOptions,
  context: CommandContext,
): Promise<Pick<ChaosRequest, "image" | "env">> {
  if (command.length === 0 && image === undefined)
    throw new UsageError("Name the service: give its command after --, or its image with --image.");
  return {
    env: serviceVariables(env, context.env, variableNames(setup)),
    image: image === undefined ? undefined : await imageNamed(image),
  };
}

/** A missing image is not pulled: a name like `shop:ci` may be a stranger's in a public registry. */
async function imageNamed(name: string): Promise<ServiceImage> {
  const engine = await connectToEngine();
  if ((await findImage(engine, name)) !== undefined) return { engine, name };
  throw new InfrastructureError(
    `The Docker engine has no image ${name}. Build it with "docker build -t ${name} .", or get it with "docker pull ${name}".`,
  );
}

function isDockerRun(command: readonly string[]): boolean {
  const words = command.map((word) => basename(word)).join(" ");
  return /^(sudo )?(docker|podman) (container )?run /.test(words);
}

/**
 * Repeats a run that stalls left without a verdict. With `--verify` it does not, because that command may check data
 * that the service keeps from one attempt to the next.
 */
async function repeatedOutcomeOf(
  request: ChaosRequest,
): Promise<(ChaosOutcome & Pick<RunResult, "earlierAttempts">) | undefined> {
  const { logFolder, settings, say } = request;
  const { last, earlier } = await withAttempts(
    async (number) => {
      if (number > 1) keepLogs(logFolder, number - 1);
      const outcome = await outcomeOf(request).finally(() => maskLogs(logFolder));
      const history = outcome?.header && { header: outcome.header, events: outcome.events };
      return { outcome, history, whyRepeat: settings.verify === undefined ? outcome?.stallDoubt : undefined };
    },
    { isDeterministic: false, onRetry: (why) => say(`${why} Repeating the run.`) },
  );
  if (last.outcome === undefined) return undefined;
  const { stallDoubt: _stallDoubt, notes = [], ...outcome } = last.outcome;
  return {
    ...outcome,
    notes: [...repeatNotes("this run", earlier), ...notes],
    ...(earlier.length > 0 && { earlierAttempts: earlier }),
  };
}

/** Returns undefined if the run was interrupted before it had proved a bug. */
async function outcomeOf(request: ChaosRequest): Promise<ChaosOutcome | undefined> {
  try {
    return await runChaos(request);
  } catch (cause) {
    if (cause instanceof InterruptedError) return undefined;
    if (cause instanceof UsageError) throw cause;
    const reason = messageOf(cause);
    return {
      outcome: "infrastructure",
      replay: request.commandWith({}),
      reason,
      summary: "Nothing was checked.",
      checkers: [],
      events: [],
      durationMs: 0,
      header: undefined,
      plan: undefined,
    };
  }
}
