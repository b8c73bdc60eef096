import type { Redlock } from "redlock-lab/coordinator";

export const TTL_MS = 2000;

export interface Warehouse {
  readonly pack: () => Promise<void>;
  readonly ship: () => Promise<void>;
}

/** Packing can take long, so the lock is extended before the step that cannot be undone. */
export async function shipOrder(redlock: Redlock, warehouse: Warehouse): Promise<void> {
  const lock = await redlock.acquire("order", TTL_MS, { waitMs: 10_000 });
  try {
    await warehouse.pack();
    await lock.extend(TTL_MS);
    await warehouse.ship();
  } finally {
    await lock.release();
  }
}
