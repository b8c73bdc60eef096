/** The options that choose a backend, and those of the docker and external backends. */
import { InvalidArgumentError, Option } from "commander";
import { BACKEND_NAMES } from "../../execution/backends/backend.ts";
import { NODE_COUNT_MAX } from "../../model/plan/settings-schema.ts";
import type { Subcommand } from "../subcommand.ts";
import { choiceOption, wholeNumber } from "./option-values.ts";
import { UsageError } from "../../model/errors.ts";

/** `--nodes` for commands that take no node count. */
export const nodeAddressesOption = (): Option =>
  new Option("--nodes <addresses>", "the masters, as host:port or Redis URLs, comma-separated").argParser(
    addressList,
  );

export const nodesOption = (count = "number of Redis masters"): Option =>
  new Option(
    "--nodes <n or addresses>",
    `${count}; with --backend external: their addresses, such as a:6379,redis://b:6379`,
  ).argParser((text) => (/[/:,@=]/.test(text) ? addressList(text) : wholeNumber(NODE_COUNT)(text)));

const toxiproxyOptions = (): readonly Option[] => [
  new Option("--toxiproxy <url>", "address of the Toxiproxy API").argParser((text) =>
    withScheme("http", quotable("--toxiproxy", text)),
  ),
  new Option(
    "--toxiproxy-upstreams <list>",
    "how Toxiproxy reaches the nodes, as a list of host:port (default: as in --nodes)",
  ).argParser((text: string) => text.split(",").map((address) => quotable("--toxiproxy-upstreams", address))),
  new Option(
    "--toxiproxy-listen <range>",
    "where its proxies listen, [host:]first-last (default: 19001-19045)",
  ).argParser((text: string) => quotable("--toxiproxy-listen", text)),
  new Option("--allow-other-keys", "accept servers that contain other keys"),
];

const NODE_COUNT = { min: 1, max: NODE_COUNT_MAX };

export function execOption(): Option {
  return new Option("--exec <command>", "test the lock behind this adapter").conflicts("strategy");
}

/** The backend checks each address, because an error here would print it, with any password. */
export function allowServerOption(): Option {
  const option = new Option(
    "--allow-server <host:port>",
    "let your code reach this server, and change its data; repeatable",
  ).argParser((address, earlier: readonly string[] | undefined) => [...(earlier ?? []), address]);
  // The kits have the same name for it.
  option.attributeName = (): string => "allowServers";
  return option;
}

function addressList(text: string): readonly string[] {
  const addresses = text
    .split(",")
    .map((address) => withScheme("redis", quotable("--nodes", address.trim())));
  if (addresses.length <= NODE_COUNT_MAX && addresses.every((address) => address !== "")) return addresses;
  throw new InvalidArgumentError(`Give 1 to ${NODE_COUNT_MAX} comma-separated addresses.`);
}

const LOGIN = String.raw`\w+://(?:[^/?#]*@)?`;
const HOST = String.raw`[\w.-]*|\[[\da-f:.]+\]|[\da-f]*:[\da-f]*:[\da-f:]*`;
const ADDRESS = new RegExp(String.raw`^(?:${LOGIN})?(?:${HOST})(?::[\d-]*)?(?:[/?#][^@]*)?$`, "i");

/**
 * Later checks quote a wrong address. That is safe only if it is clear which part is the password.
 * @throws UsageError, because commander would add the text to its own error.
 */
function quotable(flag: string, address: string): string {
  if (ADDRESS.test(address)) return address;
  const form =
    flag === "--nodes"
      ? "Write host:port or a redis:// URL, with a comma between addresses. In a password, write %2C for a comma, %2F for /, %3F for ? and %23 for #."
      : `Write ${flag === "--toxiproxy-listen" ? "host:first-last" : "host:port"}, without a login.`;
  throw new UsageError(
    `${flag} has an invalid address, which is not shown because it may have a password. ${form}`,
  );
}

/** Turns `host:port` into a URL and leaves anything else unchanged. */
function withScheme(scheme: string, address: string): string {
  return /^[^/@\s]+:\d+$/.test(address) ? `${scheme}://${address}` : address;
}

export const backendOption = (meaning = "where to run", names: readonly string[] = BACKEND_NAMES): Option =>
  choiceOption("--backend <name>", meaning, names);

export const dockerOptions = (): Subcommand["options"] => ({
  "With --backend docker:": [
    new Option("--redis-image <name>", "Redis image (or set REDIS_IMAGE)"),
    new Option("--toxiproxy-image <name>", "Toxiproxy image (or set TOXIPROXY_IMAGE)"),
  ],
});

/** @param nodes for a command whose `--nodes` takes only addresses. */
export const externalOptions = (...nodes: readonly Option[]): Subcommand["options"] => ({
  "With --backend external:": [...nodes, ...toxiproxyOptions()],
});
