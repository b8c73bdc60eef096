/** The commands on Lua scripts and functions. */
import type { Args, Command } from "../../../../evidence/commands/command.ts";
import { failure, parseInteger, type Reply } from "../../../../evidence/commands/reply.ts";
import type { CommandContext, Server } from "./session.ts";

function evaluate([source = "", count = "", ...rest]: Args, outer: CommandContext): Reply {
  const { server, selection } = outer;
  const keyCount = parseInteger(count);
  if (keyCount < 0) return failure("ERR Number of keys can't be negative");
  if (keyCount > rest.length) return failure("ERR Number of keys can't be greater than number of args");
  const script = server.lua.compile(source);
  server.scripts.set(script.sha, source);
  const args = rest.slice(keyCount);
  const keys = rest.slice(0, keyCount);
  const inner: CommandContext = { ...outer, selection: { database: selection.database }, isFromScript: true };
  const call = (command: Args): Reply => server.dispatch(command, inner);
  return server.lua.run(script, { keys, args, call, random: server.random });
}

function evaluateCached([sha = "", ...rest]: Args, call: CommandContext): Reply {
  const source = call.server.scripts.get(sha.toLowerCase());
  if (source === undefined) return failure("NOSCRIPT No matching script. Please use EVAL.");
  return evaluate([source, ...rest], call);
}

function loadScript([source = ""]: Args, { server }: CommandContext): Reply {
  const { sha } = server.lua.compile(source);
  server.scripts.set(sha, source);
  return sha;
}

/** The flags of the function, or of the script with `#!lua`, that a command calls. Other commands have none. */
export function scriptFlagsOf([name = "", called = ""]: Args, server: Server): string | undefined {
  const command = name.toLowerCase();
  if (command === "fcall") return server.functions.get(called)?.flags;
  if (command !== "eval" && command !== "evalsha") return undefined;
  const source = command === "eval" ? called : server.scripts.get(called.toLowerCase());
  return /^#!lua(.*)/.exec(source ?? "")?.[1];
}

/** A library becomes a script that registers its functions anew, and then runs `last`. */
function libraryScript(source: string, last: string): string {
  return `local functions, names = {}, {}
    local redis = setmetatable({register_function = function(name, callback)
      local flags
      if type(name) == 'table' then name, callback, flags = name.function_name, name.callback, name.flags end
      functions[name], names[#names + 1] = callback, {name, table.concat(flags or {}, ',')}
    end}, {__index = redis})
    ;(function() ${source.replace(/^#!.*/, "")}\nend)() ${last}`;
}

function loadLibrary(args: Args, call: CommandContext): Reply {
  const { functions } = call.server;
  const source = args.at(-1) ?? "";
  const library = /^#!lua +name=(\w+)/.exec(source)?.[1];
  if (library === undefined) return failure("ERR Missing library metadata");
  const old = [...functions].filter(([, known]) => known.library === library);
  if (old.length > 0 && args[0]?.toUpperCase() !== "REPLACE")
    return failure(`ERR Library '${library}' already exists`);
  const names = evaluate([libraryScript(source, "return names"), "0"], call);
  if (!Array.isArray(names)) return names;
  for (const [name] of old) functions.delete(name);
  for (const entry of names) {
    const [name, flags] = Array.isArray(entry) ? entry : [];
    if (typeof name === "string" && typeof flags === "string")
      functions.set(name, { library, source, flags });
  }
  return library;
}

function callFunction([name = "", ...rest]: Args, call: CommandContext): Reply {
  const known = call.server.functions.get(name);
  if (known === undefined) return failure("ERR Function not found");
  return evaluate([libraryScript(known.source, `return functions['${name}'](KEYS, ARGV)`), ...rest], call);
}

export const SCRIPT_COMMANDS: Readonly<Record<string, Command<CommandContext>>> = {
  eval: [-3, evaluate],
  evalsha: [-3, evaluateCached],
  "script|load": [3, loadScript],
  "script|exists": [
    -3,
    (shas, { server }) => shas.map((sha) => Number(server.scripts.has(sha.toLowerCase()))),
  ],
  "function|load": [-3, loadLibrary],
  fcall: [-3, callFunction],
};
