/** The options that all `useLab` tests share. LAB_BACKEND chooses where they run. */
const backend = (process.env.LAB_BACKEND ?? "local") as "simulated" | "local" | "docker";

/** A restart must fit into one lease, and containers restart slowly. */
export const ttlMs = backend === "docker" ? 4000 : 1000;

export const settings = { backend, ttlMs, nodes: 5 };
