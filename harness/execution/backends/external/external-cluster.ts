/** Parses the options of the external backend. */
import { RedlockError } from "../../../../src/index.ts";
import { readAddress } from "../../../../src/internal.ts";
import { UsageError } from "../../../model/errors.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { ALL_INTERFACES, PORT_MAX } from "../../../model/network.ts";
import { addressText, type ServerAddress } from "../../infra/resp/server-address.ts";

export interface ExternalOptions {
  /** `redis://` or `rediss://` addresses of independent masters, as the lab reaches them. */
  readonly nodes: readonly string[];
  /** Toxiproxy's control interface, `http://127.0.0.1:8474`. */
  readonly toxiproxy: string;
  /** The `host:port` at which Toxiproxy reaches each node. Default: the addresses in `nodes`. */
  readonly upstreams?: readonly string[];
  /** The listen range of the proxies: `[host:]first-last`. */
  readonly listen?: string;
  /** Accept servers that hold other applications' keys. The run adds load to those applications. */
  readonly allowsOtherKeys?: boolean;
}

export interface ExternalNode {
  readonly address: ServerAddress;
  /** `host:port`, as Toxiproxy reaches it. */
  readonly upstream: string;
}

/** One of a run's nodes. */
export interface ExternalMember extends ExternalNode {
  readonly name: NodeName;
}

export interface ListenRange {
  /** The interfaces to try, in order. */
  readonly hosts: readonly string[];
  readonly firstPort: number;
  readonly lastPort: number;
}

export interface ExternalCluster {
  readonly nodes: readonly ExternalNode[];
  /** Without a slash at its end. */
  readonly toxiproxyUrl: string;
  /** The host of both the API and the proxies. */
  readonly toxiproxyHost: string;
  readonly listen: ListenRange;
}

/** Room for nine workers on five nodes. The compose file publishes them. */
const PORTS_DEFAULT = { firstPort: 19_001, lastPort: 19_045 };
const LISTEN = /^(?:(.+):)?(\d{1,5})-(\d{1,5})$/;

/** @throws UsageError */
export function parseExternalCluster(options: ExternalOptions): ExternalCluster {
  const { nodes, upstreams, listen, toxiproxy } = options;
  if (upstreams !== undefined && upstreams.length !== nodes.length) {
    throw new UsageError(
      `There are ${nodes.length} nodes, but --toxiproxy-upstreams lists ${upstreams.length}.`,
    );
  }
  const url = toxiproxyUrlFrom(toxiproxy);
  const toxiproxyHost = url.hostname.replace(/^\[|\]$/g, "");
  return {
    nodes: nodes.map((text, index) => {
      const address = addressFrom(text);
      return { address, upstream: upstreamFrom(upstreams?.[index]) ?? addressText(address) };
    }),
    toxiproxyUrl: url.origin,
    toxiproxyHost,
    listen: listenRangeFrom(listen, toxiproxyHost),
  };
}

/** The first servers bear the names of a run's nodes; the others are not touched. */
export function membersOf({ nodes }: ExternalCluster, names: readonly NodeName[]): readonly ExternalMember[] {
  return nodes.slice(0, names.length).map((node, index) => ({ ...node, name: names[index] ?? "" }));
}

function addressFrom(text: string): ServerAddress {
  const written = readOrRefuse(text);
  if (written.kind === "socket") {
    throw new UsageError(`Toxiproxy supports only TCP addresses, and ${text} is a unix socket.`);
  }
  const { at, db, isTls, login } = written;
  if (db !== 0) {
    throw new UsageError(`The lab uses database 0 of ${addressText(at)}; leave out the database ${db}.`);
  }
  return {
    ...at,
    ...(login?.username === undefined ? {} : { username: login.username }),
    ...(login?.password === undefined ? {} : { password: login.password }),
    ...(isTls ? { tlsHost: at.host } : {}),
  };
}

function readOrRefuse(text: string): ReturnType<typeof readAddress> {
  try {
    return readAddress(text);
  } catch (cause) {
    if (cause instanceof RedlockError) throw new UsageError(`${cause.message}.`, { cause });
    throw cause;
  }
}

function toxiproxyUrlFrom(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isPlain = url !== undefined && url.pathname === "/" && url.search === "" && url.username === "";
  if (isPlain && (url.protocol === "http:" || url.protocol === "https:")) return url;
  throw new UsageError(`${JSON.stringify(text)} is not a Toxiproxy URL: use http://host:port.`);
}

function upstreamFrom(text: string | undefined): string | undefined {
  if (text === undefined || /^[^\s/@]+:\d{1,5}$/.test(text)) return text;
  throw new UsageError(`A Toxiproxy upstream must be host:port, not ${JSON.stringify(text)}.`);
}

/**
 * Proxies first listen only on the API's interface. That is unreachable if Toxiproxy runs in a container, so all
 * interfaces are tried next; the container's configuration decides what is published.
 */
function listenRangeFrom(text: string | undefined, toxiproxyHost: string): ListenRange {
  const hosts = [toxiproxyHost, ALL_INTERFACES];
  if (text === undefined) return { hosts, ...PORTS_DEFAULT };
  const [, host, first, last] = LISTEN.exec(text) ?? [];
  const [firstPort, lastPort] = [Number(first), Number(last)];
  if (!(firstPort >= 1 && firstPort <= lastPort && lastPort <= PORT_MAX)) {
    throw new UsageError(
      `--toxiproxy-listen must be a port range such as 19001-19045 or 0.0.0.0:19001-19045, not ${JSON.stringify(text)}.`,
    );
  }
  return { hosts: host === undefined ? hosts : [host], firstPort, lastPort };
}
