/** What all `useLab` tests share. LAB_BACKEND chooses where they run. */
import { type Injection, type LabOptions, useLab } from "redlock-lab/vitest";

const backend = (process.env.LAB_BACKEND ?? "local") as "simulated" | "local" | "docker";

/** A restart must fit into one lease, and containers restart slowly. */
export const ttlMs = backend === "docker" ? 4000 : 1000;

export const settings = { backend, ttlMs, nodes: 5 };

export const NODES = ["A", "B", "C", "D", "E"];

export async function verdictOf(faults: Injection[], options: LabOptions) {
  const lab = await useLab({ ...settings, ...options });
  lab.inject(...faults);
  return await lab.verdict();
}
