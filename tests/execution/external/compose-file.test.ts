/** docker-compose.redlock.yml agrees with the lab's defaults. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { parseExternalCluster } from "../../../harness/execution/backends/external/external-cluster.ts";
import { DEFAULT_IMAGES } from "../../../harness/execution/infra/docker/images.ts";
import { packageRoot } from "../../../harness/execution/infra/paths.ts";

const { services } = parse(readFileSync(join(packageRoot(), "docker-compose.redlock.yml"), "utf8"), {
  merge: true,
}) as {
  readonly services: Readonly<Record<string, { readonly image: string; readonly ports?: readonly string[] }>>;
};

test("the compose file has the images of the docker backend", () => {
  const images = new Set(Object.values(services).map(({ image }) => image));

  expect(images).toEqual(
    new Set([`\${REDIS_IMAGE:-${DEFAULT_IMAGES.redis}}`, `\${TOXIPROXY_IMAGE:-${DEFAULT_IMAGES.toxiproxy}}`]),
  );
});

test("it publishes the ports on which proxies listen by default, and all on 127.0.0.1", () => {
  const { listen } = parseExternalCluster({ nodes: ["redis://a:1"], toxiproxy: "http://127.0.0.1:8474" });
  const range = `${String(listen.firstPort)}-${String(listen.lastPort)}`;
  const ports = Object.values(services).flatMap((service) => service.ports ?? []);

  expect(ports).toContain(`127.0.0.1:${range}:${range}`);
  expect(ports.filter((port) => !port.startsWith("127.0.0.1:"))).toEqual([]);
});
