import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { errorMentioning } from "../../../src/message-facts.fixture.ts";
import { fileAt, reading, readJson } from "./read-file.ts";

let folder = "";
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "redlock-lab-read-"));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("accepts a file saved on Windows", () => {
  const file = join(folder, "windows.json");
  writeFileSync(file, '\uFEFF{\r\n  "version": 1\r\n}\r\n');

  expect(readJson(file)).toEqual({ version: 1 });
});

test("given a folder, reads the file in it", () => {
  expect(fileAt(folder, "windows.json")).toBe(join(folder, "windows.json"));
  expect(() => fileAt(folder, "x.json")).toThrow(
    errorMentioning("UsageError", folder, "no x.json", "folder of a run"),
  );
});

test("reports an unreadable file without the system error code", () => {
  const denied = Object.assign(new Error("EACCES: permission denied, open 'x.json'"), { code: "EACCES" });
  const read = () => {
    throw denied;
  };

  expect(() => reading("x.json", read)).toThrow(
    errorMentioning("UsageError", "x.json", "read: permission denied."),
  );
});
