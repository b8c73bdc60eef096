/** OpenTelemetry metrics. `@opentelemetry/api` is an optional peer, so this file declares the few types that it needs. */
import type { RedlockEvent } from "./diagnostics/events.ts";
import type { Redlock } from "./redlock.ts";

/** Options of `recordMetrics`. */
export interface MetricsOptions {
  /**
   * Maps a resource to the `redlock.resource` attribute, which is omitted by default or for `undefined`. Keep
   * cardinality low: return `orders` for `orders/4711`.
   */
  readonly groupOf?: (resource: string) => string | undefined;
}

/** The part of OpenTelemetry's `Meter` that `recordMetrics` uses. */
interface Meter {
  readonly createHistogram: (name: string, options: InstrumentOptions) => Histogram;
  readonly createCounter: (name: string, options: InstrumentOptions) => Counter;
  readonly createUpDownCounter: (name: string, options: InstrumentOptions) => Counter;
  readonly createObservableGauge: (name: string, options: InstrumentOptions) => Gauge;
}

interface InstrumentOptions {
  readonly description: string;
  readonly unit: string;
  readonly advice?: { readonly explicitBucketBoundaries: number[] };
}

type Attributes = Readonly<Record<string, string>>;

interface Histogram {
  readonly record: (value: number, attributes: Attributes) => void;
}

interface Counter {
  readonly add: (value: number, attributes: Attributes) => void;
}

type GaugeCallback = (result: {
  readonly observe: (value: number, attributes: Attributes) => void;
}) => void | Promise<void>;

interface Gauge {
  readonly addCallback: (callback: GaugeCallback) => void;
  readonly removeCallback: (callback: GaugeCallback) => void;
}

type Measured = Pick<Redlock, "observe" | "nodeNames" | "countVoters">;

/** The gauges of several coordinators on one meter must not overwrite each other. */
const COORDINATOR_COUNTS = new WeakMap<Meter, number>();

const ACQUIRE_FAILURES = ["contended", "unavailable", "expired", "lost", "aborted", "misuse"];
const EXTENSION_OUTCOMES = ["extended", "expired", "lost", "aborted", "misuse"];

interface Instruments {
  readonly failures: Counter;
  readonly losses: Counter;
  readonly wait: Histogram;
  readonly attempts: Histogram;
  readonly extensions: Counter;
  readonly hold: Histogram;
  readonly validityLeft: Histogram;
  readonly quorumMargin: Histogram;
  readonly held: Counter;
  readonly release: Histogram;
  readonly orphans: Counter;
  readonly quarantines: Counter;
  readonly nodeLosses: Counter;
  readonly nodeWarnings: Counter;
}

/**
 * Starts recording the metrics listed in docs/reference/coordinator.md.
 * @returns a function that stops recording and removes held locks from the gauge.
 * @example
 * const stop = recordMetrics(redlock, metrics.getMeter("billing"));
 */
export function recordMetrics(redlock: Measured, meter: Meter, { groupOf }: MetricsOptions = {}): () => void {
  const instruments = instrumentsOf(meter);
  startAtZero(instruments, redlock.nodeNames);
  const stopGauges = observeNodes(redlock, meter);
  /** The group of each counted lock, by owner value. Locks acquired before recording began are not counted. */
  const held = new Map<string, string | undefined>();
  const attributesOf = (group: string | undefined): Attributes =>
    group === undefined ? {} : { "redlock.resource": group };
  const stop = redlock.observe((event) => {
    const group = "resource" in event ? groupOf?.(event.resource) : undefined;
    record(instruments, event, attributesOf(group));
    if (event.kind === "acquired") {
      held.set(event.value, group);
      instruments.held.add(1, attributesOf(group));
    }
    if (event.kind === "ended" && held.delete(event.value)) instruments.held.add(-1, attributesOf(group));
  });
  return () => {
    stop();
    stopGauges();
    for (const group of held.values()) instruments.held.add(-1, attributesOf(group));
    held.clear();
  };
}

/** A series that first appears at 1 has never risen, so an alert would miss its first event. */
function startAtZero(instruments: Instruments, nodes: readonly string[]): void {
  const { failures, losses, extensions, orphans, quarantines, nodeLosses, nodeWarnings } = instruments;
  for (const code of ACQUIRE_FAILURES) failures.add(0, { "redlock.outcome": code });
  for (const outcome of EXTENSION_OUTCOMES) extensions.add(0, { "redlock.outcome": outcome });
  for (const ending of ["lost", "expired"]) losses.add(0, { "redlock.ending": ending });
  orphans.add(0, {});
  for (const counter of [quarantines, nodeLosses, nodeWarnings])
    for (const node of nodes) counter.add(0, { "redlock.node": node });
}

/**
 * Asks the nodes at each collection. Events would not do: an idle client learns of no quarantine, and of no frozen server.
 * @returns a function that stops it.
 */
function observeNodes(redlock: Measured, meter: Meter): () => void {
  const number = (COORDINATOR_COUNTS.get(meter) ?? 0) + 1;
  COORDINATOR_COUNTS.set(meter, number);
  const attributes = { "redlock.coordinator": String(number) };
  const gaugeOf = (name: string, description: string): Gauge =>
    meter.createObservableGauge(`redlock.${name}`, { description, unit: "{node}" });
  const configured = gaugeOf("nodes.configured", "Nodes in the client's list");
  const voting = gaugeOf("nodes.voting", "Nodes that can vote");
  const readConfigured: GaugeCallback = (result) => result.observe(redlock.nodeNames.length, attributes);
  const readVoting: GaugeCallback = async (result) => {
    // Only a closed coordinator rejects.
    const count = await redlock.countVoters().catch(() => undefined);
    if (count !== undefined) result.observe(count, attributes);
  };
  configured.addCallback(readConfigured);
  voting.addCallback(readVoting);
  return () => {
    configured.removeCallback(readConfigured);
    voting.removeCallback(readVoting);
  };
}

function instrumentsOf(meter: Meter): Instruments {
  const milliseconds = (name: string, description: string): Histogram =>
    meter.createHistogram(`redlock.${name}`, { description, unit: "ms" });
  const count = (name: string, unit: string, description: string): Counter =>
    meter.createCounter(`redlock.${name}`, { description, unit });
  return {
    // These two have no group of resources, because the series of a group cannot exist before its first event.
    failures: count("acquire.failures", "{acquire}", "Acquires that failed"),
    losses: count("hold.losses", "{lock}", "Locks that ended before their release"),
    wait: milliseconds("acquire.duration", "Duration of acquire calls"),
    attempts: meter.createHistogram("redlock.acquire.attempts", {
      description: "Attempts per acquire",
      unit: "{attempt}",
      advice: { explicitBucketBoundaries: [1, 2, 3, 5, 10, 20, 50, 100] },
    }),
    extensions: count("extensions", "{extension}", "Extensions by outcome"),
    hold: milliseconds("hold.duration", "Time for which a lock was held"),
    validityLeft: milliseconds("hold.validity_left", "Validity left when a lock ended"),
    quorumMargin: meter.createHistogram("redlock.hold.quorum_margin", {
      description: "Nodes beyond the quorum that held the lock at its end",
      unit: "{node}",
      advice: { explicitBucketBoundaries: [-1, 0, 1, 2, 3, 4] },
    }),
    held: meter.createUpDownCounter("redlock.held", {
      description: "Locks currently held",
      unit: "{lock}",
    }),
    release: milliseconds("release.duration", "Duration of release calls"),
    orphans: count("orphans", "{key}", "Keys whose deletion was never confirmed"),
    quarantines: count("node.quarantines", "{quarantine}", "Nodes found in quarantine"),
    nodeLosses: count("node.losses", "{loss}", "Times that a node became unreachable"),
    nodeWarnings: count("node.warnings", "{warning}", "Configuration warnings about nodes"),
  };
}

function record(instruments: Instruments, event: RedlockEvent, attributes: Attributes): void {
  switch (event.kind) {
    case "acquire-started":
    case "extend-started":
    case "node-back":
      return;
    case "acquired":
      instruments.wait.record(event.waitedMs, { ...attributes, "redlock.outcome": "acquired" });
      instruments.attempts.record(event.attemptCount, { ...attributes, "redlock.outcome": "acquired" });
      return;
    case "acquire-failed": {
      const withCode = { ...attributes, "redlock.outcome": event.code };
      instruments.failures.add(1, { "redlock.outcome": event.code });
      instruments.wait.record(event.waitedMs, withCode);
      if (event.attemptCount !== undefined) instruments.attempts.record(event.attemptCount, withCode);
      return;
    }
    case "extended":
      instruments.extensions.add(1, { ...attributes, "redlock.outcome": "extended" });
      return;
    case "extend-failed":
      instruments.extensions.add(1, { ...attributes, "redlock.outcome": event.code });
      return;
    case "ended":
      recordEnd(instruments, event, attributes);
      return;
    case "released":
      if (event.hasFoundLoss === true) instruments.losses.add(1, { "redlock.ending": "lost" });
      instruments.release.record(event.tookMs, { ...attributes, "redlock.outcome": event.outcome });
      return;
    case "orphaned":
      instruments.orphans.add(event.count, attributes);
      return;
    case "node-quarantined":
      instruments.quarantines.add(1, { "redlock.node": event.node });
      return;
    case "node-away":
      instruments.nodeLosses.add(1, { "redlock.node": event.node });
      return;
    case "node-warning":
      instruments.nodeWarnings.add(1, { "redlock.node": event.node });
      return;
    case "finding":
      for (const node of event.finding.nodes) instruments.nodeWarnings.add(1, { "redlock.node": node });
  }
}

function recordEnd(
  instruments: Instruments,
  event: RedlockEvent & { kind: "ended" },
  attributes: Attributes,
): void {
  const withEnding = { ...attributes, "redlock.ending": event.ending };
  if (event.ending === "lost" || event.ending === "expired")
    instruments.losses.add(1, { "redlock.ending": event.ending });
  instruments.hold.record(event.heldMs, withEnding);
  instruments.validityLeft.record(event.validityLeftMs, withEnding);
  instruments.quorumMargin.record(event.quorumMargin, attributes);
}
