/** DNS is replaced here, so no test asks a name server. */
import { expect, test, vi } from "vitest";
import { UnnamedServerError } from "../../model/unnamed-server-error.ts";
import { guardSupport } from "./guard/guard-support.ts";
import { withHostNames } from "./host-names.ts";
import { ServerSet } from "./server-set.ts";

const { records, rotating, reverse } = vi.hoisted(() => ({
  /** Each lookup takes the next address. */
  rotating: new Map<string, string[]>(),
  records: new Map<string, string[]>(),
  reverse: new Map<string, string>(),
}));
vi.mock("node:dns/promises", () => ({
  lookup: (name: string) =>
    Promise.resolve(
      (rotating.get(name)?.splice(0, 1) ?? records.get(name) ?? []).map((address) => ({ address })),
    ),
  lookupService: (ip: string) => Promise.resolve({ hostname: reverse.get(ip) }),
}));

test("an allowed host name leads to its new IP address and to its old one, but only on its port", async () => {
  const allowed = new ServerSet(["pay.example:443"]);
  records.set("pay.example", ["192.0.2.1"]);
  expect([await allowed.leadsTo("192.0.2.1:443"), await allowed.leadsTo("192.0.2.2:443")]).toEqual([
    true,
    false,
  ]);

  records.set("pay.example", ["192.0.2.2"]);
  const addresses = ["192.0.2.2:443", "192.0.2.1:443", "192.0.2.2:6379"];
  expect(await Promise.all(addresses.map((one) => allowed.leadsTo(one)))).toEqual([true, true, false]);
});

test("an allowed host name leads to each address that DNS gives in turn", async () => {
  rotating.set("pool.example", ["192.0.2.6", "192.0.2.7", "192.0.2.6", "192.0.2.8"]);

  expect(await new ServerSet(["pool.example:443"]).leadsTo("192.0.2.8:443")).toBe(true);
});

test("an allowed host name is looked up before the code starts", async () => {
  records.set("mail.example", ["192.0.2.9"]);
  await guardSupport(["mail.example:25"]);
  records.delete("mail.example");

  expect(await new ServerSet(["mail.example:25"]).leadsTo("192.0.2.9:25")).toBe(true);
});

test("an error names a host from a variable or from reverse DNS, if that name leads to the address", async () => {
  records.set("db.example", ["192.0.2.3", "2001:db8::3"]).set("queue.example", ["192.0.2.4"]);
  reverse.set("192.0.2.4", "queue.example").set("192.0.2.5", "queue.example");
  const addresses = ["192.0.2.3:5432", "[2001:db8::3]:5432", "192.0.2.4:5672", "192.0.2.5:25", "/run/a.sock"];
  const error = new UnnamedServerError({ subject: "W1", dataName: "", addresses });

  expect(await withHostNames(error, { DB_HOST: "db.example" })).toMatchObject({
    addresses: ["db.example:5432", "queue.example:5672", "192.0.2.5:25", "/run/a.sock"],
  });
});
