import { describe, expect, test } from "vitest";
import { at, planWorker } from "../../../model/plan/builders.ts";
import { DEFAULT_SETTINGS } from "../../../model/plan/lab-settings.ts";
import { resourcesWithKeys } from "./cluster.ts";

const worker = (id: string, resource: string) =>
  planWorker(id, DEFAULT_SETTINGS, { startWhen: at(0), resource });

describe("resourcesOf", () => {
  test("names each resource once, what a fault deletes, and the guard's keys", () => {
    const workers = [worker("W1", "orders"), worker("W2", "orders"), worker("W3", "bills")];
    const fault = { kind: "delete-key", node: "A", resource: "stock" } as const;

    expect(resourcesWithKeys({ workers, faults: [{ id: "lost", when: at(0), fault }] })).toEqual([
      "orders",
      "bills",
      "stock",
      "redlock:guard",
      "redlock:quarantine",
      "redlock:replication",
      "redlock:evictions",
      "redlock:clock",
    ]);
  });
});
