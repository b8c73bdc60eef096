/** The part of `check` that reads captures of MONITOR, and audits them. */
import { createHash } from "node:crypto";
import { Capture } from "./replay/capture.ts";
import { VoteLog } from "./replay/vote-log.ts";
import type { LogFile } from "../logs/reading/log-file.ts";
import { UsageError } from "../../model/errors.ts";
import type { AuditReport } from "./capture-report.ts";
import { moreServersText } from "./more-servers.ts";
import { labCommand } from "../../runner/replay-command.ts";
import { type Audit, auditCaptures } from "./audit/audit.ts";
import type { CheckOptions } from "../../cli/options/shared-options.ts";
import { type Input, readInputs } from "../check/log-input.ts";

const sha1 = (text: string): string => createHash("sha1").update(text).digest("hex");

/** Reads the files. Each capture is one server, and has one audit. */
export async function readAll(
  inputs: readonly Input[],
  options: CheckOptions,
): Promise<{
  readonly parts: readonly LogFile[];
  readonly audits: readonly AuditReport[];
  readonly skipped: readonly string[];
}> {
  const { lockKey: lockKeys = [], failOn } = options;
  const captures: Capture[] = [];
  const votes = inputs.length > 1 ? new VoteLog(inputs.length) : undefined;
  const logs = await readInputs(inputs, options, (file) => {
    const capture = new Capture(file, { lockKeys, sha1, votes });
    captures.push(capture);
    return capture;
  });
  // A folder of captures may also have notes or scripts.
  const parts = captures.length === 0 ? logs : logs.filter((log) => log.hasRecords || log.isSuspect);
  if (captures.length === 0 && lockKeys.length > 0)
    throw new UsageError("--lock-key names keys in a capture of MONITOR, but no input is one; leave it out.");
  if (parts.length === 0) refuseLogFlags(options);
  const audits = auditCaptures(captures, votes, { lockKeys, failOn }).map((audit, index) => {
    const startedMs = captures[index]?.spans[0]?.fromMs;
    const startedAt = startedMs === undefined ? null : new Date(startedMs).toISOString();
    return { ...audit, startedAt, moreServers: moreServersText(audit), next: nextCommand(audit) };
  });
  const skipped = logs.filter((log) => !parts.includes(log)).map(({ file }) => file);
  return { parts, audits, skipped };
}

function refuseLogFlags({
  merge,
  only,
  clockUncertainty,
  timeField,
  hostField,
  timezone,
}: CheckOptions): void {
  if (merge)
    throw new UsageError(
      "--merge joins logs, so leave it out. Each capture is one server, and the servers of a Redlock are joined without it.",
    );
  const flags = {
    "--only": only[0],
    "--clock-uncertainty": clockUncertainty,
    "--time-field": timeField,
    "--host-field": hostField,
    "--timezone": timezone,
  };
  const [flag] = Object.entries(flags).find(([, value]) => value !== undefined) ?? [];
  if (flag !== undefined)
    throw new UsageError(`${flag} is for logs, and has no meaning for a capture; leave it out.`);
}

function nextCommand({ locks: [lock] }: Audit): AuditReport["next"] {
  return lock === undefined
    ? null
    : { lock: lock.name, command: labCommand("evaluate", "--from"), isExact: false };
}
