/** Test rig for the virtual network. */
import type { EventBody } from "../../../model/history/event.ts";
import type { LabSettings } from "../../../model/plan/lab-settings.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { SimulatedNode } from "../redis/simulated-node.ts";
import type { KeyCommand, LabCommand, LabReply } from "../../clients/strategies/lab-effect.ts";
import { EventQueue } from "./event-queue.ts";
import { Link } from "./network/link.ts";
import { VirtualProcess } from "./process/virtual-process.ts";
import { Replication } from "./replication.ts";
import { VirtualNode } from "./virtual-node.ts";

export type RigOptions = Partial<Pick<LabSettings, "persistence" | "replicaCount" | "endsConnections">>;

export function virtualRig({
  persistence = "none",
  replicaCount = 0,
  endsConnections = true,
}: RigOptions = {}) {
  const queue = new EventQueue();
  const random = RandomStream.fromSeed("1");
  const events: string[] = [];
  const record = (body: EventBody): void => {
    const { kind, ...rest } = body;
    const details = Object.values(rest).filter((value) => typeof value === "string");
    events.push([queue.nowMs, kind, ...details].join(" "));
  };
  const replication = new Replication({ name: "A", queue, random: random.fork("replication"), replicaCount });
  const server = new SimulatedNode({
    name: "A",
    persistence,
    record,
    nowMs: () => queue.nowMs,
    onWrite: (resource, key) => replication.noteWrite(resource, key),
  });
  const afterCommand = (): void => undefined;
  const node = new VirtualNode({
    name: "A",
    server,
    replication,
    record,
    afterCommand,
    endsConnections,
  });
  const worker = (id: string) => {
    const process = new VirtualProcess({ id, queue, random: random.fork(id) });
    const link = new Link({ queue, process, node, place: 0, random: random.fork(`link ${id}`) });
    return { process, link };
  };
  const at = (atMs: number, callback: () => void): void => queue.at(atMs, callback);
  const runUntil = (toMs: number): void => {
    while (queue.nextAtMs <= toMs) queue.step();
    queue.passTo(toMs);
  };
  /** Sends now; replies are collected in `answers`. */
  const answers: { readonly atMs: number; readonly name: string; readonly reply: LabReply }[] = [];
  const send = (link: Link, command: LabCommand, name: string = command.kind): void =>
    link.send(
      command,
      { onReply: (reply) => void answers.push({ atMs: queue.nowMs, name, reply }) },
      () => Infinity,
    );
  return { queue, events, node, server, replication, worker, at, runUntil, send, answers };
}

export const acquireOf = (value: string, ttlMs = 10_000): KeyCommand => ({
  kind: "acquire",
  resource: "orders",
  value,
  ttlMs,
});
