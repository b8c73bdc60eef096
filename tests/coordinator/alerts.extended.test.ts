/** examples/recipes/alerts.yml, run by promtool on the series that a client has exported from real servers. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PrometheusExporter, PrometheusSerializer } from "@opentelemetry/exporter-prometheus";
import { MeterProvider } from "@opentelemetry/sdk-metrics";
import { expect, onTestFinished, test } from "vitest";
import { parse, stringify } from "yaml";
import type { Redlock } from "../../src/index.ts";
import { recordMetrics } from "../../src/opentelemetry.ts";
import { optionalProgram } from "../servers/other-servers.ts";
import { askAll, expectKeyOn, LONG_MS, openClient, startServers, urlsOf } from "./deployment.fixture.ts";

const RULES = join(import.meta.dirname, "../../examples/recipes/alerts.yml");
const { groups } = parse(readFileSync(RULES, "utf8")) as { groups: { rules: { alert: string }[] }[] };
const ALERTS = groups.flatMap(({ rules }) => rules.map(({ alert }) => alert));
/** Each state of the run stands for this many scrapes, a minute apart. So the alerts on an earlier event have ended. */
const MINUTES = 7;

type Scrape = ReadonlyMap<string, string>;

function scraperOf(redlock: Redlock): () => Promise<Scrape> {
  const exporter = new PrometheusExporter({ preventServerStart: true });
  recordMetrics(redlock, new MeterProvider({ readers: [exporter] }).getMeter("billing"), {
    groupOf: (resource) => resource,
  });
  return async () => {
    const text = new PrometheusSerializer().serialize((await exporter.collect()).resourceMetrics);
    const samples = text.matchAll(/^(redlock_.+) (\S+)$/gm);
    return new Map(samples.map(([, series = "", value = ""]) => [series, value]));
  };
}

/** @param states each scrape, and the alerts that fire three minutes later. */
function promtool(states: readonly (readonly [Scrape, readonly string[]])[]) {
  const names = new Set(states.flatMap(([scrape]) => [...scrape.keys()]));
  const input_series = [...names].map((series) => ({
    series,
    values: states.map(([scrape]) => `${scrape.get(series) ?? "_"} `.repeat(MINUTES)).join(""),
  }));
  const promql_expr_test = states.map(([, alerts], at) => ({
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${at * MINUTES + 3}m`,
    exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
  }));
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-alerts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "test.yml");
  const tests = [{ interval: "1m", input_series, promql_expr_test }];
  writeFileSync(file, stringify({ rule_files: [RULES], tests }, { lineWidth: 0 }));
  return spawnSync(optionalProgram("promtool"), ["test", "rules", file], { encoding: "utf8" });
}

test("each alert fires at the first event of its kind, and none in a healthy run", async () => {
  const servers = await startServers(3);
  const [first, second, third] = servers;
  const redlock = openClient(urlsOf(servers), { firstUse: "trust" });
  const scrape = scraperOf(redlock);

  await redlock.using("orders", LONG_MS, () => redlock.tryAcquire("orders", LONG_MS));
  const healthy = await scrape();

  const losing = redlock.using("invoices", LONG_MS, async () => {
    await expectKeyOn(servers, "invoices");
    await askAll(servers, "DEL", "invoices");
  });
  await expect(losing).rejects.toMatchObject({ code: "lost" });
  const lockLost = await scrape();

  await first!.kill();
  const oneDown = await scrape();

  await third!.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "1gb");
  await redlock.probe();
  const unsafe = await scrape();

  await second!.kill();
  await expect(redlock.acquire("stock", LONG_MS)).rejects.toMatchObject({ code: "unavailable" });
  const twoDown = await scrape();

  const states = [
    [healthy, []],
    [lockLost, ["RedlockLockLost"]],
    [oneDown, ["RedlockNodeInterrupted", "RedlockNodeCannotVote"]],
    [unsafe, ["RedlockNodeWarning", "RedlockNodeCannotVote"]],
    [twoDown, ["RedlockNodeInterrupted", "RedlockNodeCannotVote", "RedlockNoQuorum", "RedlockAcquiresFail"]],
  ] as const;
  const { status, stdout, stderr } = promtool(states);

  expect(status, `${stdout}${stderr}`).toBe(0);
  expect(new Set(states.flatMap(([, alerts]) => alerts))).toEqual(new Set(ALERTS));
});
