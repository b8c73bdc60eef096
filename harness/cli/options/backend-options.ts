/** Options of the docker and external backends. */
import { InvalidArgumentError, Option } from "commander";
import type { BackendName } from "../../execution/backends/backend.ts";
import type { ExternalOptions } from "../../execution/backends/external/external-cluster.ts";
import { UsageError } from "../../model/errors.ts";
import { NODE_COUNT_MAX } from "../../model/plan/settings-schema.ts";
import { withoutPasswords } from "../../report/failure.ts";
import { wholeNumber } from "./option-values.ts";

export interface ExternalFlags {
  /** A number, or the nodes' addresses. */
  readonly nodes?: number | readonly string[];
  readonly toxiproxy?: string;
  readonly toxiproxyUpstreams?: readonly string[];
  readonly toxiproxyListen?: string;
  readonly allowOtherKeys?: true;
}

/** `--nodes` for commands that take no node count. */
export const nodeAddressesOption = (): Option =>
  new Option("--nodes <addresses>", "the masters, as host:port or Redis URLs, comma-separated").argParser(
    addressList,
  );

export const nodesOption = (count = "number of Redis masters"): Option =>
  new Option(
    "--nodes <n or addresses>",
    `${count}; with --backend external: their addresses, such as a:6379,redis://b:6379`,
  ).argParser((text) => (/[/:,]/.test(text) ? addressList(text) : wholeNumber(NODE_COUNT)(text)));

export const toxiproxyOptions = (): readonly Option[] => [
  new Option("--toxiproxy <url>", "address of the Toxiproxy API").argParser((text) =>
    withScheme("http", text),
  ),
  new Option(
    "--toxiproxy-upstreams <list>",
    "how Toxiproxy reaches the nodes, as a list of host:port (default: as in --nodes)",
  ).argParser((text: string) => text.split(",")),
  new Option(
    "--toxiproxy-listen <range>",
    "where its proxies listen, [host:]first-last (default: 19001-19045)",
  ),
  new Option("--allow-other-keys", "accept servers that contain other keys"),
];

const NODE_COUNT = { min: 1, max: NODE_COUNT_MAX };

/** @throws UsageError if the options do not fit the backend. */
export function externalOptionsFrom(
  backend: BackendName,
  options: ExternalFlags,
): ExternalOptions | undefined {
  const { nodes, toxiproxy, toxiproxyUpstreams: upstreams, toxiproxyListen: listen } = options;
  if (backend !== "external") {
    const misplaced = misplacedOption(options);
    if (misplaced === undefined) return undefined;
    throw new UsageError(
      `${misplaced} for --backend external; the ${backend} backend creates its own nodes.`,
    );
  }
  if (typeof nodes !== "object" || toxiproxy === undefined) {
    throw new UsageError(
      "--backend external needs --nodes with the addresses of the masters, and --toxiproxy with the address of its API.",
    );
  }
  return {
    nodes,
    toxiproxy,
    ...(upstreams === undefined ? {} : { upstreams }),
    ...(listen === undefined ? {} : { listen }),
    allowsOtherKeys: options.allowOtherKeys === true,
  };
}

/** The arguments that select the same servers again, with passwords masked. */
function externalArguments(options: ExternalFlags): readonly string[] {
  const { nodes, toxiproxy, toxiproxyUpstreams: upstreams, toxiproxyListen: listen } = options;
  return [
    ...(typeof nodes === "object" ? ["--nodes", withoutPasswords(nodes.join(","))] : []),
    ...(toxiproxy === undefined ? [] : ["--toxiproxy", toxiproxy]),
    ...(upstreams === undefined ? [] : ["--toxiproxy-upstreams", upstreams.join(",")]),
    ...(listen === undefined ? [] : ["--toxiproxy-listen", listen]),
    ...(options.allowOtherKeys === true ? ["--allow-other-keys"] : []),
  ];
}

export interface ExecFlag {
  readonly exec?: string;
}

export function execOption(): Option {
  return new Option(
    "--exec <command>",
    "test the lock behind this adapter (docs/reference/protocol.md)",
  ).conflicts("strategy");
}

/** @throws UsageError if `--exec` cannot be used as given. */
export function checkExec({ exec, backend }: ExecFlag & { readonly backend: string }): void {
  if (exec === undefined) return;
  if (exec.trim() === "") throw new UsageError('--exec needs a command, such as "python3 adapter.py".');
  if (backend === "simulated") throw new UsageError("--exec needs real servers: add --backend local.");
}

/** The arguments that a replay needs but a schedule does not store. */
export function replayArguments(options: ExternalFlags & ExecFlag): readonly string[] {
  const { exec } = options;
  return [...externalArguments(options), ...(exec === undefined ? [] : ["--exec", withoutPasswords(exec)])];
}

function misplacedOption(options: ExternalFlags): string | undefined {
  if (typeof options.nodes === "object") return "Addresses in --nodes are";
  if (options.toxiproxy !== undefined) return "--toxiproxy is";
  if (options.toxiproxyUpstreams !== undefined) return "--toxiproxy-upstreams is";
  if (options.toxiproxyListen !== undefined) return "--toxiproxy-listen is";
  return options.allowOtherKeys === undefined ? undefined : "--allow-other-keys is";
}

function addressList(text: string): readonly string[] {
  const addresses = text.split(",").map((address) => withScheme("redis", address.trim()));
  if (addresses.length <= NODE_COUNT_MAX && addresses.every((address) => address !== "")) return addresses;
  throw new InvalidArgumentError(`Give 1 to ${NODE_COUNT_MAX} comma-separated addresses.`);
}

/** Turns `host:port` into a URL and leaves anything else unchanged. */
function withScheme(scheme: string, address: string): string {
  return /^[^/@\s]+:\d+$/.test(address) ? `${scheme}://${address}` : address;
}

export const IMAGE_OPTIONS: readonly Option[] = [
  new Option("--redis-image <name>", "Redis image (or set REDIS_IMAGE)"),
  new Option("--toxiproxy-image <name>", "Toxiproxy image (or set TOXIPROXY_IMAGE)"),
];
