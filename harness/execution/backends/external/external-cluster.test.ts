import { describe, expect, test } from "vitest";
import { UsageError } from "../../../model/errors.ts";
import { type ExternalOptions, parseExternalCluster } from "./external-cluster.ts";

const NODES = ["redis://10.0.0.1", "redis://10.0.0.2:7000"];
const TOXIPROXY = "http://127.0.0.1:8474";

const read = (options: Partial<ExternalOptions> = {}) =>
  parseExternalCluster({ nodes: NODES, toxiproxy: TOXIPROXY, ...options });

describe("parseExternalCluster", () => {
  test("Toxiproxy uses the lab's node addresses by default", () => {
    expect(read().nodes.map(({ upstream }) => upstream)).toEqual(["10.0.0.1:6379", "10.0.0.2:7000"]);
    expect(read({ upstreams: ["redis-a:6379", "redis-b:6379"] }).nodes[1]).toEqual({
      address: { host: "10.0.0.2", port: 7000 },
      upstream: "redis-b:6379",
    });
  });

  test("an address may have a login and TLS", () => {
    const [node] = read({ nodes: ["rediss://lab:p%40ss@redis.example:6380"] }).nodes;
    expect(node?.address).toEqual({
      host: "redis.example",
      port: 6380,
      username: "lab",
      password: "p@ss",
      tlsHost: "redis.example",
    });
  });

  test("proxies listen where the control interface does, or on all interfaces of a container", () => {
    expect(read().listen).toEqual({ hosts: ["127.0.0.1", "0.0.0.0"], firstPort: 19_001, lastPort: 19_045 });
    expect(read({ listen: "0.0.0.0:20000-20009" }).listen).toEqual({
      hosts: ["0.0.0.0"],
      firstPort: 20_000,
      lastPort: 20_009,
    });
    expect(read({ listen: "20000-20000" }).listen.hosts).toEqual(["127.0.0.1", "0.0.0.0"]);
  });

  test.each<readonly [string, Partial<ExternalOptions>, string]>([
    ["an address that is not a Redis URL", { nodes: ["http://10.0.0.1"] }, "is not a Redis URL"],
    ["a unix socket", { nodes: ["/run/redis.sock"] }, "unix socket"],
    ["another database", { nodes: ["redis://10.0.0.1/2"] }, "database 0 of 10.0.0.1:6379"],
    ["an invalid Toxiproxy address", { toxiproxy: "127.0.0.1:8474" }, "http://host:port"],
    ["a Toxiproxy address with a path", { toxiproxy: `${TOXIPROXY}/proxies` }, "http://host:port"],
    ["too few upstreams", { upstreams: ["redis-a:6379"] }, "There are 2 nodes, but"],
    ["an upstream without a port", { upstreams: ["redis-a", "redis-b"] }, 'host:port, not "redis-a"'],
    ["a range that ends before it begins", { listen: "20009-20000" }, "port range"],
    ["a single port", { listen: "20000" }, "port range"],
  ])("%s is refused in one sentence", (_what, options, sentence) => {
    expect(() => read(options)).toThrow(UsageError);
    expect(() => read(options)).toThrow(sentence);
  });

  test("no message reveals a password", () => {
    expect(() => read({ nodes: ["http://lab:secret@10.0.0.1"] })).toThrow(/^(?!.*secret).*$/);
  });
});
