import { expect, test } from "vitest";
import { DurableGrants } from "./durable-grants.ts";

const ACQUIRE = { kind: "acquire", resource: "orders", value: "v", ttlMs: 1000 } as const;
const DELETE = { kind: "delete", resource: "orders", value: "v" } as const;

test.each([
  ["its delete", 0, [DELETE]],
  ["its delete and a new acquire", 1, [DELETE, ACQUIRE]],
  ["the delete of another resource", 1, [{ ...DELETE, resource: "stock" }]],
])("a grant that counts after %s leaves %i keys to look for", (_, count, later) => {
  const grants = new DurableGrants();
  for (const command of [ACQUIRE, ...later]) grants.noteWrite(command);

  grants.noteGrant(ACQUIRE, 0);

  expect(grants.liveAt(1)).toHaveLength(count);
});
