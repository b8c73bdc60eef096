/** Translates simulated commands to Redis commands, and Redis replies back. */
import { createHash } from "node:crypto";
import type { RespValue } from "../../../harness/execution/infra/resp/resp-reader.ts";
import type {
  NodeAnswer,
  NodeCommand,
  ScriptCommand,
} from "../../../harness/execution/simulation/redis/node-command.ts";
import { ADMIT_SCRIPT } from "../../../src/redis/commands/scripts.ts";
import { wireFromCommand } from "../../../src/redis/commands/wire.ts";

/** Redis's wording; Valkey's is shorter. */
const NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL.";

/** The arguments that are sent; the lock commands go through the coordinator's own code. */
export function redisText(command: NodeCommand, runId: string): readonly string[] {
  switch (command.kind) {
    case "acquire":
    case "extend":
    case "delete":
    case "survey":
    case "trust": {
      const { name, args } = wireFromCommand(command, { runId, durability: "volatile" });
      const isGuarded = name === "EVAL" && "guard" in command && command.guard !== undefined;
      return [name, ...(isGuarded ? args.with(0, withClaim(args[0] ?? "")) : args)];
    }
    case "call-cached":
      return cachedCall(command.script);
    case "write": {
      const { resource, value, ttlMs } = command;
      return ["SET", resource, value, ...(ttlMs === undefined ? [] : ["PX", String(ttlMs)])];
    }
    case "remove":
      return ["DEL", command.resource];
    case "read":
      return ["GET", command.resource];
    case "lifetime":
      return ["PTTL", command.resource];
    case "time":
      return ["TIME"];
    case "info":
      return ["INFO"];
    case "flush-all":
      return ["FLUSHALL"];
    case "flush-scripts":
      return ["SCRIPT", "FLUSH"];
  }
}

export function answerFromRedis(value: RespValue): NodeAnswer {
  switch (value.kind) {
    case "text":
      return value.text;
    case "number":
      return value.value;
    case "null":
      return null;
    case "error":
      return { kind: "failure", message: value.message.startsWith("NOSCRIPT ") ? NO_SCRIPT : value.message };
    case "list":
    case "push":
      return value.items.map((item) => (item.kind === "text" ? item.text : `not a text: ${item.kind}`));
  }
}

function cachedCall(script: ScriptCommand): readonly string[] {
  const [text = "", ...rest] = wireFromCommand(script, { runId: "", durability: "volatile" }).args;
  return ["EVALSHA", createHash("sha1").update(text).digest("hex"), ...rest];
}

/** Both sides claim a guard at once, so that `ADMIT_SCRIPT` is compared too. A client does that with a second script. */
function withClaim(script: string): string {
  return `local function lock()\n${script}\nend
local function claim(ARGV)\n${ADMIT_SCRIPT}\nend
local answer = lock()
if type(answer) ~= 'table' or answer[1] ~= 'mismatched' then return answer end
local terms = '^%S+ (.*) %S+$'
if answer[2] ~= '' and string.match(answer[2], terms) ~= string.match(ARGV[3], terms) then return answer end
return {'quarantined', tostring(claim({ARGV[3], ARGV[4], answer[2], 'if-found'}))}`;
}
