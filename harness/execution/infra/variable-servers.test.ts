import { expect, test } from "vitest";
import { addressesInVariables, exportedServerNotes, serversOfOtherProtocols } from "./variable-servers.ts";

test.for([
  ["postgres://shop:p@ss@db/shop", ["db:5432"]],
  ["postgresql+psycopg://db:6432/shop?sslmode=require", ["db:6432"]],
  ["jdbc:postgresql://db/shop", ["db:5432"]],
  ["jdbc:sqlserver://db:1434;databaseName=shop", ["db:1434"]],
  ["mongodb://u:p@a,b:27018/shop", ["a:27017", "b:27018"]],
  ["amqp://a,amqps://b", ["a:5672", "b:5671"]],
  ["https://[fd00::1]/pay", ["[fd00::1]:443"]],
  ["http://a:1,redis://b:2", ["a:1"]],
  ["redis://cache", []],
  ["async+redis://cache:1", []],
  ["sentinel://cache:26379", []],
  ["tcp://10.0.0.11:6379", []],
  ["unix:///run/redis.sock", []],
  ["https://eu1.upstash.io", []],
  ["db:5432", []],
] as const)("an inherited %s allows %j", ([value, expected]) => {
  expect(serversOfOtherProtocols({ ANY: value }).addresses).toEqual(expected);
});

test.for([
  [{ A: "redis://:1234@cache/2" }, ["cache:6379"]],
  [{ A: "jdbc:mysql://db/shop" }, ["db:3306"]],
  [{ A: "a:9092, b:9093" }, ["a:9092", "b:9093"]],
  [{ A: "shop:1234@tcp(db:3306)/shop" }, ["db:3306"]],
  [{ A: "Host=db;Port=5433;Password=x" }, ["db:5433"]],
  [{ A: "host=db port=5433" }, ["db:5433"]],
  [{ A: "/run/app.sock" }, ["/run/app.sock"]],
  [{ PGHOST: "db", PGPORT: "5433" }, ["db:5433"]],
  [{ DB_HOST: "db", A: "orders" }, []],
] as const)("--env %j allows %j", ([variables, expected]) => {
  expect([...new Set(addressesInVariables(variables))]).toEqual(expected);
});

test("the note on exported URLs names a database first, and no part of a login", () => {
  const inherited = { API: "https://pay/key", DB: "postgres://shop:pw@db/shop", ODD: "mysql://shop:12/3@db" };

  expect(exportedServerNotes(inherited)).toEqual([
    expect.stringMatching(/: DB \(db:5432\), ODD and API \(pay:443\)\.$/),
  ]);
  expect(exportedServerNotes({ CACHE: "redis://cache" })).toEqual([]);
});
