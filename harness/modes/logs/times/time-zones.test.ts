import { expect, test } from "vitest";
import { zoneConverter } from "./time-zones.ts";

const instants = (zones: string, wall: string, name = "web-2") =>
  zoneConverter(zones.split(" "))(Date.parse(`${wall}Z`), [name])?.map((ms) =>
    new Date(ms).toISOString().slice(11, 16),
  );

test.each([
  ["Europe/Berlin", "2026-03-04T11:00", ["10:00"]],
  ["Europe/Berlin", "2026-07-04T11:00", ["09:00"]],
  ["Europe/Berlin", "2026-10-25T02:30", ["00:30", "01:30"]],
  ["Europe/Berlin", "2026-03-29T02:30", []],
  ["-03:30", "2026-03-04T11:00", ["14:30"]],
  ["web-2=+01:00 UTC", "2026-03-04T11:00", ["10:00"]],
  ["web=+01:00", "2026-03-04T11:00", undefined],
])("in %s, %s is %j in UTC", (zones, wall, expected) => {
  expect(instants(zones, wall)).toEqual(expected);
});

test("a name also selects a file or a folder", () => {
  const names = ["logs/web-2.log.1", "web-2/app.log", "web-21.log"];
  expect(names.map((name) => instants("web-2=UTC", "2026-03-04T11:00", name))).toEqual([
    ["11:00"],
    ["11:00"],
    undefined,
  ]);
});
